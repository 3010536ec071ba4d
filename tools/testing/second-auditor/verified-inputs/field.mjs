// Implements the prime field and its cubic extension (docs/design/verified-inputs.md, "Fields"). A word is a BigInt
// below P, and an element is an array of three words.
import { check, checkLength } from '../errors.mjs';
import { power } from '../integers.mjs';

export const P = 2n ** 48n - 2n ** 20n + 1n;
export const WORD_BYTES = 6;

export const reduce = (x) => ((x % P) + P) % P;

export function decodeWords(bytes, count, what) {
  checkLength(bytes, count * WORD_BYTES, what);
  const words = Array.from({ length: count }, (_, i) => BigInt(bytes.readUIntLE(i * WORD_BYTES, WORD_BYTES)));
  check(
    words.every((word) => word < P),
    'not_canonical',
    `${what}: every word must be below the prime`,
  );
  return words;
}

export const embed = (word) => [reduce(word), 0n, 0n];
export const toElements = (words) => Array.from({ length: words.length / 3 }, (_, i) => words.slice(3 * i, 3 * i + 3));

export const add = (...terms) => [0, 1, 2].map((i) => terms.reduce((total, term) => total + term[i], 0n) % P);
export const subtract = (a, b) => a.map((word, i) => reduce(word - b[i]));

// Multiplies modulo X^3 - 2.
export const multiply = (...factors) =>
  factors.reduce(([a, b, c], [x, y, z]) => [
    (a * x + 2n * (b * z + c * y)) % P,
    (a * y + b * x + 2n * c * z) % P,
    (a * z + b * y + c * x) % P,
  ]);

// Returns x^0 to x^(count - 1).
export function listPowers(x, count) {
  const powers = [embed(1n)];
  while (powers.length < count) powers.push(multiply(powers.at(-1), x));
  return powers;
}

// Returns the sum of words[i] * elements[i]. Missing words count as zero, which implements the padding.
export function combine(elements, words) {
  let a = 0n;
  let b = 0n;
  let c = 0n;
  words.forEach((word, i) => {
    a += word * elements[i][0];
    b += word * elements[i][1];
    c += word * elements[i][2];
  });
  return [a, b, c].map(reduce);
}

export const evaluate = (coefficients, x) =>
  coefficients.reduceRight((value, coefficient) => add(multiply(value, x), coefficient), embed(0n));

// Returns w_n^0 to w_n^(n - 1).
export function listRoots(n) {
  const root = power(7n, (P - 1n) / BigInt(n), P);
  return Array.from({ length: n }, (_, i) => power(root, BigInt(i), P));
}

// Evaluates the Lagrange basis of the n-th roots of unity at x. Polynomial l is the sum of (x / w^l)^j / n over j < n.
export function evaluateBasis(n, x) {
  const roots = listRoots(n);
  const powers = listPowers(x, n);
  const inverse = power(BigInt(n), P - 2n, P);
  return roots.map((_, l) =>
    combine(
      powers,
      roots.map((_, j) => inverse * roots[((n - l) * j) % n]),
    ),
  );
}
