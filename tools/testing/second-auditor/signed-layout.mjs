// Derives and decodes the layout that a policy signs (docs/design/protocol.md, "Signed layouts").
import { createCheck } from './errors.mjs';
import { ceilDivide, ceilSqrt } from './integers.mjs';
import { appendCounts } from './measures.mjs';
import { checkSignedPairs, hasReservedTask } from './signed-pairs.mjs';

function doubleFrom(first, length) {
  const knots = [0, first];
  while (knots.length < length) knots.push(2 * knots.at(-1));
  return knots;
}

export const KNOTS = {
  latency_knot: doubleFrom(0.0625, 18),
  cost_knot: doubleFrom(1e-6 / 64, 17),
  speed_knot: doubleFrom(1, 14),
};

// Each row has a field, its measure, and its weight with requests, with signals, and in a sampled round.
const WEIGHTS = [
  ['samples', 'success', 1, 1, 0.5],
  ['successes', 'success', 1, 1, 0.375],
  ['latency', 'latency', 0, 1.06, 0.25],
  ['quality', 'quality', 1, 1, 1],
  ['quality_samples', 'quality', 0.75, 0.75, 0.75],
  ['cost', 'cost', 0, 0.53, 0.25],
  ['cost_samples', 'cost', 0, 0.53, 0.25],
  ['latency_samples', 'latency', 0, 1.06, 0],
  ['presence', 'success', 1, 1, 0],
  ['latency_knot', 'latency', 1.5, 0, 0],
  ['cost_knot', 'cost', 0.75, 0, 0],
  ['speed_knot', 'speed', 0.75, 0, 0],
];

// Returns the scale of each count under a quota (docs/design/protocol.md, "Quotas"). `specs` has each name once.
function deriveQuotaScales(specs) {
  const scales = {};
  let [added, exchanged] = [0, 0];
  for (const { name, bound_units: bound, centre_units: centre, successes_only: isOfSuccesses } of specs) {
    if (name === 'presence' || name.endsWith('samples')) continue;
    const count = specs.find((spec) => spec.name === `${name}_samples`);
    if (count) scales[count.name] = Math.floor((16 * count.scale + 5) / 10);
    const own = (bound - centre) ** 2 + (scales[count?.name] ?? 0) ** 2;
    added += own;
    exchanged += KNOTS[name] && !isOfSuccesses ? 2 * own : Math.max(own, bound ** 2);
  }
  const shared = specs.some(({ name }) => name === 'presence') ? 2n : 1n;
  const distance = ceilSqrt(BigInt(exchanged)) + 5n;
  const scale = Number(ceilSqrt(ceilDivide(distance ** 2n - BigInt(added), shared)));
  return { ...scales, samples: scale, presence: scale };
}

export function deriveFields(signed, isSampled) {
  const column = isSampled ? 2 : Number(signed.input === 'signals');
  const cost = signed.max_cost_nano_usd_per_token;
  const bounds = {
    successes: 1,
    quality: 1,
    latency: (signed.max_latency_ms ?? 60_000) / 1000,
    cost: (cost ?? 100_000) / 1e9,
  };
  const specs = [];
  for (const [name, measure, ...weights] of WEIGHTS) {
    const range = Math.round((signed.units_per_request ?? 12_800) * weights[column]);
    if (range === 0 || !signed.measures.includes(measure) || (isSampled && measure === 'cost' && !cost)) continue;
    if (name === 'presence' && !signed.pairs?.minimum) continue;
    const scale = bounds[name] ? Math.max(1, Math.round((2 * range) / bounds[name])) : range;
    const bound = Math.round((bounds[name] ?? 1) * scale);
    const centre = bounds[name] ? Math.floor(bound / 2) : 0;
    const spec = { name, scale, bound_units: bound, centre_units: centre };
    if (signed.pairs && ['latency_knot', 'speed_knot'].includes(name)) spec.successes_only = true;
    if (signed.pairs?.carry && name === 'presence') spec.carries = true;
    specs.push(spec);
  }
  const raised = signed.pairs?.quota ? deriveQuotaScales(specs) : {};
  for (const spec of specs) if (raised[spec.name]) spec.scale = spec.bound_units = raised[spec.name];
  if (signed.pairs?.max_scores) {
    const [sum, count] = ['quality', 'quality_samples'].map((name) => specs.find((spec) => spec.name === name));
    const scale = Number(ceilSqrt(BigInt(sum.bound_units ** 2 - (sum.bound_units - sum.centre_units) ** 2)));
    Object.assign(count, { scale, bound_units: scale, max_scores: signed.pairs.max_scores });
  }
  const counted = appendCounts(signed, specs);
  const squares = counted.reduce((sum, spec) => sum + (spec.bound_units - spec.centre_units) ** 2, 0);
  const fields = counted.flatMap((spec) => Array(KNOTS[spec.name]?.length ?? 1).fill(spec));
  const step = Math.floor(Math.sqrt(squares / 29));
  const scales = isSampled ? {} : { quality: 10 * step, quality_samples: 2 * step };
  return fields.map((spec) => (scales[spec.name] ? { ...spec, comparison_scale: scales[spec.name] } : spec));
}

const formatFields = (fields) =>
  JSON.stringify(fields, [
    'name',
    'scale',
    'bound_units',
    'centre_units',
    'comparison_scale',
    'successes_only',
    'max_scores',
    'as_presence',
    'carries',
  ]);

export function checkSignedLayout({ layout: signed }, config) {
  const checkPolicy = createCheck('policy', 'announcement');
  checkPolicy(config.layout.input === signed?.input, 'layout.input differs from the policy');
  checkPolicy(config.layout.version === signed?.version, 'layout.version differs from the policy');
  checkSignedPairs(signed?.pairs, config);
  if (!signed) return;
  const expected = deriveFields(signed, config.privacy.sampling_ppm !== undefined);
  checkPolicy(formatFields(config.layout.fields) === formatFields(expected), 'layout.fields differ from the policy');
  checkPolicy(config.combination === 'sum', 'a signed layout requires a plain sum');
  checkPolicy('pairs' in signed || !config.verified_inputs, 'a signed layout without pairs cannot have proofs');
}

export const isComparisonKey = (key, fields) => hasReservedTask(key) && fields.some((spec) => spec.comparison_scale);

export function rescaleForComparison(spec) {
  const { name, comparison_scale: scale } = spec;
  return scale ? { name, scale, bound_units: scale, centre_units: name === 'quality' ? scale / 2 : 0 } : spec;
}

function select(counts, error) {
  const chosen = new Set([...counts.keys()].filter((i) => counts[i] > 0 && counts[i] >= 5 * error));
  // A set's iterator also visits the elements that the loop adds.
  for (const i of chosen) for (const j of [i - 1, i + 1]) if (counts[j] > 0 && counts[j] >= 2 * error) chosen.add(j);
  return [...chosen].sort((a, b) => a - b);
}

// `coordinates` contains the field and the sum of each knot. Returns undefined if no knot is selected.
export function decodeKnots(coordinates, sigma) {
  const [{ name, scale }] = coordinates;
  const knots = KNOTS[name];
  const counts = coordinates.map(({ sum }) => sum / scale);
  const noise = sigma / scale;
  const chosen = select(counts, noise);
  if (chosen.length === 0) return undefined;
  const total = (term) => chosen.reduce((sum, i) => sum + term(i), 0);
  const n = total((i) => counts[i]);
  const mean = total((i) => counts[i] * knots[i]) / n;
  const highest = knots[chosen.at(-1)];
  const hidden = 2 * (2 * Math.max(highest, knots[1]) - mean);
  const error = (noise / n) * Math.sqrt(total((i) => (knots[i] - mean) * (knots[i] - mean)) + hidden * hidden);
  const middle = total((i) => (counts[i] / n) * i);
  const spread = total((i) => (counts[i] / n) * ((i - middle) * (i - middle)));
  const findQuantile = (q) => {
    const before = (j) => total((i) => (i < j ? counts[i] / n : 0));
    const j = chosen.find((i) => before(i + 1) >= q);
    const x = j - 0.5 + (q - before(j)) / (counts[j] / n);
    const narrowed = middle + (x - middle) * Math.sqrt(Math.max(0, spread - 1 / 6) / (spread + 1 / 12));
    const y = Math.max(0, Math.min(knots.length - 1, narrowed));
    const l = Math.min(knots.length - 2, Math.floor(y));
    return knots[l] + (y - l) * (knots[l + 1] - knots[l]);
  };
  return { value: mean, unclamped: mean, error, highest, p50: findQuantile(0.5), p95: findQuantile(0.95) };
}
