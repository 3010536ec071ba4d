/** Fixed limits on what a node retains. The soak test injects smaller values (docs/contributing/fault-testing.md). */

/** The units in which retention periods are measured. */
export { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';

/** How often the node deletes expired data. */
export const CLEANUP_INTERVAL_MS = 600_000;

/** The number of round results that are stored. */
export const MAX_ROUNDS = 256;

/** The number of decided rounds that are stored. */
export const MAX_DECIDED_ROUNDS = 1000;

/** The number of rounds for which the node stores what happened to its precomputed signals. */
export const MAX_SIGNAL_REPORTS = 20;

/** The number of accepted signals whose retries the node recognises. */
export const MAX_REMEMBERED_SIGNALS = 100_000;

/** The number of most recent evidence entries to retain. Each proves the same misbehaviour by the coordinator. */
export const MAX_EVIDENCE = 1000;
