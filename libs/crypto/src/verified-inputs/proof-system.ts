/**
 * Lets a router prove that its hidden vector is a sum of a bounded number of valid requests, plus bounded noise
 * (docs/design/verified-inputs.md). The rest of the protocol uses the proofs only through {@link InputProofs}.
 *
 * The ciphertext includes one verifier share for each piece, so any party can verify the proof. Each committee member
 * confirms that the shares of the pieces that it holds follow from their seeds.
 *
 * The proof is fully linear (Boneh, Boyle, Corrigan-Gibbs, Gilboa and Ishai, "Zero-Knowledge Proofs on Secret-Shared
 * Data via Fully Linear PCPs", CRYPTO 2019), like those of Prio (Corrigan-Gibbs and Boneh, NSDI 2017) and Prio3
 * (draft-irtf-cfrg-vdaf). This particular construction has had no outside review.
 */
import { type InputProof, type MemberIndex, type RandomBytes, SecaggError, type SubsetMask } from '@secagg/schema';
import { checkBytes, checkByteList } from '@secagg/schema/internal/bytes';
import { type RouterPad } from '../pad/keystream';
import { holds } from '../replication/committee';
import { type Seeds } from '../replication/seeds';
import { type KeystreamSum, type VectorCipher } from '../suites/vector-cipher';
import { domainHash } from '../transcript/hashing';
import { wipe } from '../wipe';
import { type InputTerms } from './bounds';
import { challengeSeed, digestPart, listParts, type ProofContext } from './challenges';
import { createFieldCipher } from './cipher';
import { type Circuit } from './circuit';
import { Field, MODULUS, WORD, WORD_BYTES } from './field';
import { assignPairValues, isWithinAllowances, type PairStatement } from './pair-statement';
import { proveMasked } from './prover';
import { Query } from './query';
import { getShape, type Shape } from './shape';
import { getStatement } from './terms';
import { buildWitness, toDigits } from './witness';

export interface ProofCommittee {
  readonly size: number;
  /** All pieces, in increasing order. */
  readonly pieces: readonly SubsetMask[];
}

/** Identifies a contribution and derives its keystreams. */
export interface ContributionContext extends ProofContext {
  readonly pad: RouterPad;
}

export interface ProvenCiphertext {
  readonly ciphertext: Uint8Array;
  /** The digests that the router signs in its header. */
  readonly proof: InputProof;
}

/**
 * How a malicious router sends an invalid vector. With `invalid-proof`, it follows the prover's steps, so the proof
 * fails. With `false-share`, it alters the verifier share of the first piece so that the proof appears to verify.
 */
export type Forgery = 'invalid-proof' | 'false-share';

const isEqual = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;
const areEqual = (a: readonly Uint8Array[], b: readonly Uint8Array[]): boolean =>
  a.length === b.length && a.every((bytes, i) => isEqual(bytes, b[i]));
const concatenate = (parts: readonly Uint8Array[]): Uint8Array => new Uint8Array(Buffer.concat(parts));

/**
 * The proof system of one round.
 *
 * **Unreviewed:** the proofs are Secagg's own code, and no cryptographer has reviewed them
 * (docs/design/verified-inputs.md).
 */
export class InputProofs {
  readonly cipher: VectorCipher<KeystreamSum>;
  private readonly shape: Shape;
  private readonly ciphertextWords: number;

  /**
   * @param bits The word size of the opened sums.
   * @throws SecaggError `invalid` if inputs cannot be verified under these terms.
   */
  static create(terms: InputTerms, committee: ProofCommittee, bits: number): InputProofs {
    return new InputProofs(getStatement(terms), committee, bits);
  }

  /** Use {@link InputProofs.create}. Tests pass a modified statement or a specific kernel. */
  constructor(
    private readonly statement: PairStatement | Circuit,
    private readonly committee: ProofCommittee,
    bits: number,
    private readonly field = new Field(),
  ) {
    this.shape = getShape(statement);
    this.ciphertextWords = this.shape.length + committee.pieces.length * this.shape.shareLength;
    this.cipher = createFieldCipher(field, this.shape, this.ciphertextWords, bits);
  }

  /** Returns whether a router may use this noise. If not, the router must draw the whole noise vector again. */
  acceptsNoise(noise: Float64Array): boolean {
    return isWithinAllowances(this.getPairStatement(), noise);
  }

  /**
   * Encrypts the sum of a vector and its noise, with a proof of validity.
   * @throws SecaggError `invalid` if the vector is not a sum of requests within the round's limits, or `internal` if
   * the proof fails the router's own verification. The router must not send such a proof, because it would be evidence
   * against the router.
   */
  prove(
    context: ContributionContext,
    { vector, noise }: { readonly vector: Float64Array; readonly noise: Float64Array },
    seeds: Seeds,
    random: RandomBytes,
  ): ProvenCiphertext {
    const proven = this.unsafeProveDigits(context, this.buildWitness(vector, noise), seeds, random);
    if (!this.verify(context, proven)) throw new SecaggError('internal', 'the proof failed its own verification');
    return proven;
  }

  /** Encrypts any vector of integers without noise, as a malicious router would. For tests and demonstrations. */
  unsafeForge(
    context: ContributionContext,
    { vector, forgery }: { readonly vector: Float64Array; readonly forgery: Forgery },
    seeds: Seeds,
    random: RandomBytes,
  ): ProvenCiphertext {
    const { statement, field, shape } = this;
    const digits = toDigits(statement, this.assignValues(vector, new Float64Array(vector.length)));
    const reduced = digits.map((digit) => digit % MODULUS);
    const proven = this.unsafeProveDigits(context, reduced, seeds, random);
    if (forgery === 'invalid-proof') return proven;
    const ciphertext = this.withQuery(context, proven.proof, (query) => {
      const words = field.unpack(proven.ciphertext, this.ciphertextWords);
      const lastElement = words + WORD * (shape.length + shape.shareLength - 3);
      field.call.addFieldWords(lastElement, query.discrepancy(words, this.committee.pieces.length), 3);
      return field.pack(words, this.ciphertextWords);
    });
    return { ciphertext, proof: { ...proven.proof, share_digests: this.digestClaimedShares(ciphertext) } };
  }

  /** Runs the prover on digits without checking them, and wipes them. */
  unsafeProveDigits(
    context: ContributionContext,
    digits: Float64Array,
    seeds: Seeds,
    random: RandomBytes,
  ): ProvenCiphertext {
    const keys = deriveKeys(context, this.committee.pieces, seeds);
    try {
      const { parts, partDigests } = proveMasked(this.field, this.shape, context, digits, keys, random);
      const shares = this.withQuery(context, { part_digests: partDigests }, (query) =>
        keys.map((key) => query.share(key)),
      );
      const ciphertext = concatenate([...parts, ...shares]);
      return { ciphertext, proof: { part_digests: partDigests, share_digests: this.digestClaimedShares(ciphertext) } };
    } finally {
      digits.fill(0);
      wipe(...keys);
    }
  }

  /**
   * Verifies a proof, assuming that the verifier shares in the ciphertext are correct. This needs no secret.
   * @throws SecaggError `malformed` or `not_canonical` if the ciphertext is not a valid encoding.
   */
  verify(context: ProofContext, { ciphertext, proof }: ProvenCiphertext): boolean {
    checkBytes('ciphertext', ciphertext);
    checkByteList('share_digests', proof.share_digests);
    const { field } = this;
    const satisfiesEquation = this.withQuery(context, proof, (query) => {
      const words = field.unpack(ciphertext, this.ciphertextWords);
      return field.pack(query.discrepancy(words, this.committee.pieces.length), 3).every((byte) => byte === 0);
    });
    return satisfiesEquation && this.matchesDigests({ ciphertext, proof });
  }

  /** Returns whether the verifier shares that follow from a member's seeds are the ones that the router signed. */
  confirmsShares(context: ContributionContext, proof: InputProof, member: MemberIndex, seeds: Seeds): boolean {
    const held = this.committee.pieces.filter((piece) => holds(member, piece));
    return isEqual(digestShares(member, this.computeShares(context, proof, held, seeds)), proof.share_digests[member]);
  }

  /** Returns the pieces whose verifier shares in the ciphertext do not follow from the given seeds. */
  findFalseShares(context: ContributionContext, { ciphertext, proof }: ProvenCiphertext, seeds: Seeds): SubsetMask[] {
    checkBytes('ciphertext', ciphertext);
    const pieces = [...seeds.keys()];
    const shares = this.computeShares(context, proof, pieces, seeds);
    return pieces.filter((piece, i) => !isEqual(shares[i], this.readShare(ciphertext, piece)));
  }

  protected assignValues(vector: Float64Array, noise: Float64Array): Float64Array {
    return assignPairValues(this.getPairStatement(), vector, noise);
  }

  protected buildWitness(vector: Float64Array, noise: Float64Array): Float64Array {
    return buildWitness(this.getPairStatement(), vector, noise);
  }

  /** @throws SecaggError `policy` for the statement of a stored round, which has no prover. */
  private getPairStatement(): PairStatement {
    if ('ranges' in this.statement) return this.statement;
    throw new SecaggError('policy', 'proofs require signed pairs; the operator must run secagg fleet upgrade');
  }

  private matchesDigests({ ciphertext, proof }: ProvenCiphertext): boolean {
    const parts = listParts(this.shape).map(([start, end], part) =>
      digestPart(part, ciphertext.subarray(WORD_BYTES * start, WORD_BYTES * end)),
    );
    // Compare each digest separately. A part's digest that moved to the other list would not affect the challenges.
    return areEqual(parts, proof.part_digests) && areEqual(this.digestClaimedShares(ciphertext), proof.share_digests);
  }

  private computeShares(
    context: ContributionContext,
    proof: InputProof,
    pieces: readonly SubsetMask[],
    seeds: Seeds,
  ): Uint8Array[] {
    const keys = deriveKeys(context, pieces, seeds);
    try {
      return this.withQuery(context, proof, (query) => keys.map((key) => query.share(key)));
    } finally {
      wipe(...keys);
    }
  }

  private readShare(ciphertext: Uint8Array, piece: SubsetMask): Uint8Array {
    const { length, shareLength } = this.shape;
    const start = WORD_BYTES * (length + shareLength * this.committee.pieces.indexOf(piece));
    return ciphertext.subarray(start, start + WORD_BYTES * shareLength);
  }

  private digestClaimedShares(ciphertext: Uint8Array): Uint8Array[] {
    return Array.from({ length: this.committee.size }, (_, member) => {
      const held = this.committee.pieces.filter((piece) => holds(member as MemberIndex, piece));
      return digestShares(
        member,
        held.map((piece) => this.readShare(ciphertext, piece)),
      );
    });
  }

  private withQuery<T>(context: ProofContext, proof: Pick<InputProof, 'part_digests'>, use: (query: Query) => T): T {
    return this.field.scoped(() => use(new Query(this.field, this.shape, context, proof.part_digests)));
  }
}

const deriveKeys = ({ pad }: ContributionContext, pieces: readonly SubsetMask[], seeds: Seeds): Uint8Array[] =>
  pad.streamKeys(
    pieces,
    pieces.map((piece) => seeds.get(piece) ?? new Uint8Array(0)),
  );

const digestShares = (member: number, shares: readonly Uint8Array[]): Uint8Array =>
  domainHash('proof/shares', member, concatenate(shares));

/**
 * Hashes everything that determines a contribution's query and the expected shares. Boxes are bound to this hash, so a
 * member can never be made to evaluate a second query on the same seeds, even by a thief of the router's signing key.
 */
export const proofBinding = (context: ProofContext, proof: InputProof): Uint8Array => {
  checkByteList('share_digests', proof.share_digests);
  return domainHash('proof/binding', challengeSeed(context, proof.part_digests), ...proof.share_digests);
};
