// Adds and decrypts the ciphertexts of a round, for each suite (docs/protocol.md, "Suites").
import { getDimension } from './messages.mjs';
import { addInto, subtractFrom, unpack } from './packing.mjs';
import { latticeCipher } from './rlwe.mjs';

// Returns the cipher for the round's suite:
// - `key` is the dimension and word size of the piece sums.
// - `open` parses and validates a ciphertext.
// - `total` adds the ciphertexts, subtracts the pieces and returns the resulting words.
export function createCipher(config) {
  const dimension = getDimension(config);
  return config.suite === 'pad' ? padCipher(dimension, config.layout.word_bits) : latticeCipher(config, dimension);
}

const padCipher = (dimension, bits) => ({
  key: { dimension, bits },
  open: (bytes, what) => unpack(bytes, dimension, bits, what),
  total: (ciphertexts, pieces) => {
    const words = new Float64Array(dimension);
    for (const ciphertext of ciphertexts) addInto(words, ciphertext, bits);
    for (const piece of pieces) subtractFrom(words, piece, bits);
    return words;
  },
});
