/** Provides the programs of the last release to specs. */
import { join } from 'node:path';
import { extractArchive, type FindProgram, findRelease, type Release } from './release-archive';

const workspace = join(__dirname, '../../../..');

export const LAST_RELEASE: Release = findRelease(workspace);

/** Extracts the last release, and returns a function that gives a program's main script. */
export const lastRelease = (): FindProgram => extractArchive(workspace);
