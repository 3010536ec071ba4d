/**
 * Weighs the callers that reported one quantity of one model–task pair, so that no caller can move the mean far from
 * what the others reported (docs/features/priors.md, "Callers").
 *
 * A fixed cap on a caller's share would be either too weak, or too strict for a busy, honest caller.
 */
import { addSummaries, NO_VALUES, type Summary } from '@secagg/priors/internal/evidence';

/** A rate is in [0, 1]. An amount, such as a latency, has no upper bound. */
export type Scale = 'success' | 'quality' | 'amount';

/** A caller counts as at most this multiple of all other callers together. */
const MAX_WEIGHT_RATIO = 2;
/** A caller that disagrees with the others by more than this many standard deviations loses its influence quickly. */
const OUTLIER_DEVIATIONS = 2.5;
/** The usual difference between honest callers. For an amount, it is relative to the mean. */
const CALLER_SPREAD: Readonly<Record<Scale, number>> = { success: 0.01, quality: 0.05, amount: 0.25 };
/** However precise the others' mean is, a caller may move it by this fraction of `CALLER_SPREAD`. */
const FREE_SHIFT = 0.2;
/** Imaginary observations that stabilise a small reference. They also favour the caller that succeeds in a dispute. */
const ASSUMED: Readonly<Record<Scale, Pick<Summary, 'count' | 'sum'>>> = {
  success: { count: 10, sum: 9.8 },
  quality: { count: 1, sum: 0.75 },
  amount: { count: 0, sum: 0 },
};
/** The number of observations at which a caller has a full vote on the typical value. */
const FULL_VOTE = 10;
/** A caller that would retain less than this many observations retains none. */
const MIN_COUNT = 0.05;

/**
 * Returns each caller's weight, from 0 to 1.
 * @param isBounded false for the callers that always have the weight 1
 */
export function weighCallers(
  callers: ReadonlyMap<string, Summary>,
  scale: Scale,
  isBounded: (caller: string) => boolean,
): Map<string, number> {
  const weights = new Map([...callers.keys()].map((caller) => [caller, 1]));
  const active = [...callers].filter(([, { count }]) => count > 0);
  const typical = findTypicalValue([ASSUMED[scale], ...active.map(([, summary]) => summary)]);
  const getDistance = ({ count, sum }: Summary): number => Math.abs(sum / count - typical);
  // The most unusual caller comes first, so that it does not distort the reference for the others.
  active.sort(([, a], [, b]) => getDistance(b) - getDistance(a));
  // Sum the references in both directions. Subtracting a caller from the total would lose precision to its outliers.
  const later = [NO_VALUES];
  for (let i = active.length - 1; i > 0; i--) later.push(addSummaries(later[later.length - 1], active[i][1]));
  let earlier = NO_VALUES;
  for (const [caller, own] of active) {
    const others = addSummaries(earlier, later.pop() as Summary);
    const weight = isBounded(caller) ? computeWeight(own, others, scale) : 1;
    weights.set(caller, weight);
    earlier = addSummaries(earlier, own, weight);
  }
  return weights;
}

/**
 * Limits the number of a caller's observations that count. With n of them, and N in the reference, the caller moves
 * the mean by `distance × n / (n + N)`. The limit is the n at which that shift reaches `computeMaxShift`.
 */
function computeWeight(own: Summary, others: Summary, scale: Scale): number {
  if (others.count <= 0) return 0;
  const reference = describeReference(others, scale);
  const distance = Math.abs(own.sum / own.count - reference.mean);
  const maxShift = computeMaxShift(own, reference, distance, scale);
  const canExceedShift = distance > maxShift * (1 + 1e-9);
  const countWithinShift = canExceedShift ? (reference.count * maxShift) / (distance - maxShift) : Infinity;
  // One failure always counts. Otherwise rare failures would be underestimated if each came from a different caller.
  const guaranteedCount = scale === 'success' ? 1 : 0;
  const maxCount = Math.min(MAX_WEIGHT_RATIO * others.count, Math.max(countWithinShift, guaranteedCount));
  if (maxCount >= own.count) return 1;
  return maxCount < MIN_COUNT ? 0 : maxCount / own.count;
}

/** The other callers' observations, together with the imaginary observations. */
interface Reference {
  readonly count: number;
  readonly mean: number;
  /** The variance of one observation. */
  readonly variance: number;
  /** The usual difference between honest callers, in the unit of the mean. */
  readonly callerSpread: number;
}

function describeReference(others: Summary, scale: Scale): Reference {
  const count = others.count + ASSUMED[scale].count;
  const mean = (others.sum + ASSUMED[scale].sum) / count;
  // A rate is assumed to vary as much as a value that is either 0 or 1, and an amount by at least its mean.
  if (scale !== 'amount') return { count, mean, variance: mean * (1 - mean), callerSpread: CALLER_SPREAD[scale] };
  const variance = Math.max(mean * mean, others.squares / count - mean * mean);
  return { count, mean, variance, callerSpread: CALLER_SPREAD.amount * mean };
}

/**
 * Returns how far a caller may move the mean: about one standard error of the reference, and less for an outlier.
 *
 *     expected distance = sqrt(variance × (1 / N + 1 / n) + callerSpread²)
 *     trust             = min(1, (OUTLIER_DEVIATIONS × expected distance / distance)²)
 *     maximum shift     = trust × sqrt(variance / N + (FREE_SHIFT × callerSpread)²)
 *
 * For a rate, the expected distance uses the caller's own variance if that is larger.
 */
function computeMaxShift(own: Summary, reference: Reference, distance: number, scale: Scale): number {
  const { count, variance, callerSpread } = reference;
  const ownMean = own.sum / own.count;
  const largerVariance = scale === 'amount' ? variance : Math.max(variance, ownMean * (1 - ownMean));
  const expectedDistance = Math.sqrt(largerVariance * (1 / count + 1 / own.count) + callerSpread * callerSpread);
  const trust = distance > 0 ? Math.min(1, ((OUTLIER_DEVIATIONS * expectedDistance) / distance) ** 2) : 1;
  return trust * Math.sqrt(variance / count + (FREE_SHIFT * callerSpread) ** 2);
}

/** Returns the median of the callers' means. Sending more requests does not give a caller more than one vote. */
function findTypicalValue(callers: readonly Pick<Summary, 'count' | 'sum'>[]): number {
  const votes = callers
    .filter(({ count }) => count > 0)
    .map(({ count, sum }) => ({ mean: sum / count, vote: Math.min(count, FULL_VOTE) }))
    .sort((a, b) => a.mean - b.mean);
  let votesUntilMedian = votes.reduce((total, { vote }) => total + vote, 0) / 2;
  for (const { mean, vote } of votes) {
    votesUntilMedian -= vote;
    if (votesUntilMedian <= 0) return mean;
  }
  return 0;
}
