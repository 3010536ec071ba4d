/** Provides the programs of the last release to specs. */
import { join } from 'node:path';
import { extractArchive, type FindProgram, findRelease, type Release } from './release-archive';

const workspace = join(__dirname, '../../../..');

export const LAST_RELEASE: Release = findRelease(workspace);

/** Extracts the last release, and returns a function that gives a program's main script. */
export const lastRelease = (): FindProgram => extractArchive(workspace);

/**
 * Like {@link lastRelease}, for a spec that depends on the behaviour of one release.
 * @throws Error if a later release has replaced that one
 */
export function extractRelease(commit: string): FindProgram {
  if (commit === LAST_RELEASE.commit) return lastRelease();
  throw new Error(`release ${commit} is no longer archived; start the spec from a stored fleet, or delete it`);
}
