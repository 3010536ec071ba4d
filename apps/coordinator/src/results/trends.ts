/**
 * Lists one measure of every model–task pair across a cluster's latest results, for the dashboard's charts. Each pair
 * has a series with one element per round, oldest first. The element is null if the round has no value for that pair.
 */
import { type Trends } from '@secagg/coordinator-api/coordinator/replies';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { isPlaceholder } from '@secagg/schema/internal/layout/decode';
import { readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { hasSums, type StoredRound } from '@secagg/schema/internal/layout/pool-rounds';
import { listCarriedRounds } from '@secagg/schema/internal/layout/spans';
import { type RoundStore } from '../store/round-store';

/** One pair's measure in one round. */
interface Point {
  /** Absent if the cost is only a range. */
  readonly estimate?: [value: number, standardError: number];
  readonly range?: [low: number, high: number];
  /** The number of requests or scores behind the value, or null if the standard error already includes the sampling error. */
  readonly requests: number | null;
  /** Whether the cap lowers this mean latency. */
  readonly isLimited: boolean;
  /** The first round of a carried value's span. */
  readonly carriedFrom?: number | undefined;
}

/** @param findRound returns a round's sums, from which the capped latencies, the ranges, the spans and the number of scores follow */
export async function buildTrends(
  store: Pick<RoundStore, 'finishedRounds' | 'signal'>,
  cluster: string,
  measure: Trends['measure'],
  limit: number,
  findRound?: (round: number) => Promise<StoredRound | undefined>,
): Promise<Trends> {
  const rounds: Trends['rounds'] = [];
  const seriesByKey = new Map<string, (Point | undefined)[]>();
  const limitedKeys = new Set<string>();
  const isLatency = measure === 'avg_latency';
  const value = measure === 'quality_score' ? 'scores' : 'requests';
  /** Which requests the latency of the current series covers. */
  let latencyOf: string | undefined;

  const records = await store.finishedRounds(cluster, Number.MAX_SAFE_INTEGER, limit);
  // Read sequentially, because signals may be large.
  for (const { key: roundKey, round, finishedAtMs } of records.reverse()) {
    const text = await store.signal(roundKey);
    if (text === undefined) continue;
    const stored = JSON.parse(text) as PublishedSignal;
    // Only a fleet with a minimum per pair can carry totals.
    const needsSums = measure !== 'success_rate' || stored.pair_minimum !== undefined;
    const sums = needsSums ? await findRound?.(round) : undefined;
    const served = sums && measure !== 'success_rate' ? serveSignal(stored, undefined, sums) : undefined;
    if (isLatency && stored.latency_of !== latencyOf) {
      // Restart the series, because a new definition would look like a change in the models.
      latencyOf = stored.latency_of;
      seriesByKey.clear();
      limitedKeys.clear();
    }
    for (const key of Object.keys(stored.signal.reward_signals)) {
      const point = readPoint(stored, served, key, measure);
      if (!point) continue;
      const series = seriesByKey.get(key) ?? [];
      const carried = sums && hasSums(sums) ? listCarriedRounds(sums, key, value) : [];
      series[rounds.length] = { ...point, carriedFrom: carried.at(0)?.round };
      seriesByKey.set(key, series);
      if (point.isLimited) limitedKeys.add(key);
    }
    rounds.push({ round, at: new Date(finishedAtMs).toISOString() });
  }

  const keys: Trends['keys'] = {};
  const requests: Required<Trends>['requests'] = {};
  const ranges: Required<Trends>['ranges'] = {};
  const carriedFrom: Required<Trends>['carried_from'] = {};
  for (const [key, series] of seriesByKey) {
    if (series.some((point) => point?.carriedFrom))
      carriedFrom[key] = rounds.map((_, index) => series[index]?.carriedFrom ?? null);
    if (series.some((point) => point?.range)) ranges[key] = rounds.map((_, index) => series[index]?.range ?? null);
    keys[key] = rounds.map((_, index) => series[index]?.estimate ?? null);
    requests[key] = rounds.map((_, index) => series[index]?.requests ?? null);
  }
  return {
    cluster,
    measure,
    latency_of: latencyOf,
    rounds,
    keys,
    requests,
    ...(limitedKeys.size > 0 && { limited: [...limitedKeys] }),
    ...(Object.keys(ranges).length > 0 && { ranges }),
    ...(Object.keys(carriedFrom).length > 0 && { carried_from: carriedFrom }),
  };
}

/**
 * Returns undefined if the round did not measure the pair, or clipped its values.
 * @param served The signal as clients receive it. Absent if the measure is served as it is stored.
 */
function readPoint(
  stored: PublishedSignal,
  served: PublishedSignal | undefined,
  key: string,
  measure: Trends['measure'],
): Point | undefined {
  const entry = stored.signal.reward_signals[key];
  const value = entry[measure];
  if (value === undefined || isPlaceholder(stored.details[key], measure)) return undefined;

  // A signal that defines its latency measures only the successful requests.
  const countsOnlySuccesses = measure === 'avg_latency' && stored.latency_of;
  const requests = countsOnlySuccesses
    ? Math.max(1, Math.round(entry.total_samples * entry.success_rate))
    : entry.total_samples;
  const details = served?.details[key] ?? stored.details[key];
  // A point has two sides, but a clipped mean can be too low by any amount.
  if (details?.clipped?.[measure]) return undefined;
  const scores = measure === 'quality_score' ? details?.quality_samples : undefined;
  const shown = served && readDisplayedValue(served, key, measure);
  const point = { requests: stored.robust ? null : (scores ?? requests), isLimited: shown?.unlimited !== undefined };
  if (shown?.is_range) return { ...point, range: [shown.low, shown.high] };
  // A withheld value is still an unbiased point of the line, and its details have a placeholder for the error.
  const { standard_errors: errors } = (shown && !shown.isWithheld ? details : stored.details[key]) ?? {};
  return { ...point, estimate: [shown && !shown.isWithheld ? shown.value : value, errors?.[measure] ?? 0] };
}
