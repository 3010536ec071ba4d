import { SecaggError } from '../problems';
import { compareKeys } from './key';
import { SIGNAL_MEASURES, type SignalMeasure } from './measures';
import { type RewardSignal } from './signal';

/** Accumulates the statistics of one key. Each optional mean has its own weight. */
class KeyStatistics {
  private readonly means = SIGNAL_MEASURES.map((measure) => ({ measure, values: new WeightedMean() }));

  private readonly clipped: Record<string, number> = {};

  /** Adds `samples` requests with the means that `read` returns. Undefined means are skipped. */
  add(read: (measure: SignalMeasure) => number | undefined, samples: number): void {
    for (const { measure, values } of this.means) {
      const value = read(measure);
      if (value !== undefined) values.add(value, samples);
    }
  }

  countClipped({ name }: SignalMeasure): void {
    this.clipped[`${name}_clipped`] = (this.clipped[`${name}_clipped`] ?? 0) + 1;
  }

  /** Returns the number of requests behind each optional mean that is present, and of any clipped values. */
  getOptionalCounts(): Record<string, number> {
    const present = this.means.filter(({ measure, values }) => measure.count !== 'samples' && values.weight > 0);
    const counts = present.map(({ measure, values }) => [measure.count, values.weight] as const);
    return { ...Object.fromEntries(counts), ...this.clipped };
  }

  /** Returns the signal entry. Requires at least one `add`. Throws `invalid` if the samples exceed 2^53 - 1. */
  signal(): RewardSignal {
    const samples = this.means[0].values.weight;
    if (!Number.isSafeInteger(samples))
      throw new SecaggError('invalid', 'the sample count exceeds 2^53 - 1', { path: 'total_samples' });
    const entry: RewardSignal = { success_rate: 0, avg_latency: 0, total_samples: samples };
    for (const { measure, values } of this.means) if (values.mean !== undefined) entry[measure.mean] = values.mean;
    return entry;
  }
}

/** Accumulates statistics by key, creating each entry on first use. */
export class StatisticsByKey {
  private readonly byKey = new Map<string, KeyStatistics>();

  of(key: string): KeyStatistics {
    let statistics = this.byKey.get(key);
    if (statistics === undefined) this.byKey.set(key, (statistics = new KeyStatistics()));
    return statistics;
  }

  /** Returns the signal entries, sorted by key. */
  signals(): Record<string, RewardSignal> {
    const keys = [...this.byKey.keys()].sort(compareKeys);
    return Object.fromEntries(keys.map((key) => [key, this.of(key).signal()]));
  }
}

/**
 * A weighted mean of non-negative values and weights, using compensated float64 sums. The result is clamped to the
 * range of the values, because rounding could otherwise push it outside.
 */
export class WeightedMean {
  private readonly total = new CompensatedSum();
  private readonly weights = new CompensatedSum();
  private minimum = Infinity;
  private maximum = -Infinity;

  add(value: number, weight = 1): void {
    this.total.add(value * weight);
    this.weights.add(weight);
    this.minimum = Math.min(this.minimum, value);
    this.maximum = Math.max(this.maximum, value);
  }

  get weight(): number {
    return this.weights.value;
  }

  /** The mean, or undefined if the total weight is zero. */
  get mean(): number | undefined {
    return this.weight > 0 ? Math.min(this.maximum, Math.max(this.minimum, this.total.value / this.weight)) : undefined;
  }
}

/**
 * A running float64 sum with Neumaier's compensation (A. Neumaier, ZAMM 54, 1974, algorithm IV). For any order of
 * terms, the error is about one rounding of the result plus n^2 second-order roundings. Encrypted sums are compared
 * with these plaintext sums, so they must not add an error of their own.
 */
export class CompensatedSum {
  private sum = 0;
  private correction = 0;

  /** Adds one finite number. */
  add(term: number): void {
    const next = this.sum + term;
    this.correction += Math.abs(this.sum) >= Math.abs(term) ? this.sum - next + term : term - next + this.sum;
    this.sum = next;
  }

  get value(): number {
    return this.sum + this.correction;
  }
}
