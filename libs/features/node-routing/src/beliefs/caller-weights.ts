/**
 * Weighs the callers that reported one quantity of one model–task pair, so that no caller can move the mean far from
 * what the others reported (docs/reference/priors.md, "Callers").
 *
 * A fixed cap on a caller's share would be either too weak, or too strict for a busy, honest caller.
 */
import { type Summary } from '@secagg/priors';
import { addSummaries, NO_VALUES } from '@secagg/priors/internal';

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

function computeWeight(own: Summary, others: Summary, scale: Scale): number {
  if (others.count <= 0) return 0;
  const count = others.count + ASSUMED[scale].count;
  const mean = (others.sum + ASSUMED[scale].sum) / count;
  const ownMean = own.sum / own.count;
  const distance = Math.abs(ownMean - mean);
  const isAmount = scale === 'amount';
  const spread = CALLER_SPREAD[scale] * (isAmount ? mean : 1);
  // An amount is assumed to vary by at least its mean, and a rate as much as a value that is either 0 or 1.
  const variance = isAmount ? Math.max(mean * mean, others.squares / count - mean * mean) : mean * (1 - mean);
  const pooledVariance = isAmount ? variance : Math.max(variance, ownMean * (1 - ownMean));
  const expectedDistance = Math.sqrt(pooledVariance * (1 / count + 1 / own.count) + spread * spread);
  const trust = distance > 0 ? Math.min(1, ((OUTLIER_DEVIATIONS * expectedDistance) / distance) ** 2) : 1;
  const maxShift = trust * Math.sqrt(variance / count + (FREE_SHIFT * spread) ** 2);
  // With n observations, the caller moves the mean by distance * n / (n + count).
  const withinShift = distance > maxShift * (1 + 1e-9) ? (count * maxShift) / (distance - maxShift) : Infinity;
  // One failure always counts. Otherwise rare failures would be underestimated if each came from a different caller.
  const limit = Math.min(MAX_WEIGHT_RATIO * others.count, Math.max(withinShift, scale === 'success' ? 1 : 0));
  if (limit >= own.count) return 1;
  return limit < MIN_COUNT ? 0 : limit / own.count;
}

/** Returns the median of the callers' means. Sending more requests does not give a caller more than one vote. */
function findTypicalValue(callers: readonly Pick<Summary, 'count' | 'sum'>[]): number {
  const votes = callers
    .filter(({ count }) => count > 0)
    .map(({ count, sum }) => ({ mean: sum / count, vote: Math.min(count, FULL_VOTE) }))
    .sort((a, b) => a.mean - b.mean);
  let remaining = votes.reduce((total, { vote }) => total + vote, 0) / 2;
  return votes.find(({ vote }) => (remaining -= vote) <= 0)?.mean ?? 0;
}
