/** Determines how many scores would publish the quality that a simulated week lacks. */
import { countNeededScores, readVariance } from '@secagg/protocol/internal/core/round/pair-minimum';
import { MAX_CARRY_MS } from '@secagg/schema/internal/layout/spans';
import { listThresholds } from './missing';
import { type SimulatedWeek } from './simulate-week';
import { type PairTruth } from './true-values';

export interface MissingQuality {
  /** The number of published pairs without a quality. */
  readonly pairs: number;
  /** A minimum per measure applies to each round or carried span. Without one, only the pooled rounds' noise matters. */
  readonly per: 'round' | 'four_weeks' | 'week';
  /** The number of a pair's scores, from all routers together, above which its quality is published. */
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
  const attempt = plan.pairs.carry ? 'four_weeks' : 'round';
  const per = listThresholds(simulated).quality ? attempt : 'week';
  const pooled = per === 'week' ? week.rounds : 1;
  const collected = per === 'four_weeks' ? MAX_CARRY_MS / week.periodMs : pooled;
  const { layout, privacy, routers: size } = plan.rounds;
  const needed = countNeededScores(layout, readVariance(privacy), pooled * size);
  if (needed === undefined || unscored.length === 0) return undefined;
  const { key, requests, routers } = unscored.reduce((best, pair) => (pair.requests > best.requests ? pair : best));
  return {
    pairs: unscored.length,
    per,
    // Without noise, one score is enough.
    scores_needed: Math.max(1, needed),
    ...(requests > 0 && { closest: { key, scores: Math.round((requests * collected) / week.rounds), routers } }),
  };
}
