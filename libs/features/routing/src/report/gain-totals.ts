/**
 * Accumulates the evidence for routing's gain over the default model (docs/features/spending.md). The totals are plain
 * numbers, so that the totals of several hours can be added. `gain-estimate.ts` computes an estimate from them.
 *
 * A request is scored with the probability s, and its model is then drawn with the probabilities p_i. Otherwise it
 * receives a policy's usual model. Compared with always using the default model, the policy changes the probability of
 * model i by:
 *
 *     shift_i = s p_i + (1 - s) [i is the usual model] - [i is the default model]
 *
 * The gain per request is Σ shift_i × quality_i. The score of model i is observed with the probability s p_i, so its
 * importance weight is shift_i / (s p_i).
 */
import { ASSUMED_QUALITY } from '@secagg/priors/internal/quality';
import { type Draw } from '../decide/exploration';

/** The factors on cost with which the forecast repeats routing. The factor 1 stands for routing without a ceiling. */
export const FORECAST_COST_WEIGHTS: readonly number[] = [1, 3, 10, 30, 100, 1000];

/** A smaller weight is a rounding error. */
const MIN_WEIGHT = 1e-9;

/** The weights with which a score counts. They are fixed before the answer exists. */
export interface Comparison {
  /** The hour of the draw, since the Unix epoch. */
  readonly hour: number;
  /** The quality that the node expected of the drawn model. */
  readonly belief: number;
  /** The importance weights for `served` and `routed`. They are negative if the default model was drawn. */
  readonly servedWeight: number;
  readonly routedWeight: number;
  /** The importance weight for the mean score of the served models. */
  readonly levelWeight: number;
}

/** The score of a compared request. */
export interface ComparedScore {
  readonly comparison: Comparison;
  readonly quality: number;
  /** The earlier score that this score replaces. */
  readonly before?: number | undefined;
}

/** Sums over scores. An error is the score minus the belief, times the score's importance weight. */
const createSide = () => ({ scores: 0, weight: 0, error: 0, squaredError: 0 });
export type Side = ReturnType<typeof createSide>;

/**
 * How a way of choosing models differs from the default model, according to the node's beliefs. `moved` is the number
 * of requests that it gives to other models.
 */
const createPolicy = () => ({ believedGain: 0, moved: 0, extraUsd: 0 });
export type Policy = ReturnType<typeof createPolicy>;

/** A policy with the scores that correct its believed gain: those of the default model and those of the others. */
const createContrast = () => ({ ...createPolicy(), others: createSide(), baseline: createSide() });
export type Contrast = ReturnType<typeof createContrast>;

/** Every draw stands for the `1 / scoredShare` requests from which it was sampled. */
export const createGainTotals = () => ({
  /** The exact number of requests that could have been drawn. */
  covered: 0,
  sampled: 0,
  /** The weighted scores of the served models. */
  level: { weight: 0, score: 0 },
  defaultUsd: 0,
  /** The models that requests received. */
  served: createContrast(),
  /** The models that routing chose. They differ from `served` only in a preview. */
  routed: createContrast(),
  alternatives: FORECAST_COST_WEIGHTS.map(createPolicy),
});
export type GainTotals = ReturnType<typeof createGainTotals>;

/** Adds every number in `from` to the number at the same path in `into`. */
export function addNumbers(into: object, from: object): void {
  const target = into as Record<string, number | object>;
  for (const [name, value] of Object.entries(from) as [string, number | object][])
    if (typeof value === 'number') (target[name] as number) += value;
    else addNumbers(target[name] as object, value);
}

/** Adds the terms that do not depend on the score. */
export function addDraw(totals: GainTotals, draw: Draw, hour: number): Comparison {
  const { options, probabilities, drawn, baseline, scoredShare } = draw;
  const beliefs = options.map(({ expected_quality: quality }) => quality ?? ASSUMED_QUALITY);
  const costs = options.map((option) => option.expected_conversation_cost_usd ?? option.expected_cost_usd);
  const defaultUsd = costs[baseline];
  totals.sampled += 1 / scoredShare;
  totals.defaultUsd += (defaultUsd ?? 0) / scoredShare;

  /** Adds the policy that explores as usual and otherwise uses `usual`. Returns the weight of the drawn model. */
  const addPolicy = (policy: Policy, usual: number): number => {
    const shifts = probabilities.map((probability, i) => {
      const policyProbability = scoredShare * probability + (i === usual ? 1 - scoredShare : 0);
      return policyProbability - (i === baseline ? 1 : 0);
    });
    shifts.forEach((shift, i) => {
      policy.believedGain += (shift * beliefs[i]) / scoredShare;
      if (defaultUsd !== null) policy.extraUsd += (shift * (costs[i] ?? defaultUsd)) / scoredShare;
    });
    policy.moved -= shifts[baseline] / scoredShare;
    return shifts[drawn] / (probabilities[drawn] * scoredShare);
  };
  FORECAST_COST_WEIGHTS.forEach((weight, i) => addPolicy(totals.alternatives[i], draw.findRouted(weight)));
  const served = draw.isPreview ? baseline : draw.routed;
  return {
    hour,
    belief: beliefs[drawn],
    servedWeight: addPolicy(totals.served, served),
    routedWeight: addPolicy(totals.routed, draw.routed),
    levelWeight: 1 + (drawn === served ? (1 - scoredShare) / (probabilities[drawn] * scoredShare) : 0),
  };
}

/** Adds a score, or replaces the earlier score of the same request. */
export function addScore({ level, served, routed }: GainTotals, score: ComparedScore): void {
  const { comparison, quality, before } = score;
  if (before === undefined) level.weight += comparison.levelWeight;
  level.score += comparison.levelWeight * (quality - (before ?? 0));
  addToContrast(served, comparison.servedWeight, score);
  addToContrast(routed, comparison.routedWeight, score);
}

function addToContrast(contrast: Contrast, signedWeight: number, { comparison, quality, before }: ComparedScore): void {
  const weight = Math.abs(signedWeight);
  // If only the default model could be drawn, the score compares nothing.
  if (weight < MIN_WEIGHT) return;
  const side = signedWeight < 0 ? contrast.baseline : contrast.others;
  if (before !== undefined) addError(side, weight, before - comparison.belief, -1);
  addError(side, weight, quality - comparison.belief, 1);
}

/** @param sign -1 removes an error that was added earlier. */
function addError(side: Side, weight: number, error: number, sign: 1 | -1): void {
  const weightedError = weight * error;
  side.scores += sign;
  side.weight += sign * weight;
  side.error += sign * weightedError;
  side.squaredError += sign * weightedError ** 2;
}
