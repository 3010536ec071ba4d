/** Summary statistics for the demo and the studies. */

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export const getMean = (values: readonly number[]): number => sum(values) / values.length;

/** Returns the standard error of the mean, which needs at least two values. */
export function getStandardError(values: readonly number[]): number | undefined {
  if (values.length < 2) return undefined;
  const mean = getMean(values);
  return Math.sqrt(getMean(values.map((value) => (value - mean) ** 2)) / (values.length - 1));
}
