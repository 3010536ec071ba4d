/** The names of the stored fleets. tools/testing/testbed/stored-fleets/README.md describes them. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** The fleets that 0.18.0 has written in a mode that starts no new round. */
export const REMOVED_MODES = [
  'sampled-rounds',
  'robust-groups',
  'proofs-per-router',
  'unit-router',
  'no-layout',
  'layout-without-pairs',
] as const;

/** The fleets of all releases, latest first. A name is a version, followed by `-postgres` for that database. */
export const RELEASED_FLEETS: readonly string[] = readdirSync(join(__dirname, '../../stored-fleets'))
  .flatMap((file) => /^\d.*(?=\.br$)/.exec(file) ?? [])
  .sort((a, b) => b.localeCompare(a, 'en', { numeric: true }));
