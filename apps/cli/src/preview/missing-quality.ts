/** Determines how many scores would publish the quality that a simulated week lacks. */
import { getFleetVariance } from '@secagg/protocol/internal';
import { countScoresToPublish } from '@secagg/schema/internal';
import { listThresholds } from './missing';
import { type SimulatedWeek } from './simulate-week';
import { type PairTruth } from './true-values';

export interface MissingQuality {
  /** The number of published pairs without a quality. */
  readonly pairs: number;
  /** A minimum per measure applies to each round. Without one, only the noise of the pooled rounds matters. */
  readonly per: 'round' | 'week';
  /** The number of a pair's scores, from all routers together, that publish its quality whatever their mean. */
  readonly scores_needed: number;
  /** The pair without a quality that has the most scores. Absent if none has a score. */
  readonly closest?: { readonly key: string; readonly scores: number; readonly routers: number };
}

/**
 * @param unscored the published pairs without a quality
 * @returns undefined if there are no such pairs
 */
export function describeMissingQuality(
  simulated: SimulatedWeek,
  unscored: readonly (PairTruth['supply'][string] & { readonly key: string })[],
): MissingQuality | undefined {
  const { plan, week } = simulated;
  const per = listThresholds(simulated).quality ? 'round' : 'week';
  const pooled = per === 'round' ? 1 : week.rounds;
  const needed = countScoresToPublish(plan.rounds.layout.fields, pooled * getFleetVariance(plan.rounds));
  if (needed === undefined || unscored.length === 0) return undefined;
  const { key, requests, routers } = unscored.reduce((best, pair) => (pair.requests > best.requests ? pair : best));
  return {
    pairs: unscored.length,
    per,
    // Without noise, one score is enough.
    scores_needed: Math.max(1, needed),
    ...(requests > 0 && { closest: { key, scores: Math.round((requests * pooled) / week.rounds), routers } }),
  };
}
