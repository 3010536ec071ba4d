/** Publishes a pair to which one router contributes false costs. */
import { type RewardObservation } from '@secagg/schema';
import {
  decodeHistogram,
  estimateLimitedMean,
  findHistogram,
  type Histogram,
  readKnotCounts,
} from '@secagg/schema/internal';
import { type RecommendedRound } from './recommended-round';

type Vector = readonly number[];

/** Returns the profile of a gateway that reports cents as dollars. */
export const convertToCents = (profile: readonly RewardObservation[]): RewardObservation[] =>
  profile.map((row) => ({ ...row, cost_usd: row.cost_usd && 100 * row.cost_usd }));

/**
 * Selects the attacks that raise and lower the served cost most. The attacker knows the other routers' exact sums, but
 * not their noise.
 * @param round a round whose layout has only this pair
 */
export function chooseCostAttacks(
  { layout, routers, shareVariance }: RecommendedRound,
  others: Float64Array,
  attacks: readonly Vector[],
): Record<'raisedCost' | 'loweredCost', Vector> {
  const histogram = findHistogram(layout.fields, 'cost') as Histogram;
  const error = Math.sqrt(routers * shareVariance) / histogram.scale;
  const means = attacks.map((attack) => {
    const counts = readKnotCounts(
      histogram,
      others.map((units, f) => units + attack[f]),
      0,
    );
    return (estimateLimitedMean('cost', { counts, error }) ?? decodeHistogram(histogram.knots, counts, error))?.mean;
  });
  const served = means.filter((mean) => mean !== undefined);
  return {
    raisedCost: attacks[means.indexOf(Math.max(...served))],
    loweredCost: attacks[means.indexOf(Math.min(...served))],
  };
}
