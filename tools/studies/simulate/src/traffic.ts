/** Generates synthetic traffic for the simulated routers. */
import { type RewardObservation, type RoundConfig, splitSignalKey } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { shuffle } from '@secagg/test-support/random';

/**
 * Builds one router's vector from `requests` requests to random model–task pairs. In a vector round, it draws elements
 * whose norm is within the bound.
 */
export function trafficVector({ layout, privacy }: RoundConfig, requests: number, next: () => number): Float64Array {
  if (layout.vector) {
    const length = layoutDimension(layout);
    const limit = privacy.clip_norm / Math.sqrt(length);
    return Float64Array.from({ length }, () => Math.trunc(limit * (2 * next() - 1)));
  }
  const observations = Array.from({ length: requests }, (): RewardObservation => {
    const { model, task } = splitSignalKey(layout.keys[Math.floor(next() * layout.keys.length)]);
    const tokens = 1 + Math.floor(2000 * next());
    return {
      model,
      task,
      success: next() < 0.9,
      latency_s: 20 * next() ** 2,
      ...(next() < 0.5 ? { quality: next() } : {}),
      ...(next() < 0.8 ? { cost_usd: tokens * 1e-5 * next(), tokens } : {}),
    };
  });
  return accumulate(layout, observations).vector;
}

/** Selects `count` distinct random integers below `total`. */
export const sample = (count: number, total: number, next: () => number): Set<number> =>
  new Set(shuffle([...Array(total).keys()], next).slice(0, count));
