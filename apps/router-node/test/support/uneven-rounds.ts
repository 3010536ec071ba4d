/** Simulates the sums of a recommended fleet of six, with the product's encoding, limits, noise and minimum per pair. */
import { epsilonToRho } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal';
import { createSignedRoundLayout, planShareVariance } from '@secagg/fixtures/noisy-round';
import { addRecommendedMinimum } from '@secagg/fixtures/recommended';
import { recommendTerms } from '@secagg/protocol/internal';
import { encodeObservation, type RewardObservation, type RoundLayout } from '@secagg/schema';
import { createSignedLayout, encodeAndReport, findPresence, type PoolableRound } from '@secagg/schema/internal';
import { gaussianFrom, hashSeed, uniform, unsafeSeededRandom } from '@secagg/test-support/random';

const ROUTERS = 6;
const TASKS = ['chat', 'code', 'general'];
/** Latencies and costs are a median times one of these factors, so that a simulation need not encode every request. */
const FACTORS = [0.25, 0.45, 0.7, 1, 1.4, 2.2, 4, 8];
const FACTOR_SHARES = [0.04, 0.12, 0.2, 0.28, 0.2, 0.12, 0.035, 0.005];
const BOUNDS = { latency: 60, quality: 1, cost: 1e-4 };

/** One router's requests of one task in one round. */
export interface Traffic {
  readonly requests: number;
  readonly success: number;
  readonly quality: number;
  readonly latency: number;
  readonly cost: number;
  /** The shares of the requests that have a score and a price. */
  readonly scored: number;
  readonly priced: number;
}

export type Workload = (router: number, task: number, round: number) => Traffic;
/** `part` is the vector of router 0. */
export type SimulatedRound = PoolableRound & { readonly part: Float64Array };

export interface FleetOptions {
  readonly input: 'requests' | 'signals';
  readonly owners?: 'one' | 'several';
  readonly requestsPerPair?: number;
  readonly quotas?: boolean;
}

export function createRoundSimulator(seed: string, { owners = 'several', ...options }: FleetOptions) {
  const random = uniform(hashSeed(seed));
  const gaussian = gaussianFrom(random);
  const randomBytes = unsafeSeededRandom(seed);
  const { input } = options;
  const { measures, pairs, minParticipants, colluders, committee, epsilon } = recommendTerms({
    owners,
    nodes: ROUTERS,
    ...options,
  });
  const signed = createSignedLayout({ input, measures, pairs: { ...pairs, models: ['m'], tasks: TASKS } });
  const fleet = {
    nodes: ROUTERS,
    threshold: committee.threshold,
    minParticipants,
    colluders,
    rho: epsilonToRho(epsilon, DEFAULT_DELTA),
  };
  const withMinimum = owners === 'several' ? addRecommendedMinimum(signed, fleet) : undefined;
  const minimum = withMinimum?.layout.pairs?.minimum;
  const layout: RoundLayout = {
    ...createSignedRoundLayout(
      TASKS.map((task) => `m:${task}`),
      withMinimum?.layout ?? signed,
    ),
    max_requests_per_pair: pairs.maxRequests,
    pair_minimum: minimum,
  };
  const noiseVariance = ROUTERS * planShareVariance(layout, minParticipants, colluders);
  const width = layout.fields.length;
  const presence = findPresence(layout.fields);

  /** Uses the normal approximation only if both outcomes are frequent. */
  function drawBinomial(trials: number, chance: number): number {
    if (chance > 0.5) return trials - drawBinomial(trials, 1 - chance);
    if (chance <= 0) return 0;
    if (trials * chance > 50)
      return Math.round(trials * chance + Math.sqrt(trials * chance * (1 - chance)) * gaussian());
    let hits = -1;
    for (let used = 0; used <= trials; hits++) used += Math.ceil(Math.log(random()) / Math.log(1 - chance));
    return hits;
  }

  /** Returns each value with its number of requests. */
  function drawValues(requests: number, median: number): [number, number][] {
    let remaining = requests;
    let remainingShare = 1;
    return FACTOR_SHARES.map((share, i) => {
      const count = drawBinomial(remaining, share / remainingShare);
      remaining -= count;
      remainingShare -= share;
      return [median * FACTORS[i], count];
    });
  }

  const PLAIN = { model: 'm', task: 'chat', success: false, latency_s: 0 };
  const plainUnits = new Float64Array(width);
  encodeObservation(layout, PLAIN, plainUnits);
  /** Returns a function that adds what `count` requests with a value have beyond plain failures. */
  function createAdder(describe: (value: number) => Partial<RewardObservation>) {
    const cache = new Map<number, { field: number; units: number }[]>();
    return (totals: Float64Array, [value, count]: [number, number]): void => {
      let changes = cache.get(value);
      if (!changes) {
        const encoded = new Float64Array(width);
        encodeObservation(layout, { ...PLAIN, ...describe(value) }, encoded);
        changes = Array.from(encoded, (units, field) => ({ field, units: units - plainUnits[field] })).filter(
          ({ units }) => units,
        );
        cache.set(value, changes);
      }
      for (const { field, units } of changes) totals[field] += count * units;
    };
  }
  const addSuccesses = createAdder((latency_s) => ({ success: true, latency_s, output_tokens: 300 }));
  const addScores = createAdder((quality) => ({ quality }));
  const addCosts = createAdder((cost) => ({ tokens: 1000, cost_usd: 1000 * cost }));

  function drawObservations({ requests, success, quality, latency, cost, scored, priced }: Traffic): Float64Array {
    const count = Math.min(Math.round(requests), pairs.maxRequests);
    const totals = plainUnits.map((units) => count * units);
    for (const group of drawValues(drawBinomial(count, success), latency)) addSuccesses(totals, group);
    for (const group of drawValues(drawBinomial(count, priced), cost)) addCosts(totals, group);
    const scores = drawBinomial(count, scored);
    const good = drawBinomial(scores, quality);
    addScores(totals, [1, good]);
    addScores(totals, [0, scores - good]);
    if (minimum) totals[presence] = Math.min(count, minimum.requests) * layout.fields[presence].scale;
    return totals;
  }

  function drawSignal(traffic: Traffic): Float64Array {
    const samples = Math.round(traffic.requests);
    const drawSum = (count: number, name: 'latency' | 'cost'): number =>
      drawValues(count, traffic[name]).reduce((sum, [value, times]) => sum + times * Math.min(value, BOUNDS[name]), 0);
    const scores = drawBinomial(samples, traffic.scored);
    const prices = drawBinomial(samples, traffic.priced);
    const pair = {
      requests: samples,
      samples,
      successes: drawBinomial(samples, traffic.success),
      latency: drawSum(samples, 'latency'),
      latency_samples: samples,
      quality: drawBinomial(scores, traffic.quality),
      quality_samples: scores,
      cost: drawSum(prices, 'cost'),
      cost_samples: prices,
    };
    const privacy = { unit: 'request', clip_norm: 0, noise_variance_numerator: noiseVariance };
    const totals = { pairs: { 'm:chat': pair }, bounds: BOUNDS };
    return encodeAndReport({ layout, privacy }, totals, randomBytes).vector.subarray(0, width);
  }

  function simulateRound(round: number, workload: Workload): SimulatedRound {
    const part = new Float64Array(TASKS.length * width);
    const sums = part.map(() => Math.round(Math.sqrt(noiseVariance) * gaussian()));
    for (const task of TASKS.keys()) {
      const pair = sums.subarray(task * width, (task + 1) * width);
      for (let router = 0; router < ROUTERS; router++) {
        const totals = (input === 'signals' ? drawSignal : drawObservations)(workload(router, task, round));
        if (router === 0) part.set(totals, task * width);
        for (let f = 0; f < width; f++) pair[f] += totals[f];
      }
      if (withMinimum && pair[presence] <= withMinimum.neededRequests * layout.fields[presence].scale)
        pair.fill(0, 0, presence).fill(0, presence + 1);
    }
    return {
      round,
      timeMs: round,
      participants: ROUTERS,
      epsilon,
      layout,
      source: { kind: 'sums', sums, noiseVariance },
      part,
    };
  }

  /** Returns the rounds with the latest first. */
  return (length: number, workload: Workload): SimulatedRound[] =>
    Array.from({ length }, (_, age) => simulateRound(length - age, workload));
}
