// Computes the published signal from the sums (docs/design/protocol.md, "The signal").
import { fail } from './errors.mjs';
import { centred } from './packing.mjs';
import { computeNorm, implausibleGroups } from './plausibility.mjs';
import { rhoToEpsilon } from './privacy.mjs';
import { getChargeTolerance } from './sampling.mjs';
import { isClosed, isMeasureClosed } from './presence.mjs';
import { decodeKnots, isComparisonKey } from './signed-layout.mjs';
import { hasPairs, hasReservedTask } from './signed-pairs.mjs';

const TOLERANCE = 1e-13;
const DELTA_TOLERANCE = 1e-12;

const centredSums = (config, sums) =>
  sums.map((words) => Array.from(words, (word) => centred(word, config.layout.word_bits)));

const addGroups = (values) => values[0].map((_, i) => values.reduce((total, group) => total + group[i], 0));

export function buildResult(config, groups, leftOut, sums, cost) {
  const participants = groups
    .flatMap(({ members }) => members.map((header) => header.router))
    .sort((a, b) => (a < b ? -1 : 1));
  const { privacy, layout } = config;
  const variance = privacy.noise_variance_numerator / privacy.noise_variance_denominator;
  const sigma = Math.sqrt(participants.length * variance);
  const values = centredSums(config, sums);
  const implausible = implausibleGroups(config, groups, values);
  const decoded =
    implausible.length > 0
      ? { signals: {}, details: {}, withheld: layout.keys.map((key) => ({ key, reason: 'implausible' })) }
      : decodeKeys(config, layout.vector ? [] : addGroups(values), sigma);
  const noise = cost && {
    privacy_budget_used: cost.epsilon,
    ...(!layout.vector && { noise_scale: sigma / layout.fields[0].scale }),
  };
  return {
    signal: {
      schema_version: 1,
      aggregation_round: config.round,
      cluster_hash: config.cluster,
      participant_count: participants.length,
      timestamp: new Date(config.deadline_ms).toISOString(),
      ...noise,
      reward_signals: decoded.signals,
    },
    details: decoded.details,
    withheld: decoded.withheld,
    ...(layout.vector &&
      implausible.length === 0 && { vector: describeVector(config, participants.length, values[0]) }),
    participants,
    left_out: leftOut,
    ...(implausible.length > 0 && { implausible }),
    privacy: {
      unit: privacy.unit,
      rho: cost ? cost.rho : null,
      epsilon: cost ? cost.epsilon : null,
      delta: 1 / privacy.delta_inverse,
      ...(cost?.sampling && { sampling: cost.sampling }),
    },
  };
}

function describeVector({ layout: { vector }, privacy }, size, values) {
  const bound = vector.bound_nanos / 1e9;
  const resolution = bound / vector.bound_units;
  const sigma = Math.sqrt((size * privacy.noise_variance_numerator) / privacy.noise_variance_denominator);
  return {
    length: vector.length,
    l2_bound: bound,
    resolution,
    norm: computeNorm(values) * resolution,
    standard_error: sigma * resolution,
  };
}

function decodeKeys(config, totals, sigma) {
  const { keys, fields } = config.layout;
  const decoded = { signals: {}, details: {}, withheld: [] };
  keys.forEach((key, k) => {
    const coordinates = fields.map((spec, f) => ({ ...spec, sum: totals[k * fields.length + f] }));
    if (isComparisonKey(key, fields)) return;
    if (!hasReservedTask(key) && isClosed(coordinates)) decoded.withheld.push({ key, reason: 'few_routers' });
    else decodeKey(decoded, key, coordinates, sigma);
  });
  return decoded;
}

// Returns the estimate of a measure, the reason why it is unusable, or undefined if the layout lacks the measure.
function decodeMeasure(key, name, coordinates, sigma) {
  if (!hasReservedTask(key) && isMeasureClosed(coordinates, name)) return { unusable: 'few_suppliers' };
  const knots = coordinates.filter((field) => field.name === `${name}_knot`);
  if (knots.length > 0) return decodeKnots(knots, sigma) ?? { unusable: sigma > 0 ? 'noise' : 'no_samples' };
  const [field, counted = coordinates[0]] = [name, `${name}_samples`].map((wanted) =>
    coordinates.find((spec) => spec.name === wanted),
  );
  if (!field) return undefined;
  const count = decodeCount(counted, sigma);
  return count.unusable ? count : decodeMean(field, count, sigma);
}

function decodeKey(decoded, key, coordinates, sigma) {
  const sums = new Map(coordinates.map((field) => [field.name, field]));
  const samples = decodeCount(sums.get('samples'), sigma);
  if (samples.unusable) {
    decoded.withheld.push({ key, reason: samples.unusable });
    return;
  }
  const latency = sums.get('latency');
  const timed = decodeMeasure(key, 'latency', coordinates, sigma) ?? { unusable: 'no_samples' };
  if (timed.unusable) decoded.withheld.push({ key, measure: 'avg_latency', reason: timed.unusable });
  const bound = latency ? latency.bound_units / latency.scale : 4096;
  const measures = {
    success_rate: decodeMean(sums.get('successes'), samples, sigma),
    avg_latency: timed.unusable ? { value: bound, unclamped: bound, error: bound } : timed,
    total_samples: { value: Math.round(samples.value), unclamped: samples.value, error: samples.error },
  };
  for (const [measure, field] of [
    ['quality_score', 'quality'],
    ['cost_efficiency', 'cost'],
  ]) {
    const estimate = decodeMeasure(key, field, coordinates, sigma);
    if (estimate?.unusable) decoded.withheld.push({ key, measure, reason: estimate.unusable });
    else if (estimate) measures[measure] = estimate;
  }
  const pick = (property) =>
    Object.fromEntries(Object.entries(measures).map(([name, measure]) => [name, measure[property]]));
  decoded.signals[key] = pick('value');
  const clamped = Object.keys(measures).filter((name) => measures[name].clamped);
  decoded.details[key] = { standard_errors: pick('error'), unclamped: pick('unclamped'), clamped };
  if (timed.unusable) decoded.details[key].latency_withheld = true;
  if ('p50' in timed) Object.assign(decoded.details[key], { latency_p50: timed.p50, latency_p95: timed.p95 });
  const speed = decodeMeasure(key, 'speed', coordinates, sigma);
  if (speed && !speed.unusable) decoded.details[key].speed_p50 = speed.p50;
  if (speed?.unusable === 'few_suppliers') decoded.withheld.push({ key, measure: 'speed_p50', reason: speed.unusable });
  const highest = Object.entries(pick('highest')).filter(([, knot]) => knot !== undefined);
  if (highest.length > 0) decoded.details[key].highest_knots = Object.fromEntries(highest);
}

function decodeCount(field, sigma) {
  const value = field.sum / field.scale;
  const error = sigma / field.scale;
  const unusable = Math.round(value) < 1 ? 'no_samples' : value < 5 * error ? 'noise' : undefined;
  return { value, error, sum: field.sum, unusable };
}

function decodeMean(field, count, sigma) {
  const weight = count.value * field.scale;
  const unclamped = (field.sum + field.centre_units * count.value) / weight;
  const error = (sigma * Math.sqrt(1 + (field.sum / count.sum) * (field.sum / count.sum))) / weight;
  const value = Math.min(Math.max(unclamped, 0), field.bound_units / field.scale);
  return { value, unclamped, error, clamped: value !== unclamped };
}

// With verified inputs, routers truncate their noise, which increases delta (docs/design/verified-inputs.md,
// "Auditing").
function computeTruncatedDelta({ layout }, { epsilon, delta }, groups) {
  const largestGroup = Math.max(...groups.map(({ members }) => members.length));
  const exponent = layout.version === 2 ? -55 : hasPairs(layout) ? -56 : -58;
  return Math.min(1, delta + (1 + Math.exp(epsilon)) * largestGroup * 2 ** exponent);
}

// Accepts the published charge and drawn epsilon of a sampled round if they differ from ours only by rounding error.
function adoptSampledCost(config, { privacy }, published) {
  const units = privacy.rho * 2 ** 40;
  if (
    typeof published?.rho === 'number' &&
    Math.abs(published.rho * 2 ** 40 - units) <= getChargeTolerance(config, units)
  ) {
    privacy.rho = published.rho;
    privacy.epsilon = rhoToEpsilon(published.rho, privacy.delta);
  }
  const given = published?.sampling?.drawn_epsilon;
  const ours = privacy.sampling.drawn_epsilon;
  if (typeof given === 'number' && Math.abs(given - ours) <= TOLERANCE * ours) privacy.sampling.drawn_epsilon = given;
}

// The specification defines epsilon as a minimum but does not prescribe how to compute it. The published value is
// therefore accepted if it differs from ours only by rounding error.
export function compareWithPublished(config, groups, result, bytes) {
  const text = bytes.toString('utf8');
  let published;
  try {
    published = JSON.parse(text);
  } catch {
    fail('malformed', 'signal.json is not valid JSON');
  }
  if (result.privacy.sampling) adoptSampledCost(config, result, published?.privacy);
  const given = published?.privacy?.epsilon;
  const ours = result.privacy.epsilon;
  if (typeof given === 'number' && ours !== null && Math.abs(given - ours) <= TOLERANCE * ours) {
    result.privacy.epsilon = given;
    result.signal.privacy_budget_used = given;
  }
  if (config.verified_inputs && ours !== null) {
    const delta = computeTruncatedDelta(config, result.privacy, groups);
    const givenDelta = published?.privacy?.delta;
    const isClose = typeof givenDelta === 'number' && Math.abs(givenDelta - delta) <= DELTA_TOLERANCE * delta;
    result.privacy.delta = isClose ? givenDelta : delta;
  }
  const expected = `${JSON.stringify(result, null, 2)}\n`;
  if (bytes.equals(Buffer.from(expected))) return;
  const theirs = text.split('\n');
  const line = expected.split('\n').findIndex((entry, i) => entry !== theirs[i]);
  fail(
    'wrong_digest',
    `signal.json, line ${line + 1}: expected "${expected.split('\n')[line] ?? ''}", got "${theirs[line] ?? ''}"`,
  );
}
