// Adds and decrypts the ciphertexts of a round, for each suite (docs/design/protocol.md, "Suites").
import { getDimension } from './messages.mjs';
import { addInto, subtractFrom, unpack } from './packing.mjs';
import { latticeCipher } from './rlwe.mjs';
import { createVerifiedCipher } from './verified-inputs/cipher.mjs';

// Returns the cipher for the round's suite:
// - `open` parses and validates a ciphertext, and `openPiece` does the same for a piece sum.
// - `verify` checks the proof of a parsed ciphertext. It exists only in rounds with verified inputs.
// - `total` adds the ciphertexts, subtracts the pieces and returns the resulting words.
export function createCipher({ config, epoch }) {
  if (config.verified_inputs) return createVerifiedCipher(config, epoch.committee);
  const dimension = getDimension(config);
  const cipher =
    config.suite === 'pad' ? padCipher(dimension, config.layout.word_bits) : latticeCipher(config, dimension);
  return { ...cipher, openPiece: (bytes, what) => unpack(bytes, cipher.key.dimension, cipher.key.bits, what) };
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
