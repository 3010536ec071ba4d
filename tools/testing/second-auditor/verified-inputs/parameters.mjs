// Derives the parameters of a round with verified inputs, and checks its announcement against the policy
// (docs/design/verified-inputs.md, "Parameters", and docs/design/annex.md, "Checks with limits per router").
import { check } from '../errors.mjs';
import { ceilDivide, ceilSqrt } from '../integers.mjs';
import { getDimension } from '../messages.mjs';
import { P } from './field.mjs';

const MAX_DIMENSION = 5000;
const ROUNDED_FIELDS = ['latency', 'quality', 'cost'];

export const max = (...values) => values.reduce((a, b) => (a > b ? a : b));
export const sumSquares = (values) => values.reduce((sum, value) => sum + value * value, 0n);
export const getMagnitude = (spec) => BigInt(Math.max(spec.centre_units, spec.bound_units - spec.centre_units));

export const deriveDeviation = (privacy) =>
  ceilSqrt(ceilDivide(BigInt(privacy.noise_variance_numerator), BigInt(privacy.noise_variance_denominator)));

// Returns tau, which bounds each offset, and nu, which bounds the norm of the offsets.
export function deriveBounds(config) {
  const { layout, privacy } = config;
  const sd = deriveDeviation(privacy);
  const remainders = layout.fields
    .filter(({ name }) => ROUNDED_FIELDS.includes(name))
    .map((spec) => BigInt(spec.bound_units) / 2n);
  const noiseNorm = sd * (ceilSqrt(BigInt(getDimension(config))) + 10n);
  return {
    tau: 10n * sd + max(...remainders),
    nu: noiseNorm + ceilSqrt(BigInt(layout.keys.length) * sumSquares(remainders)),
  };
}

export function computeMinClipNorm({ layout, verified_inputs: limits }) {
  const all = sumSquares(layout.fields.map(getMagnitude));
  const quality = layout.fields.find(({ name }) => name === 'quality');
  if (!quality || limits.max_scored_per_router === layout.max_requests_per_router) return ceilSqrt(all);
  const score = sumSquares(layout.fields.filter(({ name }) => name.startsWith('quality')).map(getMagnitude));
  return ceilSqrt(all + max(2n * score, BigInt(quality.bound_units) ** 2n) - score);
}

export function checkVerifiedInputs(rules, config) {
  const checkPolicy = (condition, detail) => check(condition, 'policy', `announcement: verified inputs ${detail}`);
  const limits = rules.verified_inputs;
  if (limits === undefined) {
    checkPolicy(config.verified_inputs === undefined, 'are not enabled by the policy');
    return;
  }
  checkPolicy(config.verified_inputs !== undefined, 'are required by the policy');
  const { layout, privacy } = config;
  checkPolicy(privacy.unit === 'request' && config.suite === 'pad', 'require the unit request and the suite pad');
  checkPolicy(layout.fields.at(-1).name !== 'latency_samples', 'do not support latency_samples');

  const requests = layout.max_requests_per_router;
  const scored = config.verified_inputs.max_scored_per_router;
  const maxScored = Math.min(limits.max_scored_per_router, requests);
  checkPolicy(
    requests <= limits.max_requests_per_router,
    `allow at most ${limits.max_requests_per_router} requests per router, got ${requests}`,
  );
  checkPolicy(scored <= maxScored, `allow at most ${maxScored} scored requests per router, got ${scored}`);

  const dimension = getDimension(config);
  checkPolicy(dimension <= MAX_DIMENSION, `allow at most ${MAX_DIMENSION} elements, got ${dimension}`);
  const { tau, nu } = deriveBounds(config);
  checkPolicy(
    BigInt(dimension) * (tau + 14n) ** 2n + 16n * nu ** 2n + 16n < P,
    'require a norm equation that stays below the prime',
  );
  const largestValue = BigInt(requests) * max(...layout.fields.map(getMagnitude)) + tau + 14n;
  const minBits = (BigInt(config.max_participants) * largestValue).toString(2).length + 1;
  const maxBits = Math.min(47, layout.word_bits);
  checkPolicy(minBits <= maxBits, `allow sums of at most ${maxBits} bits, got ${minBits}`);
  const minClipNorm = computeMinClipNorm(config);
  checkPolicy(
    BigInt(privacy.clip_norm) >= minClipNorm,
    `require a clip_norm of at least ${minClipNorm}, got ${privacy.clip_norm}`,
  );
}
