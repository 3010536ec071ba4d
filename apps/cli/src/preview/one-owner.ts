/** Simulates the same routers with `--owners one`, and lists the protections that they would give up. */
import { findScoreLimit } from '@secagg/schema/internal/layout/fields';
import { formatCount } from './missing';
import { type FleetPlan, tryPlan } from './fleet-plan';
import { summariseWeek } from './outcome';
import { type SimulatedWeek } from './simulate-week';

export interface OneOwnerWeek {
  readonly simulated: SimulatedWeek;
  /** Each protection of the proposed fleet that this one lacks, as a sentence. */
  readonly givesUp: readonly string[];
}

function listLostProtections(several: FleetPlan, one: FleetPlan): string[] {
  const [before, after] = [several.rounds.layout, one.rounds.layout];
  const [lower, higher] = [several.pairs.max_requests, one.pairs.max_requests];
  const scoreLimit = findScoreLimit(before.fields);
  return [
    before.pair_minimum !== undefined &&
      after.pair_minimum === undefined &&
      'Every member can read the totals of a router that alone uses a pair or supplies a measure.',
    higher > lower &&
      `A dishonest router can invent ${formatCount(higher)} requests per pair and round instead of ${formatCount(lower)}.`,
    scoreLimit !== undefined &&
      findScoreLimit(after.fields) === undefined &&
      `Its scores are no longer limited to ${formatCount(scoreLimit)}.`,
  ].filter((sentence) => sentence !== false);
}

/** Returns undefined if the user has chosen the owners, or if one owner would not publish more pairs. */
export function simulateOneOwner(
  base: SimulatedWeek,
  simulate: (plan: FleetPlan, description: string) => SimulatedWeek,
): OneOwnerWeek | undefined {
  const { published_pairs: published, used_pairs: used } = summariseWeek(base);
  if (base.plan.options.owners !== undefined || published === used) return undefined;
  const plan = tryPlan({ ...base.plan.options, owners: 'one' });
  if (!plan) return undefined;
  const simulated = simulate(plan, 'one owner');
  if (summariseWeek(simulated).published_pairs <= published) return undefined;
  return { simulated, givesUp: listLostProtections(base.plan, plan) };
}
