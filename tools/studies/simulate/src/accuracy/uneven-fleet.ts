/** Measures what one round of the recommended fleet displays, if its routers have uneven traffic. */
import { type Rows, sumRows } from '@secagg/sandbox/regressions/noisy-round';
import { createOwnersLayout, planOwnersShare } from '@secagg/sandbox/regressions/owners-fleet';
import { getMean, sum } from '@secagg/sandbox/statistics';
import {
  costPerToken,
  decodeSums,
  joinKey,
  type RandomBytes,
  type RewardObservation,
  type RoundLayout,
} from '@secagg/schema';
import {
  type DisplayedQuantity,
  type DisplayedValue,
  GENERAL_TASK,
  presentResult,
  readDisplayedValue,
  readMeasure,
  REQUESTS_PER_PAIR,
} from '@secagg/schema/internal';
import { hashSeed, shuffle, uniform, unsafeSeededRandom } from '@secagg/test-support/random';
import { table } from '../publish';
import { buildAttacks } from './attacks';
import { getQuantile, getRms, HEADER } from './new-fleet';
import { createSelector, drawRequests, type TrafficSource } from './uneven-traffic';

const KEYS = Array.from({ length: 12 }, (_, m) => joinKey(`model-${m}`, GENERAL_TASK));
const NOISE_DRAWS = 20;

interface StudyOptions {
  readonly routers: number;
  readonly owners: keyof typeof REQUESTS_PER_PAIR;
  /** Multiplies every router's volume. */
  readonly traffic: number;
  /** The number of fleets. */
  readonly repetitions: number;
  readonly seed: string;
}

/** The terms of a round, reduced to one pair. */
interface PairRound {
  readonly layout: RoundLayout;
  readonly routers: number;
  readonly shareVariance: number;
  readonly noise: RandomBytes;
}

/** Returns undefined for a withheld value. */
type Display = (quantity: DisplayedQuantity) => DisplayedValue | undefined;
/** A statistic is NaN if no request has such a value. */
type Statistics = Record<DisplayedQuantity, number>;
type Figures = Record<string, number | null>;

interface Trial {
  readonly truth: Statistics;
  readonly displays: readonly Display[];
}

/** @param tallies values in ascending order, each with its number of requests */
function findRank(tallies: readonly (readonly [number, number])[], rank: number): number {
  let remaining = rank * sum(tallies.map(([, count]) => count));
  return tallies.find(([, count]) => (remaining -= count) < 0)?.[0] ?? NaN;
}

/** @param rows in ascending order of latency */
function computeStatistics(rows: Rows): Statistics {
  const average = (read: (row: RewardObservation) => number | undefined): number => {
    let [total, requests] = [0, 0];
    for (const [row, count] of rows) {
      const value = read(row);
      if (value === undefined) continue;
      total += count * value;
      requests += count;
    }
    return total / requests;
  };
  const successes = rows.filter(([{ success }]) => success);
  const latencies = successes.map(([{ latency_s }, count]) => [latency_s, count] as const);
  const speeds = rows
    .flatMap(([row, count]) => {
      const speed = readMeasure('speed', row);
      return speed === undefined ? [] : [[speed, count] as const];
    })
    .sort(([a], [b]) => a - b);
  return {
    total_samples: sum(rows.map(([, count]) => count)),
    success_rate: average(({ success }) => Number(success)),
    quality_score: average(({ quality }) => quality),
    cost_efficiency: average(costPerToken),
    avg_latency: average(({ success, latency_s }) => (success ? latency_s : undefined)),
    latency_p50: findRank(latencies, 0.5),
    latency_p95: findRank(latencies, 0.95),
    speed_p50: findRank(speeds, 0.5),
  };
}

/** @param forged the contribution of one of the routers, which then adds no noise */
function publishPair(round: PairRound, exact: Float64Array, forged?: readonly number[]): Display {
  const { layout, routers, shareVariance } = round;
  const noiseVariance = routers * shareVariance;
  const noise = sumRows(layout, [], noiseVariance - (forged ? shareVariance : 0), round.noise).sums;
  const sums = exact.map((value, f) => value + noise[f] + (forged?.[f] ?? 0));
  const decoded = { ...decodeSums(layout, sums, { noiseVariance, header: HEADER }), privacy: { unit: 'request' } };
  const source = { kind: 'sums', sums, noiseVariance } as const;
  const result = presentResult(decoded, [{ round: 1, timeMs: 0, participants: routers, layout, source }]);
  return (quantity) => {
    const shown = readDisplayedValue(result, layout.keys[0], quantity);
    return shown?.isWithheld ? undefined : shown;
  };
}

function findQuantile(values: readonly number[], rank = 0.5): number | null {
  const finite = values.filter(Number.isFinite);
  return finite.length > 0 ? getQuantile(finite, rank) : null;
}

/** Returns each pair's RMS error, in points for a rate and otherwise as a fraction. A withheld value counts as 100%. */
function listErrors(trials: readonly Trial[], quantity: DisplayedQuantity): number[] {
  const isRate = quantity === 'success_rate' || quantity === 'quality_score';
  return trials.map(({ truth: { [quantity]: truth }, displays }) => {
    // Some recordings have no costs.
    if (quantity === 'cost_efficiency' && !(truth > 0)) return NaN;
    const errors = displays.map((display) => {
      const shown = display(quantity);
      return shown ? (shown.value - truth) / (isRate ? 1 : truth) : 1;
    });
    return (isRate ? 100 : 1) * getRms(errors);
  });
}

/** Returns the share of all rounds and pairs in which a value is published and passes the test. */
function getShare(
  trials: readonly Trial[],
  quantity: DisplayedQuantity,
  test: (shown: DisplayedValue, truth: number) => boolean = () => true,
): number {
  const results = trials.flatMap(({ truth, displays }) =>
    displays.map((display) => {
      const shown = display(quantity);
      return Number(shown !== undefined && test(shown, truth[quantity]));
    }),
  );
  return getMean(results);
}

function summariseHonest(trials: readonly Trial[]): Figures {
  const getCoverage = (quantity: DisplayedQuantity): number =>
    getShare(trials, quantity, ({ low, high }, truth) => low <= truth && truth <= high) / getShare(trials, quantity);
  const scored = trials.map(({ truth, displays }) => ({
    truth,
    displays: displays.filter((display) => display('quality_score')),
  }));
  return {
    median_pair_requests: findQuantile(trials.map(({ truth }) => truth.total_samples)),
    pairs_published: getShare(trials, 'success_rate'),
    success_error_points: findQuantile(listErrors(trials, 'success_rate')),
    success_error_points_p90: findQuantile(listErrors(trials, 'success_rate'), 0.9),
    latency_error: findQuantile(listErrors(trials, 'avg_latency')),
    latency_error_p90: findQuantile(listErrors(trials, 'avg_latency'), 0.9),
    median_latency_error: findQuantile(listErrors(trials, 'latency_p50')),
    cost_error: findQuantile(listErrors(trials, 'cost_efficiency')),
    quality_published: getShare(trials, 'quality_score'),
    published_quality_error_points: findQuantile(listErrors(scored, 'quality_score')),
    interval_coverage: findQuantile(
      (['success_rate', 'avg_latency', 'latency_p50', 'latency_p95'] as const).map(getCoverage),
      0,
    ),
  };
}

function summariseAttacks({ failures, slowness, erasure }: Record<string, readonly Trial[]>): Figures {
  return {
    attacked_success_error_points: findQuantile(listErrors(failures, 'success_rate')),
    attacked_quality_error_points: findQuantile(listErrors(failures, 'quality_score')),
    attacked_latency_error: findQuantile(listErrors(slowness, 'avg_latency')),
    attacked_median_latency_error: findQuantile(listErrors(slowness, 'latency_p50')),
    attacked_medians_doubled: getShare(slowness, 'latency_p50', ({ value }, truth) => value >= 2 * truth),
    attacked_pairs_published: getShare(erasure, 'total_samples'),
  };
}

/** Errors are against the counted requests. An attacker replaces one router, and the others' requests are the truth. */
export function measureUnevenFleet({ volumes, profiles }: TrafficSource, options: StudyOptions): Figures {
  const { routers, owners, traffic, repetitions: fleets, seed } = options;
  const [random, noise] = [uniform(hashSeed(`${seed}/fleets`)), unsafeSeededRandom(seed)];
  const layout = createOwnersLayout(KEYS, REQUESTS_PER_PAIR[owners]);
  const shareVariance = planOwnersShare(layout, routers);
  const { vectors, allowanceRequests } = buildAttacks(layout, shareVariance);
  const select = createSelector(layout, random);
  const honest: Trial[] = [];
  const attacked: Record<string, Trial[]> = {};
  for (let fleet = 0; fleet < fleets; fleet++) {
    const counts = Array.from({ length: routers }, () =>
      select(traffic * volumes[Math.floor(random() * volumes.length)]),
    );
    const shuffled = shuffle([...profiles], random);
    for (const [k, key] of layout.keys.entries()) {
      const round = { layout: { ...layout, keys: [key] }, routers, shareVariance, noise };
      const [all, others] = [counts, counts.slice(1)].map((members) => {
        const rows = drawRequests(key, shuffled[k % shuffled.length], sum(members.map((byPair) => byPair[k])), random);
        return { truth: computeStatistics(rows), sums: sumRows(round.layout, rows, 0, noise).sums };
      });
      honest.push({
        truth: all.truth,
        displays: Array.from({ length: NOISE_DRAWS }, () => publishPair(round, all.sums)),
      });
      for (const [name, vector] of Object.entries(vectors))
        (attacked[name] ??= []).push({ truth: others.truth, displays: [publishPair(round, others.sums, vector)] });
    }
  }
  return {
    routers,
    fleets,
    traffic,
    requests_per_pair: REQUESTS_PER_PAIR[owners],
    ...summariseHonest(honest),
    noise_allowance_requests: allowanceRequests,
    ...summariseAttacks(attacked),
  };
}

export function formatUnevenFleet(figures: Figures): string {
  const rows = Object.entries(figures).map(([name, value]) => [
    name,
    value === null ? 'none' : String(Number(value.toPrecision(4))),
  ]);
  return [
    'Errors describe the median pair, and are fractions unless they are in points. A withheld value counts as 100%.',
    '',
    table(['statistic', 'value'], rows),
  ].join('\n');
}
