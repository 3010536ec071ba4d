// Exact arithmetic on BigInt.
export const abs = (x) => (x < 0n ? -x : x);
export const gcd = (a, b) => (b === 0n ? abs(a) : gcd(b, a % b));
export const sum = (values) => values.reduce((total, value) => total + value, 0n);
export const ceilDivide = (a, b) => (a + b - 1n) / b;

export function ceilSqrt(x) {
  let root = BigInt(Math.floor(Math.sqrt(Number(x))));
  while (root * root > x) root--;
  while (root * root < x) root++;
  return root;
}

export function power(base, exponent, modulus) {
  let result = 1n;
  for (; exponent > 0n; exponent >>= 1n, base = (base * base) % modulus)
    if (exponent & 1n) result = (result * base) % modulus;
  return result;
}
