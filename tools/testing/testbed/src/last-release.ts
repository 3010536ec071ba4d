/** Provides the programs of each release for compatibility tests. `tools/build/keep-release.mjs` archives them. */
import { join } from 'node:path';
import { extractArchive, type FindProgram } from './release-archive';

/** The released commits, latest first. */
export const RELEASES = [
  '0b262025',
  '8774a3e5',
  '646770a3',
  'ce6b8ff5',
  '9d10cc06',
  '05eb19e3',
  'e66573f6',
  '6ed3fe02',
  'fa8a1713',
  '6a3c4c12',
  'd7019ca6',
  'f8a6cc4a',
  '5bcfcde0',
  'd4c6b0b7',
  '5fcc3919',
  'c4b41d3e',
  '61420082',
  'f2396c9b',
] as const;
type ReleaseId = (typeof RELEASES)[number];

const workspace = join(__dirname, '../../../..');

/** Extracts a release, and returns a function that gives a program's main script. */
export const extractRelease = (release: ReleaseId): FindProgram => extractArchive(release, workspace);

export const lastRelease = (): FindProgram => extractRelease(RELEASES[0]);
