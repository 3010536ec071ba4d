// Detects groups whose sums could not have come from honest routers (docs/design/annex.md, "Implausible groups").
import { isComparisonKey, KNOTS, rescaleForComparison } from './signed-layout.mjs';
import { getFieldLimit, hasPairs } from './signed-pairs.mjs';
import { deriveBounds } from './verified-inputs/parameters.mjs';

const COUNT_OF = { successes: 'samples', latency: 'samples' };

// `values[i]` contains the centred sums of `groups[i]`.
export function implausibleGroups(config, groups, values) {
  if (hasPairs(config.layout) && config.verified_inputs) return [];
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
  const maxSum = (key, name, units) => {
    const requests = size * getFieldLimit(layout, key, name) * units;
    return privacy.unit === 'router' ? Math.min(requests, size * privacy.clip_norm) : requests;
  };
  const margin = noise + rounding;
  let requests = 0;
  let squares = 0;
  for (const [k, key] of keys.entries()) {
    const isComparison = isComparisonKey(key, fields);
    const specs = isComparison ? fields.map(rescaleForComparison) : fields;
    const coordinates = specs.map((spec, f) => ({ ...spec, sum: values[k * fields.length + f] }));
    const sums = Object.fromEntries(coordinates.map((field) => [field.name, field]));
    const rows = isComparison ? sums.quality_samples : sums.samples;
    const outside = coordinates.find(
      ({ name, sum, centre_units: centre, bound_units: bound }) =>
        sum < -maxSum(key, name, centre) - margin || sum > maxSum(key, name, bound - centre) + margin,
    );
    if (outside) return { reason: 'out_of_range', key, field: outside.name };
    const wrong =
      coordinates.find((field) => field !== rows && !fits(sums, field, noise, rounding))?.name ??
      Object.keys(KNOTS).find((name) => sums[name] && !fitsHistogram(coordinates, name, noise));
    if (wrong) return { reason: 'inconsistent', key, field: wrong };
    const factor = sums.samples.scale / rows.scale;
    requests += rows.sum * factor;
    squares += factor * factor;
  }
  if (hasPairs(layout)) return undefined;
  const allowed = size * layout.max_requests_per_router * fields.find(({ name }) => name === 'samples').scale;
  return Math.round(requests) > allowed + rounding * keys.length + noise * Math.sqrt(squares)
    ? { reason: 'too_many_requests' }
    : undefined;
}

function fitsHistogram([samples, ...others], name, noise) {
  const knots = others.filter((field) => field.name === name);
  const factor = knots[0].scale / samples.scale;
  const excess = knots.reduce((total, { sum }) => total + sum, 0) - factor * samples.sum;
  return excess <= noise * Math.sqrt(knots.length + factor * factor) + 1;
}

function fits(sums, field, noise, rounding) {
  const { name } = field;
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
