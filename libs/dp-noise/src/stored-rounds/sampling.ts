/**
 * Accounts for a stored round in which each request was included only if its own secret coin selected it (Poisson sampling).
 * docs/design/annex.md, "Sampled rounds", has the formulas.
 *
 * A sampled Gaussian has no useful zCDP bound, because sampling hardly reduces its Renyi divergence at high orders. The
 * round is therefore charged a rho that is valid in two restricted senses:
 *
 * - Converted to epsilon at the round's delta, it covers one request (Balle, Barthe and Gaboardi, "Privacy
 *   Amplification by Subsampling: Tight Analyses via Couplings and Divergences", 2018).
 * - At every order alpha in (1, 12], the Renyi divergence is at most alpha rho in both directions, so charges add up.
 */
import { DpNoiseError } from '../errors';
import { epsilonToRho, rhoToEpsilon } from '../accountant/conversion';
import { UNITS_PER_RHO, unitsToRho } from '../accountant/round-cost';

export interface Sampling {
  /** The probability that a request is drawn, in (0, 1]. */
  readonly rate: number;
  /** The delta at which the charge states the epsilon of one request. Must be below `rate`. */
  readonly delta: number;
}

/** The highest Renyi order at which the charge of a sampled round is valid. */
const MAX_ORDER = 12;
/** A relative margin that exceeds the rounding errors of this module. */
const ROUNDING = 1e-12;

function assertSampling({ rate, delta }: Sampling): void {
  if (delta > 0 && delta < rate && rate <= 1) return;
  const problem = `invalid sampling: expected 0 < delta < rate <= 1, got delta ${delta} and rate ${rate}`;
  throw new DpNoiseError('invalid', problem, { rate, delta });
}

/** Returns the epsilon of one request, for a round that costs `rho` without sampling. */
export function sampledEpsilon(rho: number, sampling: Sampling): number {
  assertSampling(sampling);
  const { rate, delta } = sampling;
  const drawn = rhoToEpsilon(rho, delta / rate);
  // Above 700, expm1 overflows. The unamplified value is still an upper bound.
  return drawn > 700 ? drawn : Math.log1p(rate * Math.expm1(drawn));
}

/**
 * Bounds the Renyi divergence of a sampled round at an integer order of at least 2. The binomial weights add up to 1, so
 * summing `expm1` terms avoids cancellation. Returns Infinity on overflow.
 */
export function sampledDivergence(rho: number, rate: number, order: number): number {
  let excess = 0;
  let binomial = order;
  for (let k = 2; k <= order; k++) {
    binomial = (binomial * (order - k + 1)) / k;
    const weight = binomial * (1 - rate) ** (order - k) * rate ** k;
    if (weight > 0) excess += weight * Math.expm1(k * (k - 1) * rho);
  }
  return Math.log1p(excess) / (order - 1);
}

/** The divergence grows with the order, so its value at n, divided by n - 1, covers every order in (n - 1, n]. */
function computeWindowRho(rho: number, rate: number): number {
  let highest = 0;
  for (let order = 2; order <= MAX_ORDER; order++)
    highest = Math.max(highest, sampledDivergence(rho, rate, order) / (order - 1));
  return highest;
}

/**
 * Returns the ledger charge of a sampled round that costs `rho` without sampling. The charge never exceeds `rho`.
 * @throws DpNoiseError `invalid` if an argument is out of range
 */
export function amplifiedRho(rho: number, sampling: Sampling): number {
  const epsilon = sampledEpsilon(rho, sampling);
  const requestRho = epsilon === 0 ? 0 : epsilonToRho(epsilon, sampling.delta);
  return Math.min(rho, Math.max(requestRho, computeWindowRho(rho, sampling.rate)) * (1 + ROUNDING));
}

/** Like {@link amplifiedRho}, in units of 2^-40 rho, rounded up. */
export const amplifiedUnits = (units: number, sampling: Sampling): number =>
  Math.ceil(amplifiedRho(unitsToRho(units), sampling) * UNITS_PER_RHO);

/** Returns whether `rhoToEpsilon` is valid for a total that includes sampled rounds, because its best order is low. */
export const coversSampledRounds = (rho: number, delta: number): boolean =>
  rho * (MAX_ORDER - 1) ** 2 + Math.log(MAX_ORDER * delta) >= 0;

/** Converts a total of charges that may include sampled rounds to epsilon, using only the orders that they cover. */
export function sampledWindowEpsilon(rho: number, delta: number): number {
  const unrestricted = rhoToEpsilon(rho, delta);
  if (rho === 0 || coversSampledRounds(rho, delta)) return unrestricted;
  const epsilon = MAX_ORDER * rho + Math.log1p(-1 / MAX_ORDER) - Math.log(MAX_ORDER * delta) / (MAX_ORDER - 1);
  return Math.max(unrestricted, epsilon + ROUNDING);
}
