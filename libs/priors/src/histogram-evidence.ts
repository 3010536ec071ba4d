/** Converts the histograms of several rounds into noisy sums and counts. */
import { findHistogram, readKnotCounts, selectKnots, sumKnots } from '@secagg/schema/internal';
import { type NoisyRatio, TOTALS } from './evidence';
import { type WeightedCell } from './likelihood';

type Measure = 'latency' | 'cost';

function readCounts({ cell, round: { source } }: WeightedCell, measure: Measure) {
  if (source.kind !== 'sums' || cell.kind !== 'measured' || cell.histogramStart === undefined) return undefined;
  const histogram = findHistogram(source.layout.fields, measure);
  if (!histogram) return undefined;
  const own = source.own && readKnotCounts(histogram, source.own, cell.histogramStart);
  const counts = readKnotCounts(histogram, source.sums, cell.histogramStart).map((count, i) => count - (own?.[i] ?? 0));
  return { cell, knots: histogram.knots, counts, variance: source.noiseVariance / histogram.scale ** 2 };
}

/** Adds the uncertainty of the next knot, which can hide two standard errors, as the published standard error does. */
const addHiddenKnot = (ratio: NoisyRatio, knot: number, variance: number): NoisyRatio => ({
  ...ratio,
  sumVariance: ratio.sumVariance + 4 * variance * knot * knot,
  countVariance: ratio.countVariance + 4 * variance,
  covariance: ratio.covariance + 4 * variance * knot,
});

function resolveTogether(cells: readonly WeightedCell[], measure: Measure): readonly WeightedCell[] {
  const rounds = cells.flatMap((weighted) => {
    const found = readCounts(weighted, measure);
    return found ? [{ ...found, weighted, factor: weighted.weight * weighted.use.weight }] : [];
  });
  if (rounds.length === 0) return cells;
  const [{ knots }] = rounds;
  const selected = selectKnots(
    knots.map((_, i) => rounds.reduce((sum, { counts, factor }) => sum + factor * counts[i], 0)),
    Math.sqrt(rounds.reduce((sum, { variance, factor }) => sum + factor * factor * variance, 0)),
  );
  if (!selected.includes(true)) return cells;
  const nextKnot = 2 * knots[Math.max(1, selected.lastIndexOf(true))];
  const resolved = rounds.map(({ weighted, cell, counts, variance }) => {
    const ratio = addHiddenKnot(sumKnots(knots, counts, variance, selected), nextKnot, variance);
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
export function resolveHistograms(cells: readonly WeightedCell[], measure: Measure): readonly WeightedCell[] {
  if (!cells.some(({ cell }) => cell.kind === 'measured' && cell.histogramStart !== undefined)) return cells;
  return [false, true].flatMap((isTotal) =>
    resolveTogether(
      cells.filter(({ round }) => (round.cluster === TOTALS) === isTotal),
      measure,
    ),
  );
}
