/**
 * A row's draw is a secret random integer that orders the rows for sampling, lowest first. Each kind of row has its own
 * range of draws, so a full store or round retains comparisons first, then trial rows, and then ordinary rows.
 */
import { randomFillSync } from 'node:crypto';
import { COIN_RANGE } from './ranking-ids';

export const MIN_ORDINARY_DRAW = 0;
export const MIN_TRIAL_DRAW = -COIN_RANGE;
export const MIN_COMPARISON_DRAW = -2 * COIN_RANGE;

/** SQL conditions on a row of the table `observation`. */
export const IS_ORDINARY = `draw >= ${MIN_ORDINARY_DRAW}`;
export const IS_TRIAL_OR_COMPARISON = `draw < ${MIN_ORDINARY_DRAW}`;
export const IS_COMPARISON = `draw < ${MIN_TRIAL_DRAW}`;

export const isOrdinaryDraw = (draw: number): boolean => draw >= MIN_ORDINARY_DRAW;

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
