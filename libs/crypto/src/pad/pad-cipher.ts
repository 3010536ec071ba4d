import { SecaggError, type SubsetMask } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { type VectorCipher } from '../suites/vector-cipher';
import { PackedSum } from './packed-sum';
import { checkPacked, packedLength, WordSum } from './words';
import { wipe } from '../wipe';
import { type RouterPad } from './keystream';

/**
 * Creates the cipher for the `pad` suite, in which the keystreams mask the vector directly.
 *
 * @throws SecaggError `invalid` if the dimension or word size is out of range.
 */
export function padCipher(dimension: number, bits: number): VectorCipher {
  return {
    keyDimension: dimension,
    keyBits: bits,
    ciphertextBytes: packedLength(dimension, bits),
    newKeystreamSum: () => new WordSum(dimension, bits),
    encrypt: (pad, values, seeds) => encryptVector(pad, bits, values, seeds),
    check: (ciphertext) => {
      checkBytes('ciphertext', ciphertext);
      checkPacked(ciphertext, dimension, bits);
    },
    newSum: () => new PackedSum(dimension, bits),
    open: (sum, keystreams) => {
      const words = new WordSum(dimension, bits);
      words.addPacked(sum.toPacked());
      words.subtract(keystreams);
      return words.toPacked();
    },
  };
}

/**
 * Encrypts a vector as y = x + sum of M_S over all pieces S, mod 2^b, where M_S is the keystream of piece S. This is
 * the additively homomorphic stream cipher of Castelluccia, Mykletun and Tsudik (2005, section 4), with one key per
 * piece.
 *
 * @param pad The key derivation for this router and round. A pad, piece and seed always give the same keystream, so
 * draw fresh seeds for every vector.
 * @param bits The word size b, from 1 to 48.
 * @param values The secret vector x: d integers of magnitude below 2^(b-1).
 * @param seeds The secret seed k_S of every piece.
 * @param streamLimbs See {@link WordSum}.
 * @returns The packed ciphertext y, of ceil(d·b/8) bytes.
 * @throws SecaggError `invalid` if a value or seed is invalid, or there are no seeds.
 */
export function encryptVector(
  pad: RouterPad,
  bits: number,
  values: Float64Array,
  seeds: ReadonlyMap<SubsetMask, Uint8Array>,
  streamLimbs?: 1 | 3,
): Uint8Array {
  if (seeds.size === 0) throw new SecaggError('invalid', 'cannot encrypt without at least one seed');
  const sum = new WordSum(values.length, bits, streamLimbs);
  try {
    sum.addIntegers(values);
    const keys = pad.streamKeys([...seeds.keys()], [...seeds.values()]);
    sum.addKeystreams(keys);
    wipe(...keys);
    return sum.toPacked();
  } finally {
    sum.wipe();
  }
}
