/** Neighbours that consist of precomputed signals, through the node's totals and their encoding. */
import { type PeriodTotals } from '../../src/layout/carried-totals';
import { findMaxRoundedEffect, sumRequestTotals } from '../../src/layout/encode-totals';
import { encodeAndReport } from '../../src/layout/signal-report';
import { addTotals, type SignalTotals, sumRequestSignal } from '../../src/signal/totals';
import { type Choices, createRound, getFactor, KEY, type Round, type Terms } from './search';

export type SignalKind = 'exact' | 'rounded' | 'mixed';

/** Each value is a fraction of its bound. `count` is the number of requests that have the value. */
type Tally = Record<'success' | 'latency' | 'quality' | 'cost', { readonly count: number; readonly sum: number }>;

/** In the worst case, every value that reaches its bound was clipped. One request changes this number by at most 1. */
const countClipped = ({ sum }: Tally['cost']): number => Math.floor(sum);

interface Format {
  readonly bounds: { readonly latency_s: number; readonly cost_usd_per_token: number };
  readonly rounding?: { readonly decimals: number; readonly maxEffect: number; readonly cut: (x: number) => number };
}

const DEFAULT_BOUNDS = { latency_s: 60, cost_usd_per_token: 1e-4 };
/** Each limit per pair, with its cap on presence. */
const LIMITS = [
  [3, 3],
  [100, 100],
  [2500, 400],
  [100_000, 400],
];

function chooseTally(choices: Choices, requests: number): Tally {
  const choose = (count: number): Tally['cost'] => ({ count, sum: count * choices.share() });
  return {
    success: { count: requests, sum: Math.round(requests * choices.share()) },
    latency: choose(requests),
    quality: choose(Math.round(requests * choices.share())),
    cost: choose(Math.round(requests * choices.share())),
  };
}

function addTallies(a: Tally, b: Tally): Tally {
  const add = (name: keyof Tally): Tally['cost'] => ({
    count: a[name].count + b[name].count,
    sum: a[name].sum + b[name].sum,
  });
  return { success: add('success'), latency: add('latency'), quality: add('quality'), cost: add('cost') };
}

function sumSignal({ success, latency, quality, cost }: Tally, { bounds, rounding }: Format): SignalTotals {
  const getMean = ({ count, sum }: Tally['cost']): number => count && sum / count;
  const steps = 10 ** (rounding?.decimals ?? 0);
  const entry = {
    total_samples: success.count,
    success_rate: rounding ? rounding.cut(getMean(success) * steps) / steps : getMean(success),
    avg_latency: bounds.latency_s * getMean(latency),
    quality_score: getMean(quality),
    quality_samples: quality.count,
    cost_efficiency: bounds.cost_usd_per_token * getMean(cost),
    cost_samples: cost.count,
    latency_clipped: countClipped(latency),
    cost_clipped: countClipped(cost),
  };
  const entries: Record<string, typeof entry> = success.count > 0 ? { [KEY]: entry } : {};
  return sumRequestSignal({ reward_signals: entries, request_bounds: bounds }, rounding);
}

/** @param offset the byte from which the encoder draws its rounding. Neighbours share it, as they share all draws. */
function encode({ layout, norm }: Round, signals: readonly SignalTotals[], offset: number): Float64Array {
  const privacy = { unit: 'request', clip_norm: norm, noise_variance_numerator: 1 } as const;
  const random = (length: number): Uint8Array => new Uint8Array(length).fill(offset);
  return encodeAndReport({ layout, privacy }, addTotals(signals), random).vector;
}

/** The totals of one period, and the vector that a router would send without carrying. */
export interface Period extends PeriodTotals {
  readonly vector: Float64Array;
}

/**
 * Encodes a period with one signal twice.
 * @param changes the number of further requests in each of the two versions
 */
export function chooseSignalPeriods(choices: Choices, round: Round, kind: SignalKind, changes: number[]): Period[] {
  const maxEffect = choices.pick([1.7, findMaxRoundedEffect(round.layout.fields)]);
  const rounding = { decimals: choices.pick([1, 2, 3]), cut: choices.pick([Math.round, Math.floor]), maxEffect };
  const isRounded = choices.flag() ? kind !== 'exact' : kind === 'rounded';
  const format = { bounds: DEFAULT_BOUNDS, rounding: isRounded ? rounding : undefined };
  const common = chooseTally(choices, Math.round(round.limit * choices.pick([1, 1, 3]) * choices.share()));
  const offset = choices.pick([0, 255]);
  return changes.map((requests) => {
    const signal = sumSignal(addTallies(common, chooseTally(choices, requests)), format);
    return { vector: encode(round, [signal], offset), totals: sumRequestTotals(round.layout, signal), isRounded };
  });
}

/**
 * Scores two periods of two signals, whose first differs in one request.
 * @param change `limit` adds a request to a pair that ends at its limit, and `changed` replaces a request
 */
export function createSignalScorer(
  terms: Terms,
  kind: SignalKind,
  change: 'below' | 'limit' | 'changed',
): (choices: Choices) => number {
  const rounds = (change === 'below' ? [[1e6, 1e6]] : LIMITS).map(([limit, cap]) => createRound(terms, limit, cap));
  const { latencyBoundSeconds: latency = DEFAULT_BOUNDS.latency_s } = terms;
  const { costBoundUsdPerToken: cost = DEFAULT_BOUNDS.cost_usd_per_token } = terms;
  const effects = [1.7, findMaxRoundedEffect(rounds[0].layout.fields)];
  return (choices) => {
    const round = choices.pick(rounds);
    const fraction = choices.pick([1, 1, 0.37]);
    const bounds = { latency_s: fraction * latency, cost_usd_per_token: fraction * cost };
    const [decimals, cut] = [choices.pick([1, 2, 3, 4]), choices.pick([Math.round, Math.floor])];
    const rounding = { decimals, cut, maxEffect: choices.pick(effects) };
    const roundedIndex = choices.pick([0, 1]);
    const [ownFormat, otherFormat] = [0, 1].map((i): Format => {
      const isRounded = kind === 'rounded' || (kind === 'mixed' && i === roundedIndex);
      return { bounds, rounding: isRounded ? rounding : undefined };
    });

    const [ownRequests, anyRequests] = [0, 1].map(() => Math.floor(10 ** (5 * choices.fraction())) - 1);
    const remaining = change === 'below' ? 0 : round.limit - ownRequests;
    const otherRequests = Math.max(0, choices.pick([anyRequests, remaining - 1, remaining, remaining + 1]));
    const own = chooseTally(choices, ownRequests);
    const other = sumSignal(chooseTally(choices, otherRequests), otherFormat);
    const offset = choices.pick([0, 255, Math.floor(256 * choices.fraction())]);
    const [a, b] = [1, change === 'changed' ? 1 : 0].map((requests) =>
      encode(round, [sumSignal(addTallies(own, chooseTally(choices, requests)), ownFormat), other], offset),
    );
    // A request below the limit is a local maximum, which would hide those at the limit.
    const isAtLimit = b[0] >= (round.limit - 0.99) * round.layout.fields[0].scale;
    return change === 'limit' && !isAtLimit ? 0 : getFactor(round, a, b);
  };
}

/**
 * Adds a request to every small rounded signal that follows an exact one, which has filled the pair with failures.
 * Returns the highest factor. A climb rarely finds the rounding steps that matter here.
 */
export function sweepMixedSignals(round: Round): number {
  const createTally = (count: number, successes: number): Tally => {
    const zeros = { count, sum: 0 };
    return { success: { count, sum: successes }, latency: zeros, quality: zeros, cost: zeros };
  };
  const exact = sumSignal(createTally(round.limit, 0), { bounds: DEFAULT_BOUNDS });
  const format = { bounds: DEFAULT_BOUNDS, rounding: { decimals: 2, maxEffect: 1.7, cut: Math.round } };
  let best = 0;
  for (let requests = 50; requests <= 70; requests++)
    for (let successes = 0; successes <= requests; successes++) {
      const [a, b] = [0, 1].map((added) =>
        encode(round, [exact, sumSignal(createTally(requests + added, successes + added), format)], 0),
      );
      best = Math.max(best, getFactor(round, a, b));
    }
  return best;
}
