// Computes the privacy cost of a round (docs/design/protocol.md, "Privacy cost and ledger"). Costs are exact integers
// in units of 2^-40 rho, while tau and epsilon are doubles.
import { ceilDivide } from './integers.mjs';
import { getDimension } from './messages.mjs';
import { createCheck } from './errors.mjs';

const UNITS_PER_RHO = 2 ** 40;
const checkPolicy = createCheck('policy', 'announcement');

// Returns undefined if tau is not negligible, meaning that rho exceeds u^2/2 by more than 1%.
function unitsFor(config, counted) {
  const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = config.privacy;
  const clip = config.privacy.clip_norm;
  const dimension = getDimension(config);
  checkPolicy(4 * numerator >= denominator, 'the standard deviation of the noise per router is below 1/2');
  checkPolicy(numerator <= Math.min(2 ** 52, 2 ** 50 * denominator), 'the variance or its numerator is too large');
  const variance = numerator / denominator;
  const deviation = Math.sqrt(variance);
  let tau = 0;
  for (let k = 1; k < counted; k++) tau += Math.exp((-2 * Math.PI ** 2 * variance * k) / (k + 1));
  tau *= 10;
  const u = clip / (Math.sqrt(counted) * deviation);
  const ideal = u ** 2 / 2;
  const rho = Math.min(ideal + tau * dimension, (u + Math.sqrt(dimension) * tau) ** 2 / 2);
  if (rho > ideal * 1.01) return undefined;
  const surplus = Math.min(tau * dimension, Math.sqrt(dimension) * tau * u + (dimension * tau ** 2) / 2);
  const extra = counted === 1 ? 0n : BigInt(Math.max(1, Math.ceil(surplus * (1 + 1e-12) * UNITS_PER_RHO)));
  const top = BigInt(UNITS_PER_RHO) * BigInt(clip) ** 2n * BigInt(denominator);
  const shared = ceilDivide(top, 2n * BigInt(counted) * BigInt(numerator)) + extra;
  const alone = ceilDivide(top, 2n * BigInt(numerator));
  return shared < alone ? shared : alone;
}

export function worstCaseUnits(config) {
  const units = unitsFor(config, config.min_participants_per_group - config.privacy.assumed_colluders);
  checkPolicy(units !== undefined, 'the noise is too small to approximate its sum by a discrete Gaussian');
  return units;
}

export function actualUnits(config, smallestGroup) {
  for (let counted = smallestGroup - config.privacy.assumed_colluders; counted > 1; counted--) {
    const units = unitsFor(config, counted);
    if (units !== undefined) return units;
  }
  return unitsFor(config, 1);
}

export const unitsToRho = (units) => Number(units) / UNITS_PER_RHO;

// Minimises epsilon over alpha > 1. The function has a single minimum, so a golden-section search over ln(alpha - 1)
// finds it.
export function rhoToEpsilon(rho, delta) {
  const at = (x) => {
    const above = Math.exp(x);
    const alpha = 1 + above;
    return alpha * rho + (-alpha * Math.log1p(1 / above) - x - Math.log(delta)) / above;
  };
  const ratio = (Math.sqrt(5) - 1) / 2;
  let low = -40;
  let high = 60;
  for (let step = 0; step < 200; step++) {
    const left = high - ratio * (high - low);
    const right = low + ratio * (high - low);
    if (at(left) <= at(right)) high = right;
    else low = left;
  }
  return Math.max(0, at((low + high) / 2));
}
