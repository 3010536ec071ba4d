/** The names of the stored fleets. tools/testing/testbed/stored-fleets/README.md describes them. */

/** The fleets that 0.18.0 has written in a mode that starts no new round. */
export const REMOVED_MODES = [
  'sampled-rounds',
  'robust-groups',
  'proofs-per-router',
  'unit-router',
  'no-layout',
  'layout-without-pairs',
] as const;
