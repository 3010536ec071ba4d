// Parses, verifies and opens the ciphertexts of a round with verified inputs (docs/design/verified-inputs.md,
// "Answering and opening" and "Auditing").
import { getDimension } from '../messages.mjs';
import { decodeWords, P, reduce } from './field.mjs';
import { describeProof, verifyProof } from './proof.mjs';

export function createVerifiedCipher(config, committee) {
  const shape = describeProof(config);
  return {
    open: (bytes, what) => decodeWords(bytes, shape.maskedWords + committee.pieces.length * shape.shareWords, what),
    openPiece: (bytes, what) => decodeWords(bytes, getDimension(config), what),
    verify: (header, words, what) => verifyProof(shape, committee, header, words, what),
    total(ciphertexts, pieces) {
      const outputs = ciphertexts.map((words) => shape.statement.read(words).output);
      return Float64Array.from({ length: getDimension(config) }, (_, i) => {
        const sumColumn = (vectors) => vectors.reduce((sum, vector) => sum + vector[i], 0n);
        const word = reduce(sumColumn(outputs) - sumColumn(pieces));
        return Number(BigInt.asUintN(config.layout.word_bits, word > P / 2n ? word - P : word));
      });
    },
  };
}
