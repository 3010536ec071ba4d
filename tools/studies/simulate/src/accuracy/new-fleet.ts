/** Measures the errors of one round of a new fleet, with the product's encoding, noise sampler and decoding. */
import {
  ASSUMED_COLLUDERS,
  createSignedRoundLayout,
  MIN_PARTICIPANTS,
  planShareVariance,
  sumRows,
} from '@secagg/fixtures/noisy-round';
import { hashSeed, uniform, unsafeSeededRandom } from '@secagg/test-support/random';
import { getMean } from '@secagg/sandbox/statistics';
import { type RewardObservation, type RoundLayout } from '@secagg/schema';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { findMeasureBound } from '@secagg/schema/internal/layout/fields';
import { DEFAULT_ROUND_PLAN, getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { costPerToken } from '@secagg/schema/internal/signal/request-values';
import { tabulate } from '../publish';

interface StudyOptions {
  readonly routers: number;
  readonly requests: number;
  readonly repetitions: number;
  readonly seed: string;
}

type Pairs = ReadonlyMap<string, readonly RewardObservation[]>;

export const HEADER = { aggregation_round: 1, cluster_hash: '0'.repeat(64), timestamp: '', participant_count: 1 };

export function getQuantile(values: readonly number[], fraction: number): number {
  const sorted = Float64Array.from(values).sort();
  const position = fraction * (sorted.length - 1);
  const low = sorted[Math.floor(position)];
  const high = sorted[Math.ceil(position)];
  return low + (position % 1) * (high - low);
}

export const getRms = (values: readonly number[]): number => Math.sqrt(getMean(values.map((value) => value ** 2)));

function resamplePairs(observations: readonly RewardObservation[], { requests, seed }: StudyOptions): Pairs {
  const random = uniform(hashSeed(`${seed}/rows`));
  const pairs = new Map<string, RewardObservation[]>();
  for (const row of observations) {
    const key = joinKey(row.model, row.task);
    if (!pairs.get(key)?.push(row)) pairs.set(key, [row]);
  }
  for (const [key, rows] of pairs)
    pairs.set(
      key,
      Array.from({ length: requests }, () => rows[Math.floor(random() * rows.length)]),
    );
  return pairs;
}

/** Returns the RMS errors of a layout's only pair. An error is NaN if the rows have no such value. */
function measurePair(
  layout: RoundLayout,
  rows: readonly RewardObservation[],
  noiseVariance: number,
  options: StudyOptions,
) {
  const [key] = layout.keys;
  const random = unsafeSeededRandom(`${options.seed}/${key}`);
  const { vector } = accumulate(layout, rows);
  const rounds = Array.from({ length: options.repetitions }, () => {
    const sums = sumRows(layout, [], noiseVariance, random).sums.map((noise, i) => noise + vector[i]);
    const { signal, details } = decodeSums(layout, sums, { noiseVariance, header: HEADER });
    const values = { ...signal.reward_signals[key], ...details[key] };
    return { ...values, avg_latency: values.latency_withheld ? undefined : values.avg_latency };
  });
  type Value = keyof (typeof rounds)[number]['unclamped'] | 'latency_p50' | 'latency_p95';
  // A withheld value counts as an error of 100%.
  const absolute = (name: Value, truth: number, whole = truth): number =>
    getRms(rounds.map((round) => (round[name] ?? truth + whole) - truth));
  const percent = (name: Value, truth: number): number => (truth > 0 ? (100 * absolute(name, truth)) / truth : NaN);
  const latencies = rows.flatMap((row) => row.latency_s ?? []);
  const latency = getMean(latencies);
  const bound = findMeasureBound(layout.fields, 'latency') ?? Infinity;
  const isCovered = ({ avg_latency: value, standard_errors: errors }: (typeof rounds)[number]): boolean =>
    value !== undefined && Math.abs(value - latency) <= 2 * errors.avg_latency;
  return {
    count: absolute('total_samples', rows.length),
    success: 100 * absolute('success_rate', getMean(rows.map((row) => Number(row.success))), 1),
    quality: 100 * absolute('quality_score', getMean(rows.flatMap((row) => row.quality ?? [])), 1),
    latency: percent('avg_latency', latency),
    clipped: absolute('avg_latency', getMean(latencies.map((value) => Math.min(value, bound)))),
    cost: percent('cost_efficiency', getMean(rows.flatMap((row) => costPerToken(row) ?? []))),
    p50: percent('latency_p50', getQuantile(latencies, 0.5)),
    p95: percent('latency_p95', getQuantile(latencies, 0.95)),
    covered: 100 * getMean(rounds.map(isCovered).map(Number)),
  };
}

function measureLayout(layout: RoundLayout, noiseVariance: number, pairs: Pairs, options: StudyOptions) {
  const measured = [...pairs].map(([key, rows]) =>
    measurePair({ ...layout, keys: [key], max_requests_per_router: rows.length }, rows, noiseVariance, options),
  );
  type Name = keyof (typeof measured)[number];
  const summarise = <T>(name: Name, reduce: (errors: number[]) => T): T | null => {
    const errors = measured.map((pair) => pair[name]).filter(Number.isFinite);
    return errors.length > 0 ? reduce(errors) : null;
  };
  const getSpread = (errors: number[]) => ({ median: getQuantile(errors, 0.5), p90: getQuantile(errors, 0.9) });
  const hasPercentiles = layout.input === 'requests';
  return {
    count_error: summarise('count', getRms),
    success_error_points: summarise('success', getRms),
    quality_error_points: summarise('quality', getRms),
    latency_error_percent: summarise('latency', getSpread),
    cost_error_percent: summarise('cost', getSpread),
    latency_p50_error_percent: hasPercentiles ? summarise('p50', getSpread) : null,
    latency_p95_error_percent: hasPercentiles ? summarise('p95', getSpread) : null,
    latency_within_two_errors_percent: summarise('covered', getMean),
    /** The error against latencies that respect the layout's bound, as those of a signal must. */
    bounded_latency_error_s: summarise('clipped', getSpread),
  };
}

/** Assumes that all routers took part in the previous round, which sets the minimum and therefore the noise. */
export function measureNewFleet(observations: readonly RewardObservation[], options: StudyOptions) {
  const { routers, requests, repetitions } = options;
  const pairs = resamplePairs(observations, options);
  const keys = [...pairs.keys()];
  const minimum = Math.max(MIN_PARTICIPANTS, getAdaptiveMinimum(routers));
  const measureFleet = (layout: RoundLayout) =>
    measureLayout(layout, routers * planShareVariance(layout, minimum), pairs, options);
  const histograms = createSignedRoundLayout(keys);
  const methods = {
    requests: measureFleet(histograms),
    // A curator is a single honest party that adds all of the noise.
    trusted_curator: measureLayout(histograms, planShareVariance(histograms, ASSUMED_COLLUDERS + 1), pairs, options),
    signals: measureFleet(createSignedRoundLayout(keys, createSignedLayout({ input: 'signals' }))),
  };
  return { pairs: keys.length, routers, requests, repetitions, epsilon: DEFAULT_ROUND_PLAN.epsilon, methods };
}

function formatError(error: number | { median: number; p90: number } | null): string {
  if (error === null) return 'none';
  return (typeof error === 'number' ? [error] : [error.median, error.p90])
    .map((value) => Number(value.toPrecision(2)))
    .join(' / ');
}

export function formatNewFleet({
  pairs,
  routers,
  requests,
  epsilon,
  methods,
}: ReturnType<typeof measureNewFleet>): string {
  type Name = keyof typeof methods.requests;
  const columns = Object.entries(methods).map(
    ([method, errors]) => [method, (name: Name) => formatError(errors[name])] as const,
  );
  return [
    `${pairs} pairs with ${requests} requests each, ${routers} routers, epsilon ${epsilon}.`,
    'Two numbers are the RMS errors of the median pair and of the 90th percentile. A withheld value counts as 100%.',
    '',
    tabulate(Object.keys(methods.requests) as Name[], { statistic: String, ...Object.fromEntries(columns) }),
  ].join('\n');
}
