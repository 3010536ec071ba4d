/**
 * Derives the verifier's challenges from hashes, by the Fiat–Shamir transform (docs/design/verified-inputs.md). A
 * prover can retry each part separately, so every round of challenges must be sound on its own (Canetti et al.,
 * "Fiat-Shamir: From Practice to Theory", STOC 2019; Attema, Fehr and Klooß,
 * "Fiat-Shamir Transformation of Multi-Round Interactive Proofs", TCC 2022). That is why challenges come from the
 * extension field and cover all earlier parts.
 */
import { checkBytes, checkByteList } from '@secagg/schema/internal/bytes';
import { type Address } from '../kernel';
import { domainHash } from '../transcript/hashing';
import { ELEMENT, type Field, MODULUS, WORD_BYTES } from './field';
import { type Shape } from './shape';

/** The public values that bind a proof to one contribution. The commitments fix the keystreams. */
export interface ProofContext {
  readonly configHash: Uint8Array;
  readonly router: string;
  readonly commitmentsDigest: Uint8Array;
}

/** Returns the range of words in each of the three parts that the prover commits to in order. */
export const listParts = ({ at, length }: Shape): [start: number, end: number][] => [
  [0, at.quotient],
  [at.quotient, at.gadget],
  [at.gadget, length],
];

export const digestPart = (part: number, packed: Uint8Array): Uint8Array => domainHash('proof/part', part, packed);

/** Returns the seed of the challenges that follow the given parts. */
export const challengeSeed = (context: ProofContext, partDigests: readonly Uint8Array[]): Uint8Array => {
  checkBytes('configHash', context.configHash);
  checkBytes('commitmentsDigest', context.commitmentsDigest);
  checkByteList('part_digests', partDigests);
  return domainHash('proof/seed', context.configHash, context.router, context.commitmentsDigest, ...partDigests);
};

/**
 * Draws the two challenges that follow the given parts. No word of a challenge is zero, so a challenge is never in the
 * base field, and in particular is never a point at which a polynomial holds a secret.
 */
export function drawChallenges(
  field: Field,
  context: ProofContext,
  partDigests: readonly Uint8Array[],
): [Address, Address] {
  const seed = challengeSeed(context, partDigests);
  const words: number[] = [];
  for (let counter = 0; words.length < 6; counter++) {
    const word = Buffer.from(domainHash('proof/challenge', seed, counter)).readUIntLE(0, WORD_BYTES);
    if (word > 0 && word < MODULUS) words.push(word);
  }
  const first = field.fromIntegers(words);
  return [first, first + ELEMENT];
}

/** Returns the weight sigma^(2(K - 1 - k)) of each row k of a block of K rows, followed by a zero for the blind. */
export function weighRows(field: Field, { points, blockRows }: Shape, sigma: Address): Address {
  const powers = field.powers(field.multiply(sigma, sigma), blockRows);
  const weights = field.elements(points);
  for (let row = 0; row < blockRows; row++)
    field.call.addFieldWords(weights + ELEMENT * row, powers + ELEMENT * (blockRows - 1 - row), 3);
  return weights;
}
