/**
 * Summarises the published request counts of a cluster with a minimum of routers per pair, and predicts which pairs a
 * period of another length would open (docs/design/adr/0172-the-schedule-of-a-quiet-fleet.md).
 */
import { type RoundConfig } from '@secagg/schema';
import { findPresence } from '@secagg/schema/internal/layout/presence';
import { listSpanStarts } from '@secagg/schema/internal/layout/spans';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { hidesCounts } from '../round/openings';
import { getPresenceThreshold, listOpenPairs } from '../round/pair-minimum';
import { noiseVariance } from '../round/privacy';
import { type PastRounds } from './state';

export type Traffic = NonNullable<PastRounds['traffic']>;
export type PairTraffic = Traffic['pairs'][number];

/** A count below this many standard deviations may be only noise. */
const NOISE_DEVIATIONS = 4;
/** A period that failed to open a pair is tried again after this time, or once the pair has grown by this factor. */
const FAILURE_LIFETIME_MS = 7 * DAY_MS;
/** A longer period is tried less often, so that such attempts never take up much of the schedule. */
const FAILURE_LIFETIME_PERIODS = 7;
const GROWTH_FACTOR = 1.5;
/** The limit per pair hides most of the growth of a count that is near it. */
const LIMITED_GROWTH_FACTOR = 1.15;

/** Rounds start a little late, so a period that is slightly shorter than another counts as equally long. */
export const isAsLong = (lengthMs: number, otherMs: number): boolean => lengthMs >= 0.9 * otherMs;

/**
 * Predicts whether a period of `lengthMs` would open a pair, if its requests are proportional to that length.
 * @param margin The factor by which the predicted count must exceed the threshold.
 */
export function wouldOpen(traffic: Traffic, pair: PairTraffic, lengthMs: number, margin = 1): boolean {
  if (pair.failure && lengthMs <= pair.failure.lengthMs) return false;
  // A count at the routers' limits is only a lower bound, so try half of the period.
  if (pair.isOpen && isAsLong(lengthMs, pair.isAtLimit ? traffic.lengthMs / 2 : traffic.lengthMs)) return true;
  return pair.requests * lengthMs > margin * traffic.threshold * traffic.lengthMs;
}

/**
 * Returns the summary after a published round, or undefined if the round has no minimum.
 * @param size The number of routers in the round.
 * @param sums The published sums.
 * @param counts The sums of an earlier opening, which include the hidden counts.
 */
export function summariseTraffic(
  before: Traffic | undefined,
  config: RoundConfig,
  size: number,
  sums: Float64Array,
  counts: Float64Array,
): Traffic | undefined {
  const { layout, privacy, round_time_ms: endMs, start_ms: startMs = before?.endMs ?? endMs } = config;
  const { keys, fields, pair_minimum: minimum, max_requests_per_pair: limit = Infinity } = layout;
  if (!minimum) return undefined;
  const samples = fields.findIndex(({ name }) => name === 'samples');
  const presence = findPresence(fields);
  const { scale } = fields[presence];
  const variance = { numerator: privacy.noise_variance_numerator, denominator: privacy.noise_variance_denominator };
  const threshold = Math.ceil(getPresenceThreshold(minimum, scale, variance, size) / scale);
  const summary = { endMs, lengthMs: endMs - startMs, gapMs: startMs - (before?.endMs ?? startMs), threshold };
  // Without periods, the first round covers an unknown time.
  if (summary.lengthMs <= 0) return { ...summary, pairs: [] };

  const noise = (NOISE_DEVIATIONS * Math.sqrt(noiseVariance(config, size))) / scale;
  const open = listOpenPairs(config, size, sums);
  const isHidden = hidesCounts(layout);
  const isAllClosed = keys.every((key, k) => isWatchKey(key) || !open[k]);
  const hasHiddenRequests =
    isHidden && isAllClosed && keys.some((_, k) => counts[k * fields.length + presence] / scale > noise);
  const spanStarts = listSpanStarts(config);
  const previous = new Map(before?.pairs.map((pair) => [pair.key, pair]));
  const pairs = keys.flatMap((key, k): PairTraffic[] => {
    if (isWatchKey(key)) return [];
    const count = sums[k * fields.length + (open[k] ? samples : presence)] / scale;
    // A carried count covers a longer span, so it does not show that this period alone would have opened the pair.
    const spanStartMs = spanStarts?.[key]?.requests;
    const isOpen = open[k] && spanStartMs === undefined;
    const requests = count > noise ? Math.round((count * summary.lengthMs) / (endMs - (spanStartMs ?? startMs))) : 0;
    const pair = { key, requests, isOpen, isAtLimit: requests >= minimum.routers * limit - noise };
    const earlier = previous.get(key);
    const mayBeCapped = isHidden ? !isAllClosed || hasHiddenRequests : requests >= minimum.requests - noise;
    const failure =
      spanStartMs === undefined
        ? before && earlier && updateFailure(before, earlier, summary, pair, mayBeCapped)
        : earlier?.failure;
    return failure ? [{ ...pair, failure }] : requests > 0 ? [pair] : [];
  });
  return { ...summary, ...(hasHiddenRequests && { hasHiddenRequests }), pairs };
}

/**
 * A router counts for at most T requests, so a prediction is wrong if one or two routers send most of a pair's
 * requests. Without a record of that failure, the schedule would keep alternating between two periods.
 */
function updateFailure(
  before: Traffic,
  earlier: PairTraffic,
  { endMs, lengthMs }: Pick<Traffic, 'endMs' | 'lengthMs'>,
  { isOpen, isAtLimit, requests }: PairTraffic,
  mayBeCapped: boolean,
): PairTraffic['failure'] {
  const { failure } = earlier;
  // If an equally long period has just opened the pair, it has enough routers, and its traffic has only fallen.
  const hasFallen = earlier.isOpen && isAsLong(lengthMs, before.lengthMs);
  if (!isOpen && mayBeCapped && !hasFallen && wouldOpen(before, earlier, lengthMs)) {
    const dailyRequests = Math.round((earlier.requests * DAY_MS) / before.lengthMs);
    return { endMs, lengthMs, dailyRequests: Math.max(dailyRequests, failure?.dailyRequests ?? 0) };
  }
  const growth = isAtLimit ? LIMITED_GROWTH_FACTOR : GROWTH_FACTOR;
  if (!failure || requests * DAY_MS > growth * failure.dailyRequests * lengthMs) return undefined;
  if (isOpen && isAsLong(failure.lengthMs, lengthMs)) return undefined;
  // A hidden count predicts nothing, so the check above has not recorded that a longer period failed too.
  if (!isOpen && mayBeCapped && isAsLong(lengthMs, failure.lengthMs))
    return { ...failure, endMs, ...(requests === 0 && { lengthMs: Math.max(lengthMs, failure.lengthMs) }) };
  const lifetimeMs = Math.max(FAILURE_LIFETIME_MS, FAILURE_LIFETIME_PERIODS * failure.lengthMs);
  return endMs - failure.endMs < lifetimeMs ? failure : undefined;
}
