/**
 * Describes a sum of discrete Gaussian shares. Its zCDP bound is from Kairouz, Liu and Steinke, "The Distributed
 * Discrete Gaussian Mechanism for Federated Learning with Secure Aggregation" (2021). See
 * docs/design/privacy-analysis.md.
 *
 * A sum of N discrete Gaussians of scale s is not a discrete Gaussian of scale sqrt(N) s, but its probabilities are
 * within a factor of exp(+-tau) of that distribution.
 */
import { DpNoiseError } from '../errors';
import { invalid } from '../validation';

export interface SumOfShares {
  /** N, the number of honest contributions in the sum. At least 1. */
  readonly contributors: number;
  /** s, the standard deviation of one share in integer units. At least 1/2. */
  readonly scale: number;
  /** Delta_2, the L2 sensitivity in integer units. Must be positive. */
  readonly sensitivity: number;
  /** d, the length of the vector. At least 1. */
  readonly dimension: number;
}

export interface SumPrivacy {
  /** The largest log ratio, per coordinate, between the sum and a discrete Gaussian of the same variance. */
  readonly tau: number;
  /** The zCDP parameter of the sum. */
  readonly rho: number;
}

/** The smallest standard deviation of a share for which the theorem on sums of discrete Gaussians applies. */
const MIN_SCALE = 0.5;

/** Computes tau = 10 sum over k = 1..N-1 of exp(-2 pi^2 s^2 k/(k+1)). The result is 0 for N = 1. */
export function tauOfSum(contributors: number, scale: number): number {
  const exponent = -2 * Math.PI * Math.PI * scale * scale;
  let tau = 0;
  for (let k = contributors - 1; k >= 1; k--) tau += Math.exp((exponent * k) / (k + 1));
  return 10 * tau;
}

const assertPositive = (name: string, value: number, integer: boolean): void => {
  if (value > 0 && Number.isFinite(value) && (!integer || Number.isSafeInteger(value))) return;
  throw invalid(name, `a positive ${integer ? 'integer' : 'number'}`, value);
};

function assertSum({ contributors, scale, sensitivity, dimension }: SumOfShares): void {
  assertPositive('contributors', contributors, true);
  assertPositive('scale', scale, false);
  assertPositive('sensitivity', sensitivity, false);
  assertPositive('dimension', dimension, true);
  if (scale < MIN_SCALE)
    throw new DpNoiseError(
      'noise_too_narrow',
      `the standard deviation of a noise share is ${scale}, but the privacy proof requires at least ${MIN_SCALE}`,
      { scale, least: MIN_SCALE },
    );
}

/** Computes tau and rho. If tau adds more than 1% to rho (s below about 1), the grid is too coarse for the noise. */
function computeBound({
  contributors,
  scale,
  sensitivity,
  dimension,
}: SumOfShares): SumPrivacy & { negligible: boolean } {
  const tau = tauOfSum(contributors, scale);
  const u = sensitivity / (Math.sqrt(contributors) * scale);
  const gaussian = (u * u) / 2;
  const shifted = u + Math.sqrt(dimension) * tau;
  const rho = Math.min(gaussian + tau * dimension, (shifted * shifted) / 2);
  return { tau, rho, negligible: rho - gaussian <= 0.01 * gaussian };
}

/**
 * Returns tau and rho of a sum, where rho = min(u^2/2 + tau d, (u + sqrt(d) tau)^2/2) and u = Delta_2/(sqrt(N) s).
 * @throws DpNoiseError `invalid` for an argument out of range, `noise_too_narrow` if s is below 1/2, or
 * `tau_not_negligible` if tau adds more than 1% to rho. In the last case the integer grid is too coarse for the noise,
 * so use a larger scale instead of accepting a higher cost.
 */
export function privacyOfSum(sum: SumOfShares): SumPrivacy {
  assertSum(sum);
  const { tau, rho, negligible } = computeBound(sum);
  const problem = 'the noise share is too narrow for its integer grid; use a larger fixed-point scale';
  if (!negligible) throw new DpNoiseError('tau_not_negligible', problem, { tau, ...sum });
  return { tau, rho };
}

/**
 * Returns the largest number of contributors, up to `sum.contributors`, for which tau is negligible. The result is at
 * least 1, because tau is 0 for a single share.
 *
 * Any further shares are independent noise added afterwards, so they cannot raise the cost. Each share increases tau's
 * part of rho and decreases the rest, so bisection finds the number.
 */
export function contributorsToCount(sum: SumOfShares): number {
  assertSum(sum);
  if (computeBound(sum).negligible) return sum.contributors;
  let counts = 1;
  let tooMany = sum.contributors;
  while (tooMany - counts > 1) {
    const middle = Math.floor((counts + tooMany) / 2);
    if (computeBound({ ...sum, contributors: middle }).negligible) counts = middle;
    else tooMany = middle;
  }
  return counts;
}
