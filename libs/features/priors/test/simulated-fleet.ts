/** A simulated fleet with known true values, for the coverage tests. */
import { type FieldName, type RoundLayout } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { gaussianFrom } from '@secagg/test-support/random';
import { noOwnStatistics, type OwnStatistics, type RoundEvidence } from '../src';

export const KEY = 'm:t';
export const HOUR_MS = 3_600_000;
export const NOW_MS = 1_750_000_000_000;

const fields = defaultFields({ quality: true, cost: true });
export const layout: RoundLayout = {
  keys: [KEY, 'n:t'],
  fields,
  max_requests_per_router: 1e6,
  max_participants: 1000,
  word_bits: 48,
};
const SCALE = 65536;

export class SimulatedFleet {
  constructor(readonly random: () => number) {}

  gaussian(): number {
    return gaussianFrom(this.random)();
  }

  exponential(mean: number): number {
    return -mean * Math.log(1 - this.random());
  }

  logUniform(low: number, high: number): number {
    return low * (high / low) ** this.random();
  }

  /** Simulates requests with the given success probability and mean latency, cost and quality. Scores are 0 or 1. */
  requests(count: number, truth: Truth): OwnStatistics {
    const summary = () => ({ count, sum: 0, squares: 0 });
    const total = { count, successes: 0, latency: summary(), quality: summary(), cost: summary() };
    const add = (to: { sum: number; squares: number }, value: number): void => {
      to.sum += value;
      to.squares += value * value;
    };
    for (let i = 0; i < count; i++) {
      total.successes += Number(this.random() < truth.success);
      add(total.latency, this.exponential(truth.latency));
      add(total.quality, Number(this.random() < truth.quality));
      add(total.cost, this.exponential(truth.cost));
    }
    return total;
  }

  /** Builds a round from the given requests. `noise` is the standard deviation of the noise on a count. */
  round(
    all: OwnStatistics,
    noise: number,
    at: { round?: number; timeMs?: number; own?: OwnStatistics; declaredNoise?: number } = {},
  ): RoundEvidence {
    const { round = 1, timeMs = NOW_MS, own, declaredNoise = noise } = at;
    const exact = [...encodeVector(all), ...encodeVector(noOwnStatistics)];
    return {
      cluster: 'ab'.repeat(16),
      round,
      timeMs,
      participants: 10,
      ...(noise > 0 ? { epsilon: 1 } : {}),
      source: {
        kind: 'sums',
        layout,
        sums: Float64Array.from(exact, (sum) => Math.round(sum + noise * SCALE * this.gaussian())),
        noiseVariance: (declaredNoise * SCALE) ** 2,
        ...(own ? { own: Float64Array.from([...encodeVector(own), ...encodeVector(noOwnStatistics)]) } : {}),
      },
    };
  }
}

export interface Truth {
  readonly success: number;
  readonly latency: number;
  readonly quality: number;
  readonly cost: number;
}

/**
 * Encodes requests as a router's contribution. Values are not clipped to their bounds, because clipping would change
 * the true mean.
 */
function encodeVector({ count, successes, latency, quality, cost }: OwnStatistics): number[] {
  const sums = {
    samples: [count, count],
    successes: [successes, count],
    latency: [latency.sum, count],
    quality: [quality.sum, quality.count],
    quality_samples: [quality.count, quality.count],
    cost: [cost.sum, cost.count],
    latency_samples: [count, count],
    cost_samples: [cost.count, cost.count],
  } as const;
  return fields.map(({ name, scale, centre_units }) =>
    Math.round(sums[name as FieldName][0] * scale - centre_units * sums[name as FieldName][1]),
  );
}

/**
 * The two-sided threshold at which a correct result fails one check with probability below 1e-4, by the normal
 * approximation to the binomial. That gives 1% for all of coverage.full.spec.ts. Seeds are fixed, so tests are not flaky.
 */
export const FALSE_ALARM_DEVIATIONS = 3.9;

/** Returns whether the hit rate is consistent with a true rate between `expected` and `expected + slack`. */
export function isPlausible(hits: number, repetitions: number, expected: number, slack = 0): boolean {
  const deviation = Math.sqrt(expected * (1 - expected) * repetitions);
  const off = hits - expected * repetitions;
  return off >= -FALSE_ALARM_DEVIATIONS * deviation && off <= FALSE_ALARM_DEVIATIONS * deviation + slack * repetitions;
}
