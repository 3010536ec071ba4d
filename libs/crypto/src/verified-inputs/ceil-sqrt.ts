/** Returns the smallest integer whose square is at least `square`. */
export function ceilSqrt(square: bigint): number {
  let root = BigInt(Math.floor(Math.sqrt(Number(square))));
  while (root * root < square) root++;
  while (root > 0n && (root - 1n) ** 2n >= square) root--;
  return Number(root);
}
