// Derives the forms of each key and their ranges, and checks an announcement against them
// (docs/design/verified-inputs.md, "The statement for signed pairs"). A term is a field's index and its coefficient.
import { check } from '../errors.mjs';
import { abs, ceilDivide, ceilSqrt, gcd, sum } from '../integers.mjs';
import { getMeasure } from '../measures.mjs';
import { isComparisonKey, KNOTS, rescaleForComparison } from '../signed-layout.mjs';
import { getFieldLimit, hasReservedTask } from '../signed-pairs.mjs';
import { deriveDeviation, max, sumSquares } from './parameters.mjs';

const PRECISION = 256n;
const MAX_PAIRS = 512;
const MAX_KEYS = 768;

// Returns the terms of each inequality that field f adds.
function listInequalities(fields, f) {
  const { name, scale, bound_units: bound, centre_units: centre } = fields[f];
  const find = (wanted) => fields.findIndex((spec) => spec.name === wanted);
  const up = (units, g) => [g, ceilDivide(PRECISION * BigInt(units), BigInt(fields[g].scale))];
  const samples = find('samples');
  const successes = find('successes');
  if (f === samples || name.endsWith('presence') || f !== find(name)) return [];
  if (!KNOTS[name] && !/_(samples|clipped)$/.test(name)) {
    const count = f === successes ? samples : find(`${name}_samples`);
    return [
      [up(bound - centre, count), [f, -PRECISION]],
      [up(centre, count), [f, PRECISION]],
    ];
  }
  const counted = fields.flatMap((spec, i) => (spec.name === name ? [[i, -PRECISION]] : []));
  if (!fields[f].successes_only) return [[up(scale, samples), ...counted]];
  const [, u] = up(scale, successes);
  const uncentred = ceilDivide(u * BigInt(fields[successes].centre_units), BigInt(fields[samples].scale));
  return [[[successes, u], [samples, uncentred], ...counted]];
}

function getRowLimit(layout, key, name) {
  if (name === 'presence') return layout.pair_minimum.requests;
  if (name.endsWith('_presence')) return layout.pair_minimum.measures[getMeasure(name)];
  return getFieldLimit(layout, key, name);
}

function listForms(layout, key) {
  const isComparison = isComparisonKey(key, layout.fields);
  const fields = isComparison ? layout.fields.map(rescaleForComparison) : layout.fields;
  const coordinates = fields.map(({ name, bound_units: bound, centre_units: centre }, f) => {
    const isUnused = isComparison && name !== 'quality' && name !== 'quality_samples';
    const limit = isUnused ? 0n : BigInt(getRowLimit(layout, key, name));
    return { terms: [[f, 1n]], lo: -limit * BigInt(centre), hi: limit * BigInt(bound - centre) };
  });
  const inequalities = fields
    .flatMap(({ name }, f) => (isComparison && name !== 'quality' ? [] : listInequalities(fields, f)))
    .map((unreduced) => {
      const divisor = unreduced.map(([, a]) => a).reduce(gcd);
      const terms = unreduced.map(([f, a]) => [f, a / divisor]);
      return { terms, lo: 0n, hi: sum(terms.map(([f, a]) => max(a * coordinates[f].lo, a * coordinates[f].hi))) };
    });
  return [...coordinates, ...inequalities];
}

// Returns the ranges of each key. The ranges of its coordinates precede those of its inequalities.
export function deriveRanges({ layout, privacy }) {
  const sd = deriveDeviation(privacy);
  return layout.keys.map((key) =>
    listForms(layout, key).map(({ terms, lo, hi }) => {
      const magnitudes = terms.map(([, a]) => abs(a));
      const allowance = ceilSqrt(100n * sd * sd * sumSquares(magnitudes));
      const margin = allowance + sum(magnitudes);
      return { terms, low: lo - margin, high: hi + margin, allowance };
    }),
  );
}

const getReach = ({ low, high }) => max(-low, high + 14n);

export function checkPairProofs({ proofs }, config) {
  const checkPolicy = (condition, detail) => check(condition, 'policy', `announcement: verified inputs ${detail}`);
  checkPolicy('verified_inputs' in config === proofs, `are ${proofs ? 'required' : 'not enabled'} by the policy`);
  if (!proofs) return;
  const { keys, fields, max_requests_per_router: requests, word_bits: wordBits } = config.layout;
  checkPolicy(
    config.privacy.unit === 'request' && config.suite === 'pad',
    'require the unit request and the suite pad',
  );
  checkPolicy(config.verified_inputs.max_scored_per_router === requests, 'cannot limit the scores of signed pairs');
  checkPolicy(
    keys.length <= MAX_KEYS && keys.filter((key) => !hasReservedTask(key)).length <= MAX_PAIRS,
    `allow at most ${MAX_PAIRS} pairs and ${MAX_KEYS} keys`,
  );
  let largest = 0n;
  for (const ranges of deriveRanges(config)) {
    largest = max(largest, ...ranges.slice(0, fields.length).map(getReach));
    for (const range of ranges.slice(fields.length)) {
      const reach = getReach(range) + sum(range.terms.map(([f, a]) => abs(a) * getReach(ranges[f])));
      checkPolicy(reach < 2n ** 47n, 'require constraints that stay below 2^47');
    }
  }
  const minBits = (BigInt(config.max_participants) * largest).toString(2).length + 1;
  const maxBits = Math.min(47, wordBits);
  checkPolicy(minBits <= maxBits, `allow sums of at most ${maxBits} bits, got ${minBits}`);
}
