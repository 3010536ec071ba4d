/**
 * Fixed limits on what the coordinator retains. The soak test injects smaller values (docs/contributing/fault-testing.md).
 */
import { DAY_MS } from '@secagg/schema/internal/time-units';

/** The lowest permitted value of the `recordRetentionMs` setting. */
export const MIN_RECORD_RETENTION_MS = DAY_MS;

/** How long the wall clock must be consistent before it is trusted for deletions, in milliseconds. */
export const TRUST_MS = 600_000;

/**
 * The largest clock tolerance that a policy can set. Nonces are retained this long, so that a later policy cannot make
 * a replay valid.
 */
export const MAX_TOLERANCE_MS = DAY_MS;

/**
 * Small obsolete journal entries, such as the records of deleted rounds, are retained until this many newer entries
 * exist. A replica that falls further behind rebuilds its state.
 */
export const RETAINED_OBSOLETE_ENTRIES = 1000;
