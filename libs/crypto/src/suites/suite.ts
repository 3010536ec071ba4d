import { SecaggError } from '@secagg/schema';
import { MAX_WORD_BITS, packedLength } from '../pad/words';
import { padCipher } from '../pad/pad-cipher';
import { type ElementContext, expandElement } from '../rlwe/encrypt';
import { KEY_BITS, MAX_CONTRIBUTIONS, rlweParameters, rlweShape, type RlweSuiteName } from '../rlwe/parameters';
import { rlweCipher } from '../rlwe/rlwe-cipher';
import { type VectorCipher } from './vector-cipher';

/** The properties of a cipher suite that round planning needs. An announcement carries only the suite's name. */
export interface Suite {
  /** The name used on the wire and in every key derivation. */
  readonly name: string;
  readonly description: string;
  /** The largest supported word size b. Words are integers mod 2^b. */
  readonly maxWordBits: number;
  /** The suite's own limit on the number of contributions in a sum, or null if only the layout limits it. */
  readonly maxContributions: number | null;
  /**
   * The number of 16-bit words in the lattice key that the keystreams mask, or null if they mask the vector directly.
   */
  readonly keyWords: number | null;
  readonly security: {
    /**
     * The security level against a classical attacker, for the confidentiality of a vector against any coalition below
     * the threshold.
     */
    readonly classicalBits: number;
    /**
     * The security level against a quantum attacker, or null if there is no such claim. The sealing suite has its own
     * claim.
     */
    readonly quantumBits: number | null;
    /** The references that support these levels. */
    readonly source: string;
  };
}

/** The base suite, which adds one keystream per piece to the vector, word by word. */
export const padSuite: Suite = {
  name: 'pad',
  description:
    'Words mod 2^b masked with one AES-256-CTR keystream per piece; both ciphertexts and keystreams are additive',
  maxWordBits: MAX_WORD_BITS,
  maxContributions: null,
  keyWords: null,
  security: {
    classicalBits: 256,
    quantumBits: 128,
    source:
      'Castelluccia, Mykletun, Tsudik 2005 (additive stream cipher) over AES-256-CTR (NIST SP 800-38A) keyed by ' +
      'HKDF-SHA256 (RFC 5869) ' +
      'from 256-bit seeds; replication as Cramer, Damgård, Ishai 2005. Quantum: key search by Grover halves the ' +
      'exponent',
  },
};

/**
 * Describes a lattice suite, in which the keystreams mask a lattice key. It suits vectors that are much longer than N.
 */
const latticeSuite = (name: RlweSuiteName): Suite => ({
  name,
  description:
    `Words encrypted under a ring-LWE key of ${rlweParameters[name].degree} coefficients, which the keystreams ` +
    'mask; both layers are additive',
  maxWordBits: Math.min(MAX_WORD_BITS, rlweParameters[name].maxPlaintextBits),
  maxContributions: MAX_CONTRIBUTIONS,
  keyWords: rlweParameters[name].degree,
  security: {
    classicalBits: 128,
    quantumBits: null,
    source:
      'Ring-LWE with a Gaussian key of width 4.6 (3.25 given the sums of keys and errors), with log2 q within the ' +
      'limits of Bossuat et al., eprint 2024/463. The key is encrypted with suite `pad`. See docs/design/rlwe.md',
  },
});

const suites: readonly Suite[] = [padSuite, latticeSuite('rlwe-2048'), latticeSuite('rlwe-4096')];

/** The suite, vector shape and round that a cipher is created for. */
export interface VectorShape extends Omit<ElementContext, 'suite'> {
  readonly suite: string;
  readonly dimension: number;
  readonly bits: number;
  readonly maxContributions: number;
}

/**
 * Creates the cipher for a round. The `rlwe` suites use the lattice cipher.
 *
 * **Unreviewed:** the lattice cipher is Secagg's own code, and no cryptographer has reviewed it (docs/design/rlwe.md).
 * @throws SecaggError `unsupported_suite` if the suite is unknown, or the word size or number of contributions exceeds
 * its capacity.
 */
export function vectorCipher({ suite, dimension, bits, maxContributions, ...round }: VectorShape): VectorCipher {
  const { name } = suiteByName(suite);
  return name === padSuite.name
    ? padCipher(dimension, bits)
    : rlweCipher({ ...round, suite: name as RlweSuiteName }, dimension, bits, maxContributions);
}

/** The names of all supported suites, in order of introduction. */
export const suiteNames: readonly string[] = suites.map((suite) => suite.name);

/**
 * Looks up a suite by name.
 * @throws SecaggError `unsupported_suite` if the name is unknown.
 */
export function suiteByName(name: string): Suite {
  const found = suites.find((suite) => suite.name === name);
  if (found === undefined) throw new SecaggError('unsupported_suite', `unknown suite ${JSON.stringify(name)}`);
  return found;
}

/** Returns whether a suite can encrypt and sum vectors of this shape. */
export function suiteHasRoom(suite: string, dimension: number, bits: number, maxContributions: number): boolean {
  const { maxWordBits, maxContributions: most } = suiteByName(suite);
  return dimension >= 1 && bits <= maxWordBits && (most === null || maxContributions <= most);
}

/**
 * Returns the size in bytes of a ciphertext and of a piece's keystream sum.
 *
 * @throws SecaggError `unsupported_suite` if the shape exceeds the suite's capacity.
 */
export function suiteBytes(
  suite: string,
  dimension: number,
  bits: number,
  maxContributions: number,
): { readonly ciphertext: number; readonly piece: number } {
  const { name, keyWords } = suiteByName(suite);
  if (keyWords === null) {
    const words = packedLength(dimension, bits);
    return { ciphertext: words, piece: words };
  }
  const { ciphertextBytes } = rlweShape(rlweParameters[name as RlweSuiteName], dimension, bits, maxContributions);
  const piece = packedLength(keyWords, KEY_BITS);
  return { ciphertext: piece + ciphertextBytes, piece };
}

/**
 * Returns a round's public ring element a_l modulo each prime, exactly as sampled. Used for test vectors.
 *
 * **Unreviewed:** the lattice cipher is Secagg's own code, and no cryptographer has reviewed it (docs/design/rlwe.md).
 */
export const rlweElement = (context: ElementContext, element: number): Uint32Array[] =>
  rlweParameters[context.suite].primes.map((p) => expandElement(context, element, p));
