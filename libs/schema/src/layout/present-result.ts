/** Prepares a decoded result for routers and people. This is post-processing, so it costs no privacy budget. */
import { type DecodedSums } from './decode';
import { addLatencyIntervals } from './latency-intervals';
import { type ScreenedResult, withholdNoisyValues } from './noisy-values';
import { addRounds, type LatencyCounts, readLatencyCounts, selectCompatible, type StoredRound } from './pool-rounds';
import { fillRoughLatencies } from './rough-latency';

/**
 * Adds latency intervals, withholds the values that are mostly noise, and gives withheld latencies a rough estimate.
 * @param sources the rounds from which the result was decoded. Without their sums, a histogram has no intervals.
 */
export function presentResult<Result extends DecodedSums & { readonly privacy: { readonly unit: string } }>(
  result: Result,
  sources: readonly StoredRound[],
): ScreenedResult<Result> {
  const rounds = selectCompatible(sources);
  const histograms =
    rounds.length > 0 ? readLatencyCounts(rounds[0].layout, addRounds(rounds)) : new Map<string, LatencyCounts>();
  return fillRoughLatencies(withholdNoisyValues(addLatencyIntervals(result, histograms)), histograms);
}
