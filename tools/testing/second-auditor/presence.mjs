// Determines the closed pairs of a round, and checks that no piece reveals them (docs/design/protocol.md,
// "A minimum of routers per pair").
import { check } from './errors.mjs';
import { ceilDivide, ceilSqrt } from './integers.mjs';
import { hasReservedTask } from './signed-pairs.mjs';
import { deriveDeviation } from './verified-inputs/parameters.mjs';

export function deriveThreshold({ layout, privacy }, size) {
  const { routers: k, requests } = layout.pair_minimum;
  const { scale } = layout.fields.find(({ name }) => name === 'presence');
  const allowance = 10n * deriveDeviation(privacy) + 15n;
  const variance = 16n * BigInt(size) * BigInt(privacy.noise_variance_numerator);
  const noise = ceilSqrt(ceilDivide(variance, BigInt(privacy.noise_variance_denominator)));
  return BigInt((k - 1) * requests * scale) + BigInt(Math.max(1, k - 2)) * allowance + noise;
}

// Returns the total with zeros in place of the words that remain masked. `pieces` holds the words of each piece.
export function closePairs(config, size, total, pieces) {
  const { keys, fields, pair_minimum: minimum, word_bits: bits } = config.layout;
  if (!minimum) return total;
  const threshold = deriveThreshold(config, size);
  const presence = fields.findIndex(({ name }) => name === 'presence');
  return total.map((word, i) => {
    const k = Math.floor(i / fields.length);
    const f = i % fields.length;
    const sum = BigInt.asIntN(bits, BigInt(total[k * fields.length + presence]));
    if (f === presence || hasReservedTask(keys[k]) || sum > threshold) return word;
    const isErased = pieces.every((words) => words[i] === 0n);
    check(isErased, 'wrong_answer', `a piece reveals the closed pair ${keys[k]}`);
    return 0;
  });
}

export const isClosed = (coordinates) =>
  coordinates.some(({ name }) => name === 'presence') &&
  coordinates.every(({ name, sum }) => name === 'presence' || sum === 0);
