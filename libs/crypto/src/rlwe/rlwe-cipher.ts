/**
 * The `rlwe-2048` and `rlwe-4096` suites. The keystreams mask a lattice key, and that key encrypts the vector
 * (docs/design/rlwe.md).
 */
import { SecaggError } from '@secagg/schema';
import { encryptVector } from '../pad/pad-cipher';
import { pack, WordSum } from '../pad/words';
import { type CiphertextSum, type VectorCipher } from '../suites/vector-cipher';
import { type ElementContext, encryptRlwe, type RlweContext } from './encrypt';
import { KEY_BITS, rlweParameters, rlweShape } from './parameters';
import { checkResidues, RlweSum } from './sum';
import { checkLength } from '../check-length';

/** The number of 16-bit keystream limbs per key word. */
const KEY_LIMBS = 1;

/** Checks the length of a ciphertext and returns its parts. The key has no padding bits, so any bytes are valid. */
type Split = (ciphertext: Uint8Array) => { readonly key: Uint8Array; readonly lattice: Uint8Array };

/**
 * Creates the cipher for a lattice suite.
 * @throws SecaggError `unsupported_suite` if the word size or the number of contributions exceeds the suite's capacity.
 */
export function rlweCipher(
  elements: ElementContext,
  dimension: number,
  bits: number,
  maxContributions: number,
): VectorCipher {
  const parameters = rlweParameters[elements.suite];
  const { degree } = parameters;
  const shape = rlweShape(parameters, dimension, bits, maxContributions);
  const context: RlweContext = { ...elements, bits, shape };
  const keyBytes = (degree * KEY_BITS) / 8;
  const ciphertextBytes = keyBytes + shape.ciphertextBytes;
  const newKeystreamSum = (): WordSum => new WordSum(degree, KEY_BITS, KEY_LIMBS);
  const split: Split = (ciphertext) => {
    checkLength('ciphertext', ciphertext, ciphertextBytes, 'malformed');
    return { key: ciphertext.subarray(0, keyBytes), lattice: ciphertext.subarray(keyBytes) };
  };
  const newSum = (): KeyedSum => new KeyedSum(new WordSum(degree, KEY_BITS), new RlweSum(context), split);
  return {
    keyDimension: degree,
    keyBits: KEY_BITS,
    ciphertextBytes,
    newKeystreamSum,
    encrypt: (pad, values, seeds, random) => {
      const { key, ciphertext } = encryptRlwe(context, values, random);
      try {
        const out = new Uint8Array(ciphertextBytes);
        out.set(encryptVector(pad, KEY_BITS, key, seeds, KEY_LIMBS));
        out.set(ciphertext, keyBytes);
        return out;
      } finally {
        key.fill(0);
      }
    },
    check: (ciphertext) => checkResidues(context, split(ciphertext).lattice),
    newSum,
    open: (sum, keystreams, contributions) => {
      const all = newSum();
      all.addPacked(sum.toPacked());
      all.keys.subtract(keystreams);
      return pack(openedWords(all, contributions, dimension, bits), bits);
    },
  };
}

function openedWords(
  { keys, lattice }: KeyedSum,
  contributions: number,
  dimension: number,
  bits: number,
): Float64Array {
  try {
    const { values } = lattice.open(keys.toSigned(), contributions, dimension);
    const range = 2 ** bits;
    for (let i = 0; i < values.length; i++) if (values[i] < 0) values[i] += range;
    return values;
  } catch (error) {
    if (!(error instanceof SecaggError && error.code === 'recovery_failed')) throw error;
    return new Float64Array(dimension).fill(2 ** (bits - 1));
  }
}

/** A running sum of ciphertexts, each of which is a masked key followed by the lattice ciphertext under that key. */
class KeyedSum implements CiphertextSum {
  constructor(
    readonly keys: WordSum,
    readonly lattice: RlweSum,
    private readonly split: Split,
  ) {}

  addPacked(ciphertext: Uint8Array): void {
    const { key, lattice } = this.split(ciphertext);
    // Add the lattice part first, because only it can be rejected.
    this.lattice.addPacked(lattice);
    this.keys.addPacked(key);
  }

  subtractPacked(ciphertext: Uint8Array): void {
    const { key, lattice } = this.split(ciphertext);
    this.lattice.subtractPacked(lattice);
    this.keys.subtractPacked(key);
  }

  toPacked(): Uint8Array {
    const key = this.keys.toPacked();
    const lattice = this.lattice.toPacked();
    const packed = new Uint8Array(key.length + lattice.length);
    packed.set(key);
    packed.set(lattice, key.length);
    return packed;
  }

  wipe(): void {
    this.keys.wipe();
    this.lattice.wipe();
  }
}
