/** Converts the histograms of several rounds into noisy sums and counts. */
import {
  type HistogramMeasureName,
  decodeHistogram,
  findHistogram,
  hasVersion2Fields,
  limitKnots,
  readKnotCounts,
  selectKnots,
  sumKnots,
} from '@secagg/schema/internal';
import { TOTALS } from './evidence';
import { type WeightedCell } from './likelihood';

function readCounts({ cell, round: { source } }: WeightedCell, measure: HistogramMeasureName) {
  if (source.kind !== 'sums' || cell.kind !== 'measured' || cell.histogramStart === undefined) return undefined;
  const histogram = findHistogram(source.layout.fields, measure);
  if (!histogram) return undefined;
  const own = source.own && readKnotCounts(histogram, source.own, cell.histogramStart);
  const counts = readKnotCounts(histogram, source.sums, cell.histogramStart).map((count, i) => count - (own?.[i] ?? 0));
  const hasLimit = measure === 'latency' && hasVersion2Fields(source.layout.fields);
  const variance = source.noiseByKey?.[cell.histogramStart / source.layout.fields.length] ?? source.noiseVariance;
  return { cell, knots: histogram.knots, counts, variance: variance / histogram.scale ** 2, hasLimit };
}

function resolveTogether(cells: readonly WeightedCell[], measure: HistogramMeasureName): readonly WeightedCell[] {
  const rounds = cells.flatMap((weighted) => {
    const found = readCounts(weighted, measure);
    return found ? [{ ...found, weighted, factor: weighted.weight * weighted.use.weight }] : [];
  });
  if (rounds.length === 0) return cells;
  const [{ knots: values }] = rounds;
  const pooled = values.map((_, i) => rounds.reduce((sum, { counts, factor }) => sum + factor * counts[i], 0));
  const error = Math.sqrt(rounds.reduce((sum, { variance, factor }) => sum + factor * factor * variance, 0));
  const selected = selectKnots(pooled, error);
  if (!selected.includes(true)) return cells;
  // Like the served mean, the prior limits slow requests, so that one router cannot ruin it.
  const plain = rounds.some(({ hasLimit }) => hasLimit) && decodeHistogram(values, pooled, error);
  const knots = plain ? limitKnots(plain) : values;
  const { sum, count } = sumKnots(knots, pooled, 0, selected);
  // As in the published standard error, the next knot can hide two standard errors.
  const hidden = 2 * (2 * knots[Math.max(1, selected.lastIndexOf(true))] - sum / count);
  const resolved = rounds.map(({ weighted, cell, counts, variance }) => {
    const ratio = sumKnots(knots, counts, variance, selected);
    ratio.sumVariance += variance * hidden * hidden;
    return { ...weighted, cell: { ...cell, ratios: { ...cell.ratios, [measure]: ratio } } };
  });
  // Earlier linear rounds are clipped and far noisier, so they would only distort the estimate.
  const latestMs = Math.max(...resolved.map(({ round }) => round.timeMs));
  return [...resolved, ...cells.filter(({ round }) => round.timeMs > latestMs)];
}

/**
 * Returns the cells from which to estimate a measure. Knots are selected in the sum of all rounds, so that a pair with
 * little traffic still gets an estimate. Other cohorts cannot influence the selection for this cluster's rounds.
 */
export function resolveHistograms(
  cells: readonly WeightedCell[],
  measure: HistogramMeasureName,
): readonly WeightedCell[] {
  if (!cells.some(({ cell }) => cell.kind === 'measured' && cell.histogramStart !== undefined)) return cells;
  return [false, true].flatMap((isTotal) =>
    resolveTogether(
      cells.filter(({ round }) => (round.cluster === TOTALS) === isTotal),
      measure,
    ),
  );
}
