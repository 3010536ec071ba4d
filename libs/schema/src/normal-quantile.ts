/**
 * The density and the critical values of the standard normal distribution. The pages bundle this module, so it must not
 * depend on zod.
 */

export const normalDensity = (x: number): number => Math.exp(-0.5 * x * x) / Math.sqrt(2 * Math.PI);

const horner = (coefficients: readonly number[], x: number): number => coefficients.reduce((sum, c) => sum * x + c, 0);

const central = {
  top: [
    -39.69683028665376, 220.9460984245205, -275.9285104469687, 138.357751867269, -30.66479806614716, 2.506628277459239,
  ],
  bottom: [-54.47609879822406, 161.5858368580409, -155.6989798598866, 66.80131188771972, -13.28068155288572, 1],
};
const tail = {
  top: [
    -0.007784894002430293, -0.3223964580411365, -2.400758277161838, -2.549732539343734, 4.374664141464968,
    2.938163982698783,
  ],
  bottom: [0.007784695709041462, 0.3224671290700398, 2.445134137142996, 3.754408661907416, 1],
};

/**
 * Returns the standard normal quantile for p in [0, 1], with a relative error below 1.2e-9 (Acklam's rational
 * approximation, 2003).
 */
export function normalQuantile(p: number): number {
  if (p <= 0) return -Infinity;
  if (p >= 1) return Infinity;
  if (p > 0.5) return -normalQuantile(1 - p);
  if (p < 0.02425) {
    const q = Math.sqrt(-2 * Math.log(p));
    return horner(tail.top, q) / horner(tail.bottom, q);
  }
  const q = p - 0.5;
  return (q * horner(central.top, q * q)) / horner(central.bottom, q * q);
}

/**
 * Returns the number of standard errors at which `tests` two-sided tests together have a false positive with a
 * probability of at most `rate`. This is Bonferroni's inequality, so the tests may depend on each other (O. J. Dunn,
 * "Multiple Comparisons Among Means", JASA 56, 1961).
 */
export const computeBonferroniLimit = (rate: number, tests: number): number => normalQuantile(1 - rate / (2 * tests));
