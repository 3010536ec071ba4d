/** Arithmetic in the ring of a parameter set, with one transform for each prime of the modulus. */
import { type Address, Kernel, type KernelKind } from '../kernel';
import { rlweParameters, type RlweParameters, type RlweSuiteName } from './parameters';

/** The precomputed tables and constants for one prime of a parameter set. The tables are in kernel memory. */
interface Modulus {
  readonly p: number;
  /** -1/p mod 2^32. */
  readonly negInverse: number;
  /** The roots of unity in bit-reversed order, followed by their Shoup quotients. */
  readonly roots: Address;
  readonly inverseRoots: Address;
  readonly scale: number;
  readonly scaleShoup: number;
  /** A vector filled with 2^64 mod p. Multiplying by it converts a vector to Montgomery form. */
  readonly toMontgomery: Address;
  /** q/p. */
  readonly cofactor: bigint;
  /** (q/p)^-1 mod p. */
  readonly garner: number;
  readonly garnerShoup: number;
}

/** Splits a 128-bit integer into the two 64-bit arguments that the kernel expects. */
const splitHalves = (x: bigint): [bigint, bigint] => [BigInt.asIntN(64, x), x >> 64n];

export class Ring {
  readonly kernel: Kernel;
  readonly degree: number;
  readonly moduli: readonly Modulus[];
  private readonly constants: Address;

  constructor(
    readonly parameters: RlweParameters,
    kind?: KernelKind,
  ) {
    this.kernel = new Kernel(kind);
    this.degree = parameters.degree;
    this.moduli = parameters.primes.map((prime) => this.modulus(prime));
    this.constants = this.kernel.take(5 * 8);
  }

  /** Applies the forward NTT in place, modulo the i-th prime. */
  forward(i: number, a: Address): void {
    const { roots, p } = this.moduli[i];
    this.kernel.call.forward(a, this.degree, roots, p);
  }

  inverse(i: number, a: Address): void {
    const { inverseRoots, p, scale, scaleShoup } = this.moduli[i];
    this.kernel.call.inverse(a, this.degree, inverseRoots, p, scale, scaleShoup);
  }

  /** Computes out = a * b pointwise, where b is in Montgomery form. */
  multiply(i: number, out: Address, a: Address, b: Address): void {
    const { p, negInverse } = this.moduli[i];
    this.kernel.call.multiply(out, a, b, this.degree, p, negInverse);
  }

  /** Converts values to Montgomery form in place. */
  toMontgomery(i: number, a: Address): void {
    this.multiply(i, a, a, this.moduli[i].toMontgomery);
  }

  /**
   * Transforms a key of small integers into the form that {@link multiply} expects, once per prime. The results are
   * allocated in the kernel's current scope.
   */
  multipliers(key: Address): Address[] {
    return this.moduli.map(({ p }, i) => {
      const values = this.kernel.take(4 * this.degree);
      this.kernel.call.lift(values, key, this.degree, p);
      this.forward(i, values);
      this.toMontgomery(i, values);
      return values;
    });
  }

  /** Computes out[c] = 2^j x modulo the i-th prime. */
  scaleUp(i: number, out: Address, integers: Address, coefficients: number, j: number): void {
    const { p, negInverse } = this.moduli[i];
    const prime = BigInt(p);
    const powers = [32n, 64n, 96n].map((bits) => power(2n, bits, prime));
    this.kernel.longs(this.constants, 5).set([...powers, prime - powers[2], power(2n, 64n + BigInt(j), prime)]);
    this.kernel.call.scaleUp(out, integers, coefficients, p, negInverse, this.constants);
  }

  /** Adds the i-th prime's term of the Chinese remainder reconstruction to `out`. */
  addResidues(i: number, out: Address, residues: Address, coefficients: number): void {
    const { p, cofactor, garner, garnerShoup } = this.moduli[i];
    const { call } = this.kernel;
    call.addResidues(out, residues, coefficients, ...splitHalves(cofactor), p, garner, garnerShoup);
  }

  /** Divides the reconstructed numbers by 2^j with rounding, and returns the largest remainder. */
  decode(integers: Address, coefficients: number, j: number): number {
    return this.kernel.call.decode(integers, coefficients, ...splitHalves(this.parameters.q), j);
  }

  private modulus(p: number): Modulus {
    const { degree, kernel } = this;
    const prime = BigInt(p);
    const psi = minimalRoot(degree, p);
    const scale = inverseModulo(BigInt(degree), prime);
    const table = (root: bigint): Address => {
      const at = kernel.take(8 * degree);
      const words = kernel.words(at, 2 * degree);
      for (let i = 0, rootPower = 1n; i < degree; i++, rootPower = (rootPower * root) % prime) {
        words[reverseBits(i, degree)] = Number(rootPower);
        words[degree + reverseBits(i, degree)] = Number(quotient(rootPower, prime));
      }
      return at;
    };
    const toMontgomery = kernel.take(4 * degree);
    kernel.words(toMontgomery, degree).fill(Number((1n << 64n) % prime));
    const garner = inverseModulo(this.parameters.q / prime, prime);
    return {
      p,
      // The order of an odd number modulo 2^32 divides 2^30.
      negInverse: Number((1n << 32n) - power(prime, (1n << 30n) - 1n, 1n << 32n)),
      roots: table(psi),
      inverseRoots: table(inverseModulo(psi, prime)),
      scale: Number(scale),
      scaleShoup: Number(quotient(scale, prime)),
      toMontgomery,
      cofactor: this.parameters.q / prime,
      garner: Number(garner),
      garnerShoup: Number(quotient(garner, prime)),
    };
  }
}

const rings = new Map<RlweSuiteName, Ring>();

/** Returns the ring for a parameter set, creating it on first use. */
export function getRing(name: RlweSuiteName): Ring {
  const found = rings.get(name) ?? new Ring(rlweParameters[name]);
  rings.set(name, found);
  return found;
}

/**
 * Computes a modular power for the public constants. BigInt arithmetic is acceptable here, because nothing is secret
 * and the constants are computed only once.
 */
export function power(base: bigint, exponent: bigint, modulus: bigint): bigint {
  let result = 1n;
  for (let square = base % modulus, left = exponent; left > 0n; left >>= 1n, square = (square * square) % modulus)
    if (left & 1n) result = (result * square) % modulus;
  return result;
}

/** Returns the inverse of a modulo a prime. */
const inverseModulo = (a: bigint, prime: bigint): bigint => power(((a % prime) + prime) % prime, prime - 2n, prime);

/**
 * Returns the smallest primitive 2n-th root of unity modulo p, which is the root that Microsoft SEAL uses.
 *
 * @param degree The degree n, a power of two with p = 1 mod 2n.
 */
export function minimalRoot(degree: number, p: number): bigint {
  const prime = BigInt(p);
  const order = BigInt(2 * degree);
  let root: bigint;
  for (let candidate = 2n; ; candidate++) {
    root = power(candidate, (prime - 1n) / order, prime);
    if (power(root, order / 2n, prime) === prime - 1n) break;
  }
  // The odd powers of any one primitive root are all the primitive roots.
  const square = (root * root) % prime;
  let least = root;
  for (let i = 0, rootPower = root; i < degree; i++, rootPower = (rootPower * square) % prime)
    if (rootPower < least) least = rootPower;
  return least;
}

export function reverseBits(index: number, degree: number): number {
  let reversed = 0;
  for (let bit = 1, rest = index; bit < degree; bit <<= 1, rest >>= 1) reversed = (reversed << 1) | (rest & 1);
  return reversed;
}

/** Returns the Shoup quotient floor(w 2^32 / p). */
const quotient = (w: bigint, p: bigint): bigint => (w << 32n) / p;
