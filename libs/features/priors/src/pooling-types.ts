/** The inputs and outputs of pooling evidence across model–task pairs, and the orders in which pairs are pooled. */
import { type NoisyRatio } from './evidence';
import { groupBy } from './helpers';
import { type Beta } from './prior';

/** The evidence for one model–task pair: exact counts, and noisy sums that exclude those requests. */
export interface PairSums {
  readonly model: string;
  readonly task: string;
  readonly count: number;
  readonly successes: number;
  readonly noisy: NoisyRatio;
}

export interface FromOthers {
  /** The distribution of the success probability, as predicted from all other pairs. */
  readonly success: Beta;
  /**
   * Correlation between the estimation errors of different models at this task. Shared error does not affect which
   * model is best.
   */
  readonly correlation: number;
  /** The part of the mass of `success` that the rare-failure model added. It does not make a prior `usable`. */
  readonly addedMass?: number;
}

/** Returns the indices of the pairs of each model or of each task, in order of first appearance. */
export function groupPairIndices(pairs: readonly PairSums[], by: 'model' | 'task'): number[][] {
  return [...groupBy(pairs.keys(), (index) => pairs[index][by]).values()];
}

/** Orders pairs by the name of their task, independently of the locale. */
export function compareTasks(a: { readonly task: string }, b: { readonly task: string }): number {
  if (a.task === b.task) return 0;
  return a.task < b.task ? -1 : 1;
}
