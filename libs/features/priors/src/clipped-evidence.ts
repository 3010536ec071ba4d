/** Replaces the rounds whose routers clipped a pair's latencies or costs with the lower bound that those rounds show. */
import { clamp } from '@secagg/schema/internal/clamp';
import { findMeasureBound } from '@secagg/schema/internal/layout/fields';
import { isLowerBound } from '@secagg/schema/internal/layout/mean-sums';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { groupBy } from './helpers';
import { type HistogramMeasureName, type RangeEvidence, type ResolvedEvidence } from './histogram-evidence';
import { MAX_COHORT_MASS, type WeightedCell } from './round-pooling';
import { getNoiseVariance } from './score-evidence';

/** No round shows how high the clipped values were. The estimate is spread up to this multiple of the bound. */
const ASSUMED_BOUNDS = 10;

interface ClippedEvidence extends ResolvedEvidence {
  /** Present if no round of comparable weight limits the mean from above. */
  readonly lowerBound?: number | undefined;
}

const isOfCohorts = ({ round }: WeightedCell): boolean => round.cluster === TOTALS;

/** Returns undefined if the cell has no linear sum of the measure. */
function findBound({ cell, round: { source } }: WeightedCell, measure: HistogramMeasureName): number | undefined {
  const isLinear = cell.kind === 'measured' && cell.histogramStart === undefined && cell.ratios[measure] !== undefined;
  return isLinear && source.kind === 'sums' ? findMeasureBound(source.layout.fields, measure) : undefined;
}

/** Rounds with different bounds are judged separately, so that raising the bound takes effect with the next round. */
export function resolveClipping(cells: readonly WeightedCell[], measure: HistogramMeasureName): ClippedEvidence {
  if (!cells.some(({ cell }) => cell.kind === 'measured' && cell.clipped?.[measure])) return { cells, ranges: [] };
  const measured = cells.filter((cell) => findBound(cell, measure) !== undefined);
  const groups = [...groupBy(measured, (cell) => `${isOfCohorts(cell)} ${findBound(cell, measure)}`).values()].map(
    (group) => ({ group, range: findRange(group, measure) }),
  );
  const replaced = new Set(groups.flatMap(({ group, range }) => (range ? group : [])));
  // Other cohorts decide only if this cluster has not measured the pair.
  const own = groups.filter(({ group }) => !isOfCohorts(group[0]));
  const lows = (own.length > 0 ? own : groups).map(({ range }) => range?.low);
  return {
    cells: cells.filter((cell) => !replaced.has(cell)),
    ranges: groups.flatMap(({ range }) => range ?? []),
    lowerBound: lows.every((low) => low !== undefined) ? Math.max(...lows) : undefined,
  };
}

/** @param group rounds with one bound */
function findRange(group: readonly WeightedCell[], measure: HistogramMeasureName): RangeEvidence | undefined {
  const total = { sum: 0, count: 0, sumVariance: 0, countVariance: 0, covariance: 0 };
  const clipped = { count: 0, variance: 0 };
  let requests = 0;
  for (const { cell, ageWeight, roundWeight } of group) {
    const ratio = cell.kind === 'measured' && cell.ratios[measure];
    const counted = cell.kind === 'measured' && cell.clipped?.[measure];
    if (!ratio || !counted) continue;
    const weight = ageWeight * roundWeight.weight;
    for (const name of ['sum', 'count'] as const) total[name] += weight * ratio[name];
    for (const name of ['sumVariance', 'countVariance', 'covariance'] as const)
      total[name] += weight ** 2 * ratio[name];
    clipped.count += weight * counted.count;
    clipped.variance += weight ** 2 * counted.variance;
    requests += ageWeight * ratio.count;
  }
  if (!isLowerBound(clipped)) return undefined;
  const bound = findBound(group[0], measure) as number;
  // The count has noise of its own, but includes at least the clipped values.
  const count = Math.max(total.count, clipped.count);
  const share = clipped.count / count;
  const mean = clamp(total.sum / count, share * bound, bound);
  return {
    low: Math.max(mean - (2 * Math.sqrt(getNoiseVariance(total, mean))) / count, (share * bound) / 2),
    high: mean + share * (ASSUMED_BOUNDS - 1) * bound,
    requests: isOfCohorts(group[0]) ? Math.min(requests, MAX_COHORT_MASS) : requests,
    isOpen: true,
  };
}
