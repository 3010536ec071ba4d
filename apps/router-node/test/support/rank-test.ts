/**
 * Tests whether two samples of timings are distinguishable. The test uses only ranks, so a uniformly slow machine does
 * not affect it.
 */

/**
 * Returns the fraction of pairs in which the first sample's value is lower, counting ties as half. It is 1/2 for
 * indistinguishable samples, and 0 or 1 for fully separated ones (Mann and Whitney 1947, Annals of Mathematical
 * Statistics 18).
 */
export function shareBelow(ones: readonly number[], others: readonly number[]): number {
  const score = (one: number, other: number): number => (one < other ? 1 : one === other ? 0.5 : 0);
  const sum = ones.reduce((all, one) => all + others.reduce((below, other) => below + score(one, other), 0), 0);
  return sum / (ones.length * others.length);
}

/**
 * Returns true if nearly all pairs are ordered the same way. For two samples of eight from one distribution, this
 * happens by chance in 1 of 67 trials, so repeat the test for more confidence. A single outlier does not change the
 * result.
 */
export const areDistinguishable = (ones: readonly number[], others: readonly number[]): boolean =>
  Math.abs(shareBelow(ones, others) - 0.5) > 0.35;

/**
 * The sample size of the trial that confirms a difference between samples of eight. For one of two metrics, both trials
 * show a difference by chance in fewer than 1 of 100,000 runs.
 */
export const CONFIRMATION_ROUNDS = 18;
