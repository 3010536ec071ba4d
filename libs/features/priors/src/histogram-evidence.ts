/**
 * Converts one model–task pair's histograms of latency or cost into the noisy sums and counts that a prior uses.
 *
 * A histogram counts the requests at fixed values, called knots (docs/reference/measures.md, "Histograms"). Every knot
 * has noise, and the noise of a high, empty knot would dominate the mean. The mean therefore uses only the knots that
 * stand out from the noise in the weighted sum of all rounds, and every round is read at those same knots.
 */
import {
  decodeHistogram,
  findHistogram,
  findKnotLimit,
  hasVersion2Fields,
  type HISTOGRAM_MEASURES,
  readKnotCounts,
  sumKnots,
  TOTALS,
} from '@secagg/schema/internal';
import { type MeasuredCell } from './evidence';
import { type WeightedCell } from './round-pooling';

/** The histograms whose mean is a field of a signal. */
export type HistogramMeasureName = Exclude<(typeof HISTOGRAM_MEASURES)[number]['name'], 'speed'>;

/** A pair's histogram in one round, without the router's own requests. */
interface RoundHistogram {
  readonly weighted: WeightedCell;
  readonly cell: MeasuredCell;
  readonly knots: readonly number[];
  readonly counts: readonly number[];
  /** The noise variance of each count. */
  readonly variance: number;
  /** The weight of the round, including its age. */
  readonly weight: number;
  /** Whether the mean that the round publishes limits the effect of values far above the median. */
  readonly hasLimit: boolean;
}

/** How the histograms of all rounds are read. */
interface KnotSelection {
  /** The value at which each knot's requests count. */
  readonly knots: readonly number[];
  /** The fraction of each knot's requests that count. */
  readonly weights: readonly number[];
  readonly selected: readonly boolean[];
  /** How much the next knot, which is not selected, could add to a round's sum per standard error of a count. */
  readonly hiddenSumPerError: number;
}

/**
 * Returns the cells from which to estimate a measure. The totals of other cohorts select their knots separately, so
 * that they cannot influence the selection for this cluster's rounds.
 */
export function resolveHistograms(
  cells: readonly WeightedCell[],
  measure: HistogramMeasureName,
): readonly WeightedCell[] {
  if (!cells.some(({ cell }) => cell.kind === 'measured' && cell.histogramStart !== undefined)) return cells;
  const ownCluster = cells.filter(({ round }) => round.cluster !== TOTALS);
  const otherCohorts = cells.filter(({ round }) => round.cluster === TOTALS);
  return [...resolveTogether(ownCluster, measure), ...resolveTogether(otherCohorts, measure)];
}

function resolveTogether(cells: readonly WeightedCell[], measure: HistogramMeasureName): readonly WeightedCell[] {
  const histograms = cells.flatMap((weighted) => readHistogram(weighted, measure) ?? []);
  const selection = selectCommonKnots(histograms, measure);
  if (!selection) return cells;
  const { knots, weights, selected, hiddenSumPerError } = selection;
  const resolved = histograms.map(({ weighted, cell, counts, variance }): WeightedCell => {
    const ratio = sumKnots(knots, weigh(counts, weights), variance, selected);
    ratio.sumVariance += variance * hiddenSumPerError * hiddenSumPerError;
    return { ...weighted, cell: { ...cell, ratios: { ...cell.ratios, [measure]: ratio } } };
  });
  // Earlier rounds without histograms are clipped and far noisier, so they would only distort the estimate.
  const latestMs = Math.max(...resolved.map(({ round }) => round.timeMs));
  return [...resolved, ...cells.filter(({ round }) => round.timeMs > latestMs)];
}

/** Returns undefined if the round has no histogram of the measure for this pair. */
function readHistogram(weighted: WeightedCell, measure: HistogramMeasureName): RoundHistogram | undefined {
  const { cell } = weighted;
  const { source } = weighted.round;
  if (source.kind !== 'sums' || cell.kind !== 'measured' || cell.histogramStart === undefined) return undefined;
  const { fields } = source.layout;
  const histogram = findHistogram(fields, measure);
  if (!histogram) return undefined;
  const allCounts = readKnotCounts(histogram, source.sums, cell.histogramStart);
  const ownCounts = source.own && readKnotCounts(histogram, source.own, cell.histogramStart);
  const pairIndex = cell.histogramStart / fields.length;
  const noiseVariance = source.noiseByKey?.[pairIndex] ?? source.noiseVariance;
  return {
    weighted,
    cell,
    knots: histogram.knots,
    counts: allCounts.map((count, i) => count - (ownCounts?.[i] ?? 0)),
    variance: noiseVariance / histogram.scale ** 2,
    weight: weighted.ageWeight * weighted.roundWeight.weight,
    hasLimit: hasVersion2Fields(fields),
  };
}

/** Returns undefined if no knot stands out from the noise. */
function selectCommonKnots(
  histograms: readonly RoundHistogram[],
  measure: HistogramMeasureName,
): KnotSelection | undefined {
  if (histograms.length === 0) return undefined;
  const allKnots = histograms[0].knots;
  const pooled = allKnots.map((_, i) => histograms.reduce((sum, { counts, weight }) => sum + weight * counts[i], 0));
  const error = Math.sqrt(histograms.reduce((sum, { variance, weight }) => sum + weight * weight * variance, 0));
  const decoded = decodeHistogram(allKnots, pooled, error);
  if (!decoded) return undefined;

  // Like the served mean, the prior limits extreme requests, so that one router cannot ruin it.
  const limit = histograms.some(({ hasLimit }) => hasLimit) ? findKnotLimit(measure, decoded) : undefined;
  const { knots, weights } = limit ?? { knots: allKnots, weights: allKnots.map(() => 1) };
  const selected = weigh(decoded.shares, weights).map((share) => share > 0);

  // Knots double. As in the published standard error, the next knot can hide two standard errors of requests.
  const { sum, count } = sumKnots(knots, weigh(pooled, weights), 0, selected);
  const nextKnot = 2 * knots[Math.max(1, selected.lastIndexOf(true))];
  return { knots, weights, selected, hiddenSumPerError: 2 * (nextKnot - sum / count) };
}

const weigh = (counts: readonly number[], weights: readonly number[]): number[] =>
  counts.map((count, i) => count * weights[i]);
