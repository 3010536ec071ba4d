/**
 * Predicts a quantity for combinations of traffic and model that have few measurements of their own.
 *
 * The prediction is the traffic's level times the model's effect. Effects come from comparing models within the same
 * traffic, so a model does not look expensive because a caller with long conversations uses it.
 *
 * 1. The level of a kind of request is the average of the callers' means for that kind.
 * 2. The level of one caller's traffic moves from its kind's level to its own mean as its measurements grow.
 * 3. A model's effect is the average, over the callers, of its measurements divided by their traffic's level.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { FULL_CALLS } from './cost-cells';

/** One caller's requests of one kind. */
export interface Traffic {
  /** The keyed hash of the caller, or undefined if the requests name none. */
  readonly owner: string | undefined;
  /** The size class of the first prompt and the task. A billing class follows on a second line. */
  readonly kind: string;
  /** Identifies the owner and the kind. */
  readonly key: string;
}

/** The mean of a quantity for one traffic and model. */
export interface Measurement {
  readonly traffic: Traffic;
  readonly model: string;
  readonly mean: number;
  readonly count: number;
}

export interface PoolingRule {
  /** The value if nothing has been measured. */
  readonly assumed: number;
  /** With this many measurements, a model's own mean replaces the prediction. */
  readonly fullCount: number;
  /** True if the quantity is a property of the model's price, so that it reveals nothing about other models. */
  readonly isOfModel?: boolean;
}

export interface Pooled {
  readonly byKind: ReadonlyMap<string, number>;
  readonly byTraffic: ReadonlyMap<string, number>;
  readonly effects: ReadonlyMap<string, number>;
}

/** Moves from the prediction to the mean in proportion to the evidence, so that enough evidence leaves no bias. */
export const blend = (predicted: number, mean: number, count: number, fullCount: number): number =>
  predicted + Math.min(1, count / fullCount) * (mean - predicted);

/** A weighted mean, `sum / weight`, and the number of measurements behind it. */
interface WeightedMean {
  sum: number;
  weight: number;
  count: number;
}

/** Each caller's mean for each subject, which is a kind of request or a model. */
type CallerMeans = Map<string, Map<string | undefined, WeightedMean>>;

/** Returns false for a caller whose measurements may determine the predictions for all callers. */
type BoundedTest = (owner: string | undefined) => boolean;

export function pool(measurements: readonly Measurement[], rule: PoolingRule, isBounded: BoundedTest): Pooled {
  const { assumed, fullCount, isOfModel } = rule;
  const meansByKind: CallerMeans = new Map();
  for (const { traffic, mean, count } of isOfModel ? [] : measurements) {
    const weight = Math.min(count, fullCount);
    addToMean(meansByKind, traffic.kind, traffic.owner, { sum: weight * mean, weight, count: weight });
  }
  const byKind = averageOverCallers(meansByKind, assumed, FULL_CALLS, isBounded);

  const byTraffic = new Map<string, number>();
  const ratiosByModel: CallerMeans = new Map();
  for (const { traffic, model, mean, count } of measurements) {
    let level = byKind.get(traffic.kind) ?? assumed;
    let weight = Math.min(count, fullCount);
    const own = meansByKind.get(traffic.kind)?.get(traffic.owner);
    if (own && own.weight > 0) {
      level = blend(level, own.sum / own.weight, own.count, FULL_CALLS);
      byTraffic.set(traffic.key, level);
      // As far as the level comes from this model, comparing the two reveals nothing.
      weight *= 1 - weight / Math.max(own.count, FULL_CALLS);
    }
    addToMean(ratiosByModel, model, traffic.owner, { sum: weight * mean, weight: weight * level, count: weight });
  }
  return { byKind, byTraffic, effects: averageOverCallers(ratiosByModel, 1, fullCount, isBounded) };
}

function addToMean(means: CallerMeans, subject: string, owner: string | undefined, added: WeightedMean): void {
  const byOwner = means.get(subject) ?? new Map<string | undefined, WeightedMean>();
  const total = byOwner.get(owner) ?? { sum: 0, weight: 0, count: 0 };
  total.sum += added.sum;
  total.weight += added.weight;
  total.count += added.count;
  byOwner.set(owner, total);
  means.set(subject, byOwner);
}

/**
 * Averages the callers' means for each subject. No caller counts as more than `fullCount` measurements. A bounded
 * caller's mean is limited to the range of the other callers and the neutral value, so it cannot move the result beyond
 * what another caller has measured.
 * @param neutral The result without measurements.
 */
function averageOverCallers(
  means: CallerMeans,
  neutral: number,
  fullCount: number,
  isBounded: BoundedTest,
): Map<string, number> {
  const averages = new Map<string, number>();
  for (const [subject, byOwner] of means) {
    const callers = [...byOwner].filter(([, { weight }]) => weight > 0);
    if (callers.length === 0) continue;
    // Only the lowest and the highest caller can be outside the range of the others.
    const sorted = [neutral, ...callers.map(([, { sum, weight }]) => sum / weight)].sort((a, b) => a - b);
    const low = Math.min(neutral, sorted[1]);
    const high = Math.max(neutral, sorted[sorted.length - 2]);
    const total = { sum: 0, weight: 0, count: 0 };
    for (const [owner, { sum, weight, count }] of callers) {
      const share = Math.min(1, fullCount / count);
      const limitedSum = isBounded(owner) ? clamp(sum, low * weight, high * weight) : sum;
      total.sum += share * limitedSum;
      total.weight += share * weight;
      total.count += share * count;
    }
    averages.set(subject, blend(neutral, total.sum / total.weight, total.count, fullCount));
  }
  return averages;
}
