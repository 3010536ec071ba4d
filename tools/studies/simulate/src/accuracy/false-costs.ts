/** Publishes a pair to which one router contributes false costs. */
import { type RewardObservation } from '@secagg/schema';
import { estimateCost } from '@secagg/schema/internal/layout/cost-range';
import { findHistogram, type Histogram, readKnotCounts } from '@secagg/schema/internal/layout/histogram';
import { type RecommendedRound } from './recommended-round';

type Vector = readonly number[];

/** Returns the profile of a gateway that reports cents as dollars. */
export const convertToCents = (profile: readonly RewardObservation[]): RewardObservation[] =>
  profile.map((row) => ({ ...row, cost_usd: row.cost_usd && 100 * row.cost_usd }));

/**
 * Selects the attacks that raise and lower the cost in the signal most, and the one that causes the widest range. The
 * attacker knows the other routers' exact sums, but not their noise.
 * @param round a round whose layout has only this pair
 */
export function chooseCostAttacks(
  { layout, routers, shareVariance }: RecommendedRound,
  others: Float64Array,
  attacks: readonly Vector[],
): Record<'raisedCost' | 'loweredCost' | 'rangedCost', Vector> {
  const histogram = findHistogram(layout.fields, 'cost') as Histogram;
  const error = Math.sqrt(routers * shareVariance) / histogram.scale;
  const costs = attacks.map((attack) => {
    const sums = others.map((units, f) => units + attack[f]);
    return estimateCost({ counts: readKnotCounts(histogram, sums, 0), error });
  });
  const means = costs.map((cost) => (cost?.range || cost?.isLowerBound ? undefined : cost?.plain.mean));
  const served = means.filter((mean) => mean !== undefined);
  const widths = costs.map((cost) => (cost?.range ? cost.range.high / cost.range.low : 0));
  return {
    raisedCost: attacks[Math.max(0, means.indexOf(Math.max(...served)))],
    loweredCost: attacks[Math.max(0, means.indexOf(Math.min(...served)))],
    rangedCost: attacks[widths.indexOf(Math.max(...widths))],
  };
}
