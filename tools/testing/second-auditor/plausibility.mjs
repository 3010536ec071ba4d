// Detects groups whose sums could not have come from honest routers (docs/design/protocol.md, "The signal").
import { deriveBounds } from './verified-inputs/parameters.mjs';

const COUNT_OF = { successes: 'samples', latency: 'samples' };

// `values[i]` contains the centred sums of `groups[i]`.
export function implausibleGroups(config, groups, values) {
  return groups.flatMap(({ group, members }, i) => {
    const wrong = findViolation(config, members.length, values[i]);
    return wrong ? [{ group, routers: members.map((header) => header.router), ...wrong }] : [];
  });
}

export const computeNorm = (values) => Math.sqrt(values.reduce((sum, value) => sum + value * value, 0));

function findViolation(config, size, values) {
  const { suite, layout, privacy } = config;
  if (suite !== 'pad' && values.every((value) => value === -(2 ** (layout.word_bits - 1))))
    return { reason: 'spoiled' };
  const { keys, fields } = layout;
  const deviation = Math.sqrt((size * privacy.noise_variance_numerator) / privacy.noise_variance_denominator);
  const noise = config.verified_inputs ? size * Number(deriveBounds(config).nu) : 12 * deviation;
  if (layout.vector) {
    const variance = (size * privacy.noise_variance_numerator) / privacy.noise_variance_denominator;
    const longest =
      size * (layout.vector.max_examples ?? 1) * privacy.clip_norm + Math.sqrt(variance * layout.vector.length) + noise;
    return computeNorm(values) > longest * (1 + 1e-9) ? { reason: 'out_of_range' } : undefined;
  }
  const rounding = privacy.unit === 'router' ? 2 * size : 0;
  const maxSum = (units) => {
    const requests = size * layout.max_requests_per_router * units;
    return privacy.unit === 'router' ? Math.min(requests, size * privacy.clip_norm) : requests;
  };
  const margin = noise + rounding;
  let requests = 0;
  for (const [k, key] of keys.entries()) {
    const sums = Object.fromEntries(
      fields.map((spec, f) => [spec.name, { ...spec, sum: values[k * fields.length + f] }]),
    );
    const outside = fields.find(({ name, centre_units: centre, bound_units: bound }) => {
      const { sum } = sums[name];
      return sum < -maxSum(centre) - margin || sum > maxSum(bound - centre) + margin;
    });
    if (outside) return { reason: 'out_of_range', key, field: outside.name };
    const wrong = fields.find(({ name }) => !fits(sums, name, noise, rounding));
    if (wrong) return { reason: 'inconsistent', key, field: wrong.name };
    requests += sums.samples.sum;
  }
  const allowed = size * layout.max_requests_per_router * fields.find(({ name }) => name === 'samples').scale;
  return requests > allowed + rounding * keys.length + noise * Math.sqrt(keys.length)
    ? { reason: 'too_many_requests' }
    : undefined;
}

function fits(sums, name, noise, rounding) {
  const field = sums[name];
  const below = (difference, factor) =>
    difference <= noise * Math.sqrt(1 + factor * factor) + rounding * (1 + factor) + 1;
  const count = sums[`${name}_samples`] ?? sums[COUNT_OF[name]];
  if (count) {
    const high = (field.bound_units - field.centre_units) / count.scale;
    const low = field.centre_units / count.scale;
    return below(field.sum - high * count.sum, high) && below(-field.sum - low * count.sum, low);
  }
  if (name === 'samples') return true;
  const factor = field.scale / sums.samples.scale;
  return below(field.sum - factor * sums.samples.sum, factor);
}
