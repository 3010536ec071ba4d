/** Turns a fleet's alarm into tests. One member can fake an alarm, so the alarm itself is never evidence. */
import { type Evaluation, type Rules } from './evaluation';
import { findBest } from './counts';
import { type Prices } from './prices';
import { predictCostRatio } from './search';
import { createTally, estimateLead } from './tally';

/** A node accepts one notice in this time, which limits what false alarms can cost. */
export const NOTICE_DAYS = 28;

export interface Notice {
  readonly challenger: string;
  /** The tests that still precede the search. */
  remaining: number;
}

/**
 * Plans as many tests as double the evidence on a model. For the baseline, it tests the leading cheaper challenger.
 * @returns undefined if the contest could not recommend the model
 */
export function planNotice(evaluation: Evaluation, model: string, rules: Rules, prices: Prices): Notice | undefined {
  const { baseline, recommended, tallies } = evaluation;
  const getCost = (name: string) => predictCostRatio(evaluation, name, prices);
  const estimate = (name: string) => estimateLead(tallies.get(name) ?? createTally());
  const maxCost = rules.goal === 'cost' && recommended !== undefined ? Math.min(1, getCost(recommended)) : 1;
  const cheaper = rules.candidates.filter((name) => name !== baseline && getCost(name) < maxCost);
  const challenger = model === baseline ? findBest(cheaper, (name) => estimate(name).lead) : model;
  return challenger !== undefined && (challenger === recommended || cheaper.includes(challenger))
    ? { challenger, remaining: Math.round(estimate(challenger).weight) }
    : undefined;
}
