// Checks and charges a sampled round (docs/design/annex.md, "Sampled rounds").
import { check } from './errors.mjs';
import { rhoToEpsilon, unitsToRho } from './privacy.mjs';

export const getRate = ({ privacy }) => (privacy.sampling_ppm === undefined ? undefined : privacy.sampling_ppm / 1e6);

export function checkSampledRound(rules, config) {
  if (getRate(config) === undefined) return;
  const { privacy } = config;
  const demand = (condition, detail) => check(condition, 'policy', `announcement: a sampled round ${detail}`);
  demand(privacy.unit === 'request', 'requires the unit request');
  demand(privacy.noise_variance_numerator > 0, 'requires noise');
  demand(!config.verified_inputs && !rules.verified_inputs, 'cannot verify inputs');
  demand(privacy.delta_inverse >= 1e6, 'requires a delta_inverse of at least 10^6');
  demand(
    rules.budget_protects === 'event' ||
      121 * unitsToRho(rules.budget_rho_units) >= Math.log(privacy.delta_inverse / 12),
    'requires a larger budget',
  );
}

const factorial = (n) => (n < 2 ? 1 : n * factorial(n - 1));

function computeDivergence(order, rate, rho) {
  let sum = 0;
  for (let k = 2; k <= order; k++) {
    const probability =
      (factorial(order) / factorial(k) / factorial(order - k)) * rate ** k * (1 - rate) ** (order - k);
    if (probability > 0) sum += probability * Math.expm1(k * (k - 1) * rho);
  }
  return Math.log1p(sum) / (order - 1);
}

// Returns the charge in units, as a number, for a round that costs `units` without sampling.
export function computeCharge(config, units) {
  const rate = getRate(config);
  if (rate === undefined) return Number(units);
  const rho = unitsToRho(units);
  const delta = 1 / config.privacy.delta_inverse;
  const epsilon = Math.log1p(rate * Math.expm1(rhoToEpsilon(rho, delta / rate)));
  // The search ends at rho, which also caps the charge.
  let low = 0;
  let high = rho;
  for (let step = 0; step < 80; step++) {
    const middle = (low + high) / 2;
    if (rhoToEpsilon(middle, delta) < epsilon) low = middle;
    else high = middle;
  }
  for (let order = 2; order <= 12; order++) high = Math.max(high, computeDivergence(order, rate, rho) / (order - 1));
  return Math.min(Number(units), Math.ceil(high * 2 ** 40));
}

// Implementations may compute charges that differ by this many units.
export const getChargeTolerance = (config, units) => (getRate(config) === undefined ? 0 : 1 + 1e-9 * units);
