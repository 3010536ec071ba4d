// Determines the closed pairs and measures of a round, and checks that no piece reveals them (docs/design/protocol.md,
// "A minimum of routers per pair", "A minimum per measure", "The sequence of openings" and "Hidden counts").
import { check } from './errors.mjs';
import { ceilDivide, ceilSqrt } from './integers.mjs';
import { getMeasure, isPresenceCount } from './measures.mjs';
import { hasReservedTask } from './signed-pairs.mjs';
import { deriveDeviation } from './verified-inputs/parameters.mjs';

function deriveNoiseMargin(privacy, size) {
  const variance = 16n * BigInt(size) * BigInt(privacy.noise_variance_numerator);
  return ceilSqrt(ceilDivide(variance, BigInt(privacy.noise_variance_denominator)));
}

export function deriveThreshold({ layout, privacy }, size) {
  const { routers: k, requests } = layout.pair_minimum;
  const { scale } = layout.fields.find(({ name }) => name === 'presence');
  const allowance = 10n * deriveDeviation(privacy) + 15n;
  return BigInt((k - 1) * requests * scale) + BigInt(Math.max(1, k - 2)) * allowance + deriveNoiseMargin(privacy, size);
}

const findPresenceCount = (fields, measure) =>
  fields.findIndex((spec) => isPresenceCount(spec) && getMeasure(spec.name) === measure);

export function deriveMeasureThreshold({ layout, privacy }, size, measure) {
  const { scale } = layout.fields[findPresenceCount(layout.fields, measure)];
  return BigInt(layout.pair_minimum.measures[measure]) * BigInt(scale) + deriveNoiseMargin(privacy, size);
}

// Returns the total with zeros in place of the words that are not published. `pieces` holds the words of each piece.
export function applyMinimums(config, size, total, pieces) {
  const { keys, fields, pair_minimum: minimum, word_bits: bits } = config.layout;
  if (!minimum) return total;
  const threshold = deriveThreshold(config, size);
  const presence = fields.findIndex(({ name }) => name === 'presence');
  const isHidden = minimum.hides_counts === true;
  const isZeroInPieces = (i) => pieces.every((words) => words[i] === 0n);
  const sums = isHidden ? total.map((word, i) => (isZeroInPieces(i) ? 0 : word)) : total;
  return total.map((word, i) => {
    const k = Math.floor(i / fields.length);
    const f = i % fields.length;
    const readSum = (g) => BigInt.asIntN(bits, BigInt(sums[k * fields.length + g]));
    if ((f === presence && !isHidden) || hasReservedTask(keys[k])) return word;
    if (readSum(presence) <= threshold) {
      check(isZeroInPieces(i), 'wrong_answer', `a piece reveals the closed pair ${keys[k]}`);
      return 0;
    }
    const measure = getMeasure(fields[f].name);
    const count = findPresenceCount(fields, measure);
    if (count < 0 || readSum(count) > deriveMeasureThreshold(config, size, measure)) return word;
    const isRepeatedCount = f === count && !isHidden;
    check(isRepeatedCount || isZeroInPieces(i), 'wrong_answer', `a piece reveals the closed ${measure} of ${keys[k]}`);
    return 0;
  });
}

export const isClosed = (coordinates) =>
  coordinates.some(({ name }) => name === 'presence') &&
  coordinates.every(({ name, sum }) => name === 'presence' || sum === 0);

export const isMeasureClosed = (coordinates, measure) =>
  findPresenceCount(coordinates, measure) >= 0 &&
  coordinates.every(({ name, sum }) => getMeasure(name) !== measure || sum === 0);
