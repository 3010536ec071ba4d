/** Checks a sum whose noise is secret, because real nodes sampled it. */

/** A correct sum exceeds this many standard errors in any of 100,000 elements with probability below 10^-9. */
const MAX_DEVIATION = 8;

function dot(a: Float64Array, b: Float64Array): number {
  let total = 0;
  for (let i = 0; i < a.length; i++) total += a[i] * b[i];
  return total;
}

/**
 * Throws unless `sum` minus the vectors looks like independent noise with the stated standard error. A missing or
 * repeated vector is detected if its norm is well above eight standard errors, even if each element is far smaller.
 */
export function checkNoisySum(sum: Float64Array, vectors: readonly Float64Array[], standardError: number): void {
  const noise = sum.map((value, i) => vectors.reduce((rest, vector) => rest - vector[i], value) / standardError);
  const check = (what: string, deviation: number): void => {
    if (!(Math.abs(deviation) <= MAX_DEVIATION))
      throw new Error(`incorrect sum: ${what} is off by ${deviation.toFixed(1)} standard errors`);
  };
  vectors.forEach((vector, i) =>
    check(`the share of vector ${i}`, dot(noise, vector) / Math.sqrt(dot(vector, vector))),
  );
  check('the variance of the noise', (dot(noise, noise) - noise.length) / Math.sqrt(2 * noise.length));
  noise.forEach((value, i) => check(`element ${i}`, value));
}
