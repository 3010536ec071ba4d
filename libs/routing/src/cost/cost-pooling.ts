/**
 * Predicts a quantity for combinations of traffic and model that have few measurements of their own.
 *
 * The prediction is the traffic's level times the model's effect. Effects come from comparing models within the same
 * traffic, so a model does not look expensive because a caller with long conversations uses it.
 */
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
interface Vote {
  sum: number;
  weight: number;
  count: number;
}

/** Votes by subject and caller. */
type Ballot = Map<string, Map<string | undefined, Vote>>;

function addVote(ballot: Ballot, subject: string, owner: string | undefined, added: Vote): Vote {
  const votes = ballot.get(subject) ?? new Map<string | undefined, Vote>();
  const vote = votes.get(owner) ?? { sum: 0, weight: 0, count: 0 };
  vote.sum += added.sum;
  vote.weight += added.weight;
  vote.count += added.count;
  ballot.set(subject, votes.set(owner, vote));
  return vote;
}

/** @param isBounded false for a caller whose measurements may determine the predictions for all callers */
export function pool(
  measurements: readonly Measurement[],
  { assumed, fullCount, isOfModel }: PoolingRule,
  isBounded: (owner: string | undefined) => boolean,
): Pooled {
  const byTraffic = new Map<string, number>();
  const kinds: Ballot = new Map();
  const levels = measurements.map(({ traffic, mean, count: all }) => {
    if (isOfModel) return undefined;
    const count = Math.min(all, fullCount);
    return addVote(kinds, traffic.kind, traffic.owner, { sum: count * mean, weight: count, count });
  });
  const byKind = tally(kinds, assumed, FULL_CALLS, isBounded);
  const models: Ballot = new Map();
  measurements.forEach(({ traffic, model, mean, count: all }, index) => {
    const own = levels[index];
    let level = byKind.get(traffic.kind) ?? assumed;
    let count = Math.min(all, fullCount);
    if (own && own.weight > 0) {
      level = blend(level, own.sum / own.weight, own.count, FULL_CALLS);
      byTraffic.set(traffic.key, level);
      // As far as the level comes from this model, comparing the two reveals nothing.
      count *= 1 - count / Math.max(own.count, FULL_CALLS);
    }
    addVote(models, model, traffic.owner, { sum: count * mean, weight: count * level, count });
  });
  return { byKind, byTraffic, effects: tally(models, 1, fullCount, isBounded) };
}

/**
 * Averages the callers' votes on each subject. A bounded caller counts only within the range of the other callers and
 * the neutral value, so it cannot move the result beyond what another caller has measured.
 */
function tally(
  ballot: Ballot,
  neutral: number,
  fullCount: number,
  isBounded: (owner: string | undefined) => boolean,
): Map<string, number> {
  const results = new Map<string, number>();
  for (const [subject, byOwner] of ballot) {
    const votes = [...byOwner].filter(([, { weight }]) => weight > 0);
    if (votes.length === 0) continue;
    const means = [neutral, ...votes.map(([, { sum, weight }]) => sum / weight)].sort((a, b) => a - b);
    const low = Math.min(neutral, means[1]);
    const high = Math.max(neutral, means[means.length - 2]);
    const total = { sum: 0, weight: 0, count: 0 };
    for (const [owner, { sum, weight, count }] of votes) {
      const share = Math.min(1, fullCount / count);
      total.sum += share * (isBounded(owner) ? Math.min(high * weight, Math.max(low * weight, sum)) : sum);
      total.weight += share * weight;
      total.count += share * count;
    }
    results.set(subject, blend(neutral, total.sum / total.weight, total.count, fullCount));
  }
  return results;
}
