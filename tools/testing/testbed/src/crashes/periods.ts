/**
 * Decides which batches a round with a period may contain or expire. It uses the test's own record of when it submitted
 * each batch, so that a node cannot hide a lost batch by counting it as expired.
 */
import { type RoundConfig } from '@secagg/schema';
import { type Batch } from './backlog';

/** The largest difference between a party's clock and the test's clock. */
export const MAX_CLOCK_OFFSET_MS = 300;

export type Period = Pick<RoundConfig, 'start_ms' | 'round_time_ms'>;

/** Returns whether the node must have dated the batch before a time. */
export const isDatedBefore = ({ acknowledgedAtMs = Infinity }: Batch, timeMs = -Infinity): boolean =>
  acknowledgedAtMs + MAX_CLOCK_OFFSET_MS < timeMs;

/** Returns whether the node may have dated the batch before a time. */
export const mayBeDatedBefore = ({ createdAtMs }: Batch, timeMs = -Infinity): boolean =>
  createdAtMs - MAX_CLOCK_OFFSET_MS < timeMs;

/** Returns whether a batch that its node omitted from a published round has rightly expired. */
export function hasMissedPeriod(batch: Batch, { start_ms: startMs, round_time_ms: endMs }: Period): boolean {
  if (!mayBeDatedBefore(batch, startMs)) return false;
  // An earlier round may still return the batch, with a date that belongs to the next period.
  return !batch.mayBeHeld || isDatedBefore(batch, endMs);
}
