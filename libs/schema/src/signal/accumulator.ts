/** Builds signals whose declarations are true by construction. */
import { checkFunction } from '../bytes';
import { checkOptions, type OptionList } from '../options';
import { SecaggError } from '../problems';
import { MAX_SIGNAL_SKEW_MS } from './declarations';
import { signalKey } from './key';
import { StatisticsByKey } from './key-statistics';
import { BOUNDED_MEASURES, toRecord } from './measures';
import { parseObservation, requireLatency, type RewardObservation } from './observation';
import { type RequestSignal } from './request-signal';

/**
 * Options for {@link SignalAccumulator}. If a bound exceeds the fleet's, a node rejects the signal (latency) or withholds
 * the value (cost).
 */
export interface SignalAccumulatorOptions {
  /** A longer latency counts as this many seconds. Defaults to 60. */
  readonly latencyBoundSeconds?: number;
  /** A higher cost counts as this many US dollars per token. Defaults to 1e-4. */
  readonly costBoundUsdPerToken?: number;
  /** Returns the current time in Unix milliseconds. Defaults to `Date.now`. */
  readonly clock?: () => number;
}

const OPTIONS: OptionList<SignalAccumulatorOptions> = {
  latencyBoundSeconds: 'sensitive',
  costBoundUsdPerToken: 'sensitive',
  clock: 'plain',
};
const ALIASES = { latencyBound: 'latencyBoundSeconds', costBound: 'costBoundUsdPerToken' };

// eslint-disable-next-line no-restricted-properties -- the high-level API has a default clock
const systemClock = (): number => Date.now();

/**
 * Summarises requests as signals for the privacy unit `request`. It clamps each request's values, counts the scores, the
 * costs and the clamped values, omits routed requests, and puts every other request into exactly one signal. Its memory depends only on the
 * number of model–task pairs.
 * @example
 * ```ts
 * import { type RequestSignal, SignalAccumulator } from '@secagg/schema';
 *
 * const accumulator = new SignalAccumulator();
 * accumulator.add({ model: 'gpt-4', task: 'code', success: true, latency_s: 2, quality: 0.8 });
 * const signal: RequestSignal = { ...accumulator.take(), cluster_hash: 'ab'.repeat(32) };
 * ```
 */
export class SignalAccumulator {
  private readonly bounds: Required<NonNullable<RequestSignal['request_bounds']>>;
  private readonly clock: () => number;
  private statistics = new StatisticsByKey();
  private startMs: number;
  private routed = 0;

  /** @throws SecaggError `invalid` if a bound is misspelt or is not a positive number */
  constructor(options: SignalAccumulatorOptions = {}) {
    checkOptions('SignalAccumulator', options, OPTIONS, { aliases: ALIASES });
    const { clock = systemClock } = options;
    checkFunction('clock', clock);
    this.bounds = toRecord(BOUNDED_MEASURES, ({ bound: { option: path, declared, default: fallback } }) => {
      const bound = options[path] === undefined ? fallback : options[path];
      if (Number.isFinite(bound) && bound > 0) return [declared, bound];
      throw new SecaggError('invalid', `${path} must be a positive number, got ${typeof bound} ${bound}`, { path });
    });
    this.clock = clock;
    this.startMs = Math.floor(clock());
  }

  /**
   * Adds one request. Call this once per request, because `id` and `requester` are ignored.
   *
   * Set `ranking_id` to `private` if the router chose the model from its own results, as a bandit, a circuit breaker or
   * a fallback does. One outcome can move many such requests, so the noise would not hide it. A request with a
   * `ranking_id` or `fallback_of` counts only in the signal's `routed_samples`, which never enters a round.
   * @throws SecaggError `invalid`, with the offending field in `details.path`. Here, `latency_s` is required.
   */
  add(observation: RewardObservation): void {
    const valid = parseObservation(observation);
    if (valid.ranking_id !== undefined || valid.fallback_of !== undefined) {
      this.routed++;
      return;
    }
    requireLatency(valid);
    const statistics = this.statistics.of(signalKey(valid.model, valid.task));
    statistics.add((measure) => {
      const value = measure.read(valid);
      const bound = measure.bound ? this.bounds[measure.bound.declared] : Infinity;
      if (value === undefined || value <= bound) return value;
      statistics.countClipped(measure);
      return bound;
    }, 1);
  }

  /** Returns the signal of the requests since the previous call, without a cluster hash, and starts a new period. */
  take(): Omit<RequestSignal, 'cluster_hash'> {
    const { statistics, routed } = this;
    const nowMs = Math.floor(this.clock());
    // If the clock was set back this far, a node would reject every period that follows the previous one.
    const startMs = this.startMs > nowMs + MAX_SIGNAL_SKEW_MS ? nowMs - 1 : this.startMs;
    this.routed = 0;
    this.statistics = new StatisticsByKey();
    this.startMs = Math.max(nowMs, startMs + 1);
    const entries = Object.entries(statistics.signals()).map(
      ([key, entry]) => [key, { ...entry, ...statistics.of(key).getOptionalCounts() }] as const,
    );
    return {
      schema_version: 1,
      aggregation_round: 1,
      participant_count: 1,
      period_start: new Date(startMs).toISOString(),
      timestamp: new Date(this.startMs).toISOString(),
      request_bounds: { ...this.bounds },
      ...(routed > 0 && { routed_samples: routed }),
      reward_signals: Object.fromEntries(entries),
    };
  }
}
