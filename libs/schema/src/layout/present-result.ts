/**
 * Builds the signal that every interface serves. This is post-processing, so it costs no privacy budget.
 *
 * Auditors of every release compare the bytes of `signal.json`, so these changes must follow the audit. Regressions and
 * priors read the values before this step, because discarding low estimates would bias them.
 */
import { markClippedMeans } from './clipped-means';
import { type DecodedSums } from './decode';
import { selectMeasuredEntries } from './measured-entries';
import { type ScreenedResult, withholdNoisyValues } from './noisy-values';
import { addRounds, selectPoolable, type StoredRound } from './pool-rounds';
import { addBounds } from './result-bounds';
import { addScoreCounts } from './score-counts';
import { serveHistograms } from './serve-histograms';
import { addSpans } from './served-spans';

/**
 * Applies {@link addScoreCounts}, {@link serveHistograms}, {@link markClippedMeans} and {@link addSpans}, withholds the
 * values that are mostly noise, and moves the pairs without a measured latency out of the signal.
 * @param sources the rounds from which the result was decoded. Without their sums, the first four steps are skipped.
 */
export function presentResult<Result extends DecodedSums & { readonly privacy: { readonly unit: string } }>(
  result: Result,
  sources: readonly StoredRound[],
): ScreenedResult<Result> {
  const rounds = selectPoolable(sources);
  if (rounds.length === 0) return selectMeasuredEntries(withholdNoisyValues(result));
  const [{ layout }] = rounds;
  const totals = addRounds(rounds);
  const counted = addScoreCounts(addBounds(result, { fields: layout.fields }), layout, totals);
  const served = markClippedMeans(serveHistograms(counted, layout, totals), layout, totals);
  return selectMeasuredEntries(withholdNoisyValues(addSpans(served, rounds)));
}
