/**
 * The interface that all suites share for encrypting, adding and decrypting the vectors of a round
 * (docs/design/protocol.md, "Suites").
 */
import { type RandomBytes, type SubsetMask } from '@secagg/schema';
import { type RouterPad } from '../pad/keystream';
import { type WordSum } from '../pad/words';

/** A running sum of ciphertexts. */
export interface CiphertextSum {
  /**
   * Adds a ciphertext, or a packed sum of ciphertexts. If the input is rejected, the sum is unchanged.
   *
   * @throws SecaggError `malformed` or `not_canonical`, as for {@link VectorCipher.check}.
   */
  addPacked(ciphertext: Uint8Array): void;
  /** Subtracts a ciphertext that was added earlier. */
  subtractPacked(ciphertext: Uint8Array): void;
  /** Returns the sum in the ciphertext encoding. */
  toPacked(): Uint8Array;
  wipe(): void;
}

/** A running sum of keystreams, or of packed sums of keystreams. */
export type KeystreamSum = Pick<WordSum, 'addKeystreams' | 'addPacked' | 'toPacked' | 'wipe'>;

/** A cipher for vectors of one shape in one suite. */
export interface VectorCipher<Keystreams extends KeystreamSum = WordSum> {
  /**
   * The number of words, each of `keyBits` bits, that the keystreams mask. They are the lattice key, or the vector
   * itself in suite `pad`.
   */
  readonly keyDimension: number;
  readonly keyBits: number;
  readonly ciphertextBytes: number;
  /** Creates an empty sum of keystreams. */
  newKeystreamSum(): Keystreams;

  /**
   * Encrypts a vector under the keystreams of all pieces. A lattice suite also generates a fresh key for the vector.
   *
   * @param values The d secret integers, of magnitude below 2^(b-1).
   * @param seeds The secret seed k_S of every piece.
   * @throws SecaggError `invalid` if a value or seed is invalid, or there are no seeds.
   */
  encrypt(
    pad: RouterPad,
    values: Float64Array,
    seeds: ReadonlyMap<SubsetMask, Uint8Array>,
    random: RandomBytes,
  ): Uint8Array;

  /**
   * Validates the encoding of a ciphertext.
   * @throws SecaggError `malformed` if the length is wrong, or `not_canonical` for bytes that no encryption can
   * produce.
   */
  check(ciphertext: Uint8Array): void;

  newSum(): CiphertextSum;

  /**
   * Decrypts a sum of ciphertexts and returns d packed b-bit words. If the ciphertexts do not decode under the keys
   * sent with them, every word is 2^(b-1), which no honest sum can equal. The router responsible cannot be identified.
   *
   * @param sum The sum of the ciphertexts. Do not use it afterwards.
   * @param keystreams The sum of all pieces. Do not use it afterwards.
   * @param contributions The number of ciphertexts in the sum.
   */
  open(sum: CiphertextSum, keystreams: Keystreams, contributions: number): Uint8Array;
}
