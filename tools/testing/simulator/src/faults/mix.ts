/**
 * Fault types and their rates. Each seed selects its own mix, so a fault that never occurs in one seed may be frequent
 * in another.
 */
import { UnsafeDraw } from '@secagg/test-support/random';
import { MAX_CLOCK_OFFSET_MS } from '@secagg/testbed/crashes/periods';

export interface Mix {
  /** Probability that a message is lost, truncated or duplicated, or that its connection is reset. */
  readonly trouble: number;
  /** Maximum message delay in milliseconds, apart from occasional outliers. */
  readonly delayMs: number;
  /** Crashes per minute, at arbitrary times. */
  readonly crashes: number;
  /** Probability that a process is killed when it reaches a crash point. */
  readonly deathAtPoint: number;
  /** Network partitions per minute. Each lasts a few seconds and affects one or both directions. */
  readonly partitions: number;
  /** Full disks per minute. Each rejects writes for a few seconds. */
  readonly fullDisks: number;
  /** Maximum clock offset in milliseconds. Clocks jump within this range. */
  readonly clockMs: number;
  /** Probability that an extra client repeats a GET request and never reads the response. */
  readonly idleReaders: number;
}

export const calm: Mix = {
  trouble: 0,
  delayMs: 1,
  crashes: 0,
  deathAtPoint: 0,
  partitions: 0,
  fullDisks: 0,
  clockMs: 0,
  idleReaders: 0,
};

/** Scales down crash rates for long runs, to one crash every few seconds instead of two per second. */
const LONG_LIVED = 0.1;

/** @param isLong whether the fleet must complete many changes, which takes minutes of virtual time */
export function selectMix(seed: string, isLong = false): Mix {
  const deaths = isLong ? LONG_LIVED : 1;
  const draw = new UnsafeDraw(`${seed}/mix`);
  return {
    trouble: draw.pick([0, 0.01, 0.05, 0.2]),
    delayMs: draw.pick([2, 20, 200]),
    crashes: deaths * draw.pick([0, 30, 60, 90]),
    deathAtPoint: deaths * draw.pick([0, 0.001, 0.01]),
    partitions: draw.pick([0, 0, 2, 6]),
    fullDisks: draw.pick([0, 0, 0, 3]),
    clockMs: draw.pick([0, 20, MAX_CLOCK_OFFSET_MS]),
    idleReaders: draw.pick([0, 0.03]),
  };
}
