/** Decrypts sums in the round's suite, as any party with the keystreams could. */
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { type Seeds } from '@secagg/crypto/internal/replication/seeds';
import { type AnnouncedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type Bytes, type PartyId } from '@secagg/schema';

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

/** Decrypts one router's vector with the seeds of all pieces. */
export function openWithSeeds(round: AnnouncedRound, router: string, ciphertext: Bytes, seeds: Seeds): Float64Array {
  const { pieces } = round.epoch;
  const ordered = pieces.map((piece) => seeds.get(piece) as Bytes);
  const keystreams = round.cipher().newKeystreamSum();
  keystreams.addKeystreams(round.pad(router as PartyId).streamKeys(pieces, ordered));
  return openSum(round, [ciphertext], keystreamSum(round, [keystreams.toPacked()])).toSigned();
}
