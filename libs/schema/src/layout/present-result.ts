/**
 * Prepares a decoded result for routers and people. This is post-processing, so it costs no privacy budget.
 *
 * Auditors of every release compare the bytes of `signal.json`, so these changes must follow the audit. Regressions and
 * priors read the values before this step, because discarding low estimates would bias them.
 */
import { type DecodedSums } from './decode';
import { type ScreenedResult, withholdNoisyValues } from './noisy-values';
import { addRounds, readKnotTotals, selectPoolable, type StoredRound } from './pool-rounds';
import { fillRoughLatencies } from './rough-latency';
import { addScoreCounts } from './score-counts';
import { serveHistograms } from './serve-histograms';

/**
 * Applies {@link addScoreCounts} and {@link serveHistograms}, withholds the values that are mostly noise, and gives
 * withheld latencies a rough estimate.
 * @param sources the rounds from which the result was decoded. Without their sums, the first two steps are skipped.
 */
export function presentResult<Result extends DecodedSums & { readonly privacy: { readonly unit: string } }>(
  result: Result,
  sources: readonly StoredRound[],
): ScreenedResult<Result> {
  const rounds = selectPoolable(sources);
  if (rounds.length === 0) return fillRoughLatencies(withholdNoisyValues(result), new Map());
  const [{ layout }] = rounds;
  const totals = addRounds(rounds);
  const screened = withholdNoisyValues(serveHistograms(addScoreCounts(result, layout, totals), layout, totals));
  return fillRoughLatencies(screened, readKnotTotals(layout, totals, 'latency'));
}
