/** Decrypts sums in the round's suite, as any party with the keystreams could. */
import { WordSum } from '@secagg/crypto';
import { type AnnouncedRound } from '@secagg/protocol';
import { type Bytes } from '@secagg/schema';

/** Returns the sum of the given packed keystreams, which is zero by default. */
export function keystreamSum(round: AnnouncedRound, packed: readonly Bytes[] = []): WordSum {
  const sum = round.cipher().newKeystreamSum() as WordSum;
  for (const words of packed) sum.addPacked(words);
  return sum;
}

/** Returns the sum of the vectors in these ciphertexts. */
export function openSum(round: AnnouncedRound, ciphertexts: readonly Bytes[], keystreams: WordSum): WordSum {
  const cipher = round.cipher();
  const ciphertextSum = cipher.newSum();
  for (const ciphertext of ciphertexts) ciphertextSum.addPacked(ciphertext);
  const sum = new WordSum(round.dimension, round.config.layout.word_bits);
  sum.addPacked(cipher.open(ciphertextSum, keystreams, ciphertexts.length));
  return sum;
}
