/**
 * Limits the rate of epoch setups, which bounds the epoch numbers that a recovery must skip (docs/design/protocol.md,
 * "Numbers and backups"). The limit is a token bucket. Each `epoch-started` event records the bucket, which makes the
 * limit durable because the journal always retains the latest setup.
 */
import { SecaggError } from '@secagg/schema';
import { type CoordinatorState } from './state';

export const SETUP_BURST = 4096;

export const SETUP_INTERVAL_MS = 60_000;

const BURST_MS = SETUP_BURST * SETUP_INTERVAL_MS;

/**
 * Counts a setup against the limit, and returns the time at which the bucket will be full again.
 * @throws SecaggError `overloaded` if the limit is exceeded.
 */
export function countSetup({ numbering }: CoordinatorState, nowMs: number): number {
  const busyMs = Math.max(numbering.setupsBusyUntilMs ?? 0, nowMs);
  // If the bucket would take longer to refill than a full burst does, the clock was set back, so start afresh.
  if (busyMs > nowMs + BURST_MS + SETUP_INTERVAL_MS) return nowMs + SETUP_INTERVAL_MS;
  const waitMs = busyMs + SETUP_INTERVAL_MS - BURST_MS - nowMs;
  if (waitMs <= 0) return busyMs + SETUP_INTERVAL_MS;
  const retryAfterS = Math.ceil(waitMs / 1000);
  const limit = `limit: a burst of ${SETUP_BURST}, then one per minute`;
  throw new SecaggError('overloaded', `too many epochs started (${limit}); retry in ${retryAfterS} s`, { retryAfterS });
}

/** Returns whether the latest setup comes from release 0.12.0 or earlier, which did not limit setups. */
export const hasUnlimitedSetups = ({ epochs, numbering }: CoordinatorState): boolean =>
  epochs.size > 0 && numbering.setupsBusyUntilMs === undefined;
