import { randomFillSync } from 'node:crypto';

/**
 * Returns a source of secret, uniformly distributed 32-bit integers. A caller that could predict the draws could choose
 * which requests are sampled.
 */
export function createDraws(): () => number {
  const pool = new Uint32Array(256);
  let used = pool.length;
  return () => {
    if (used === pool.length) {
      randomFillSync(pool);
      used = 0;
    }
    return pool[used++];
  };
}
