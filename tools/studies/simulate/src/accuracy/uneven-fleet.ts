/** Measures what one round of the recommended fleet displays, if its routers have uneven traffic. */
import { type Rows } from '@secagg/fixtures/noisy-round';
import { type Owners } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { getMean, sum } from '@secagg/sandbox/statistics';
import { type RewardObservation, type RewardSignal } from '@secagg/schema';
import { type DisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { findScoreLimit } from '@secagg/schema/internal/layout/fields';
import { computeSpeed, costPerToken } from '@secagg/schema/internal/signal/request-values';
import { hashSeed, shuffle, uniform, unsafeSeededRandom } from '@secagg/test-support/random';
import { table } from '../publish';
import { buildAttacks } from './attacks';
import { chooseCostAttacks, convertToCents } from './false-costs';
import { getQuantile, getRms } from './new-fleet';
import {
  formatSourceErrors,
  getMeanLatency,
  listOwnErrors,
  measureMixedWorkloads,
  type SourceErrors,
} from './own-errors';
import { type Display, planRound, publishPair, publishRounds, sumPair } from './recommended-round';
import { addRouterScores, drawScoredShare, type ScoreOptions } from './uneven-scores';
import { createSelector, drawRequests, GOOD_SHARE, SUCCESS_RATE, type TrafficSource } from './uneven-traffic';

const MODELS = Array.from({ length: 12 }, (_, m) => `model-${m}`);
/** A pair is dominated if one router has more than this share of its counted requests or scores. */
const DOMINANT_SHARE = { requests: 0.9, scores: 0.75 };
const NOISE_DRAWS = 20;
const WEEK_ROUNDS = 7;
/** A mean latency claims to count each latency as at most this many medians. */
const MAX_MEDIANS = 8;

export interface StudyOptions extends ScoreOptions {
  readonly routers: number;
  readonly owners: Owners;
  /** Multiplies every router's volume. */
  readonly traffic: number;
  /** The number of fleets. */
  readonly repetitions: number;
  readonly seed: string;
  readonly maxScoresPerPair?: number | undefined;
}

type StudiedQuantity = keyof RewardSignal | 'latency_p50' | 'latency_p95' | 'speed_p50';
/** A statistic is NaN if no request has such a value. */
type Statistics = Record<StudiedQuantity | 'limited_latency', number>;
type Figures = Record<string, number | null>;

interface PairSample {
  readonly truth: Statistics;
  readonly displays: readonly Display[];
}

interface HonestPairSample extends PairSample {
  /** A week of rounds with the same requests, pooled. */
  readonly week: Display;
  /** The same rounds if only the busiest router had scores. */
  readonly loneScorer: readonly Display[];
  readonly isDominated: boolean;
  readonly isQualityDominated: boolean;
  /** The values from which the requests were drawn. */
  readonly expected: Pick<Statistics, 'success_rate' | 'avg_latency'>;
}

type StudyResult = SourceErrors & { readonly [name: string]: unknown };

/** @param tallies values in ascending order, each with its number of requests */
function findRank(tallies: readonly (readonly [number, number])[], rank: number): number {
  let remaining = rank * sum(tallies.map(([, count]) => count));
  return tallies.find(([, count]) => (remaining -= count) < 0)?.[0] ?? NaN;
}

/** @param rows in ascending order of latency */
function computeStatistics(rows: Rows, quality: number): Statistics {
  const average = (read: (row: RewardObservation) => number | undefined): number => {
    let total = 0;
    let requests = 0;
    for (const [row, count] of rows) {
      const value = read(row);
      if (value === undefined) continue;
      total += count * value;
      requests += count;
    }
    return total / requests;
  };
  const successes = rows.filter(([{ success }]) => success);
  const latencies = successes.flatMap(([{ latency_s }, count]) =>
    latency_s === undefined ? [] : [[latency_s, count] as const],
  );
  const speeds = rows
    .flatMap(([row, count]) => {
      const speed = computeSpeed(row);
      return speed === undefined ? [] : [[speed, count] as const];
    })
    .sort(([a], [b]) => a - b);
  const median = findRank(latencies, 0.5);
  return {
    total_samples: sum(rows.map(([, count]) => count)),
    success_rate: average(({ success }) => Number(success)),
    quality_score: quality,
    cost_efficiency: average(costPerToken),
    avg_latency: average(({ success, latency_s }) => (success ? latency_s : undefined)),
    limited_latency: average(({ success, latency_s }) =>
      success && latency_s !== undefined ? Math.min(latency_s, MAX_MEDIANS * median) : undefined,
    ),
    latency_p50: median,
    latency_p95: findRank(latencies, 0.95),
    speed_p50: findRank(speeds, 0.5),
  };
}

function findQuantile(values: readonly number[], rank = 0.5): number | null {
  const finite = values.filter(Number.isFinite);
  return finite.length > 0 ? getQuantile(finite, rank) : null;
}

/** Returns each pair's RMS error, in points for a rate and otherwise as a fraction. A withheld value counts as 100%. */
function listErrors(samples: readonly PairSample[], quantity: StudiedQuantity): number[] {
  const isRate = quantity === 'success_rate' || quantity === 'quality_score';
  return samples.map(({ truth: { [quantity]: truth }, displays }) => {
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
  samples: readonly PairSample[],
  quantity: StudiedQuantity,
  test: (shown: DisplayedValue, truth: Statistics) => boolean = () => true,
): number {
  const results = samples.flatMap(({ truth, displays }) =>
    displays.map((display) => {
      const shown = display(quantity);
      return Number(shown !== undefined && test(shown, truth));
    }),
  );
  return getMean(results);
}

const selectPublished = (samples: readonly PairSample[], quantity: StudiedQuantity): PairSample[] =>
  samples.map(({ truth, displays }) => ({ truth, displays: displays.filter((display) => display(quantity)) }));

const getNamedTruth = (quantity: StudiedQuantity): keyof Statistics =>
  quantity === 'avg_latency' ? 'limited_latency' : quantity;
const covers = ({ low, high }: DisplayedValue, truth: number): boolean => low <= truth && truth <= high;
/** Almost every request of this study succeeds, so a pair has an entry exactly if its latency has an upper bound. */
const getEntryShare = (samples: readonly PairSample[]): number =>
  getShare(samples, 'avg_latency', ({ high }) => high < Infinity) / getShare(samples, 'success_rate');

/** Returns the share of the published costs that are ranges, and the share of those that contain the true cost. */
function measureRanges(all: readonly PairSample[]): { share: number | null; coverage: number | null } {
  const samples = all.filter(({ truth }) => truth.cost_efficiency > 0);
  const ranges = getShare(samples, 'cost_efficiency', (shown) => shown.is_range === true);
  const covering = getShare(
    samples,
    'cost_efficiency',
    (shown, truth) => shown.is_range === true && covers(shown, truth.cost_efficiency),
  );
  return {
    share: findQuantile([ranges / getShare(samples, 'cost_efficiency')]),
    coverage: findQuantile([covering / ranges]),
  };
}

function summariseHonest(samples: readonly HonestPairSample[]): Figures {
  const getCoverage = (quantity: StudiedQuantity, named = getNamedTruth(quantity)): number =>
    getShare(samples, quantity, (shown, truth) => covers(shown, truth[named])) / getShare(samples, quantity);
  const priced = samples.filter(({ truth }) => truth.cost_efficiency > 0);
  const weeks = samples.map(({ truth, week }) => ({ truth, displays: [week] }));
  const countPublished = (some: readonly PairSample[], quantity: StudiedQuantity): number =>
    sum(selectPublished(some, quantity).map(({ displays }) => displays.length));
  const getPublishedShare = (quantity: StudiedQuantity, test: (sample: HonestPairSample) => boolean): number =>
    countPublished(samples.filter(test), quantity) / Math.max(1, countPublished(samples, quantity));
  const coveredQuality = getShare(samples, 'quality_score', ({ low, high }) => low <= GOOD_SHARE && GOOD_SHARE <= high);
  const listPublishedErrors = (quantity: StudiedQuantity): number[] =>
    listErrors(selectPublished(samples, quantity), quantity);
  return {
    median_pair_requests: findQuantile(samples.map(({ truth }) => truth.total_samples)),
    pairs_published: getShare(samples, 'success_rate'),
    pairs_with_entry: findQuantile([getEntryShare(samples)]),
    pairs_with_entry_in_a_week: findQuantile([getEntryShare(weeks)]),
    pairs_dominated: getPublishedShare('success_rate', ({ isDominated }) => isDominated),
    success_error_points: findQuantile(listErrors(samples, 'success_rate')),
    success_error_points_p90: findQuantile(listErrors(samples, 'success_rate'), 0.9),
    latency_error: findQuantile(listErrors(samples, 'avg_latency')),
    latency_error_p90: findQuantile(listErrors(samples, 'avg_latency'), 0.9),
    latency_means_limited: getShare(samples, 'avg_latency', ({ unlimited }) => unlimited !== undefined),
    median_latency_error: findQuantile(listErrors(samples, 'latency_p50')),
    cost_error: findQuantile(listErrors(samples, 'cost_efficiency')),
    cost_error_p90: findQuantile(listErrors(samples, 'cost_efficiency'), 0.9),
    cost_ranges: measureRanges(samples).share,
    cost_lower_bounds: findQuantile([
      getShare(priced, 'cost_efficiency', ({ high }) => high === Infinity) / getShare(priced, 'cost_efficiency'),
    ]),
    cost_interval_coverage: findQuantile([
      getShare(priced, 'cost_efficiency', (shown, truth) => covers(shown, truth.cost_efficiency)) /
        getShare(priced, 'cost_efficiency'),
    ]),
    speed_published: getShare(samples, 'speed_p50'),
    published_speed_error: findQuantile(listPublishedErrors('speed_p50')),
    quality_published: getShare(samples, 'quality_score'),
    lone_quality_published: getShare(
      samples.map(({ truth, loneScorer }) => ({ truth, displays: loneScorer })),
      'quality_score',
    ),
    published_quality_error_points: findQuantile(listPublishedErrors('quality_score')),
    quality_dominated: getPublishedShare('quality_score', ({ isQualityDominated }) => isQualityDominated),
    quality_interval_coverage: findQuantile([coveredQuality / getShare(samples, 'quality_score')]),
    latency_interval_coverage: findQuantile([getCoverage('avg_latency')]),
    plain_latency_interval_coverage: findQuantile([getCoverage('avg_latency', 'avg_latency')]),
    speed_interval_coverage: findQuantile([getCoverage('speed_p50')]),
    interval_coverage: findQuantile(
      (['success_rate', 'avg_latency', 'latency_p50', 'latency_p95', 'speed_p50'] as const).map((quantity) =>
        getCoverage(quantity),
      ),
      0,
    ),
  };
}

function compareSources(samples: readonly HonestPairSample[], profiles: TrafficSource['profiles']): SourceErrors {
  const predictions = samples.map(({ truth, expected, displays }) => ({ truth: { ...truth, ...expected }, displays }));
  return {
    own_errors: listOwnErrors(profiles),
    fleet_success_error_points: findQuantile(listErrors(predictions, 'success_rate')),
    fleet_latency_error: findQuantile(listErrors(predictions, 'avg_latency')),
    mixed_workloads_latency_error: measureMixedWorkloads(profiles),
  };
}

/** Lists each cost in the signal as a multiple of the true one. */
const listCostFactors = (samples: readonly PairSample[]): number[] =>
  samples.flatMap(({ truth, displays }) =>
    displays.map((display) => {
      const shown = display('cost_efficiency');
      return shown && !shown.is_range && shown.high < Infinity ? shown.value / truth.cost_efficiency : NaN;
    }),
  );

function summariseAttacks(attacked: Record<string, readonly PairSample[]>): Figures {
  const { failures, slowness, erasure, raisedCost, loweredCost, rangedCost, cents } = attacked;
  return {
    attacked_success_error_points: findQuantile(listErrors(failures, 'success_rate')),
    attacked_quality_error_points: findQuantile(listErrors(failures, 'quality_score')),
    attacked_quality_error_points_p90: findQuantile(listErrors(failures, 'quality_score'), 0.9),
    raised_cost_factor: findQuantile(listCostFactors(raisedCost)),
    raised_cost_factor_p90: findQuantile(listCostFactors(raisedCost), 0.9),
    lowered_cost_factor: findQuantile(listCostFactors(loweredCost)),
    lowered_cost_factor_p10: findQuantile(listCostFactors(loweredCost), 0.1),
    cents_cost_factor: findQuantile(listCostFactors(cents)),
    cents_cost_factor_p90: findQuantile(listCostFactors(cents), 0.9),
    cents_cost_ranges: measureRanges(cents).share,
    cents_range_coverage: measureRanges(cents).coverage,
    attacked_cost_ranges: measureRanges(rangedCost).share,
    attacked_range_coverage: measureRanges(rangedCost).coverage,
    attacked_latency_error: findQuantile(listErrors(slowness, 'avg_latency')),
    attacked_latency_error_p90: findQuantile(listErrors(slowness, 'avg_latency'), 0.9),
    attacked_published_latency_error: findQuantile(listErrors(selectPublished(slowness, 'avg_latency'), 'avg_latency')),
    attacked_median_latency_error: findQuantile(listErrors(slowness, 'latency_p50')),
    attacked_medians_doubled: getShare(slowness, 'latency_p50', ({ value }, truth) => value >= 2 * truth.latency_p50),
    attacked_pairs_published: getShare(erasure, 'total_samples'),
  };
}

const hasDominant = (counts: readonly number[], share: number): boolean => Math.max(...counts) > share * sum(counts);

/** Errors are against the counted values. An attacker replaces one router, and the others' requests are the truth. */
export function measureUnevenFleet({ volumes, profiles }: TrafficSource, options: StudyOptions): StudyResult {
  const { routers, owners, traffic, scored, scoresPerPair, repetitions: fleets, seed } = options;
  const random = uniform(hashSeed(`${seed}/fleets`));
  // A separate stream lets every value of scoresPerPair have the same fleets.
  const scoreRandom = uniform(hashSeed(`${seed}/scores`));
  const shareRandom = uniform(hashSeed(`${seed}/shares`));
  const centsRandom = uniform(hashSeed(`${seed}/cents`));
  const loneRandom = uniform(hashSeed(`${seed}/lone`));
  const loneNoise = unsafeSeededRandom(`${seed}/lone`);
  const noise = unsafeSeededRandom(seed);
  const furtherNoise = unsafeSeededRandom(`${seed}/further`);
  const planned = planRound(MODELS, owners, routers, noise, { maxScores: options.maxScoresPerPair });
  const { layout, shareVariance } = planned;
  const { vectors, costs, allowanceRequests } = buildAttacks(layout, shareVariance);
  const select = createSelector(planned, random);
  const honest: HonestPairSample[] = [];
  const attacked: Record<string, PairSample[]> = {};
  for (let fleet = 0; fleet < fleets; fleet++) {
    const counts = Array.from({ length: routers }, () =>
      select(traffic * volumes[Math.floor(random() * volumes.length)]),
    );
    const shares = counts.map(() => drawScoredShare(options, shareRandom));
    const shuffled = shuffle([...profiles], random);
    for (const [k, key] of layout.keys.entries()) {
      const round = { ...planned, layout: { ...layout, keys: [key] } };
      const profile = shuffled[k % shuffled.length];
      const requests = counts.map((byPair, r) => ({ ...byPair[k], share: shares[r] }));
      const [all, others] = [requests, requests.slice(1)].map((members) => {
        const counted = members.map((member) => member.counted);
        const rows = drawRequests(key, profile, sum(counted), random);
        const sums = sumPair(round, rows, counted);
        const scored = members.map((member) =>
          addRouterScores(round.layout, sums, member, { share: member.share, scoresPerPair }, scoreRandom),
        );
        const allScores = scored.map(({ scores }) => scores);
        const quality = sum(scored.map(({ points }) => points)) / sum(allScores);
        return { truth: computeStatistics(rows, quality), sums, counted, allScores };
      });
      const lone = all.sums.map((units, f) => (layout.fields[f].name.startsWith('quality') ? 0 : units));
      const busiest = requests[all.counted.indexOf(Math.max(...all.counted))];
      addRouterScores(round.layout, lone, busiest, { share: busiest.share, scoresPerPair }, loneRandom);
      honest.push({
        loneScorer: Array.from({ length: NOISE_DRAWS }, () => publishPair({ ...round, noise: loneNoise }, lone)),
        truth: all.truth,
        isDominated: hasDominant(all.counted, DOMINANT_SHARE.requests),
        isQualityDominated: hasDominant(all.allScores, DOMINANT_SHARE.scores),
        expected: { success_rate: SUCCESS_RATE, avg_latency: getMeanLatency(profile) },
        displays: Array.from({ length: NOISE_DRAWS }, () => publishPair(round, all.sums)),
        week: publishRounds({ ...round, noise: furtherNoise }, all.sums, WEEK_ROUNDS),
      });
      const { rangedCost, ...costAttacks } = chooseCostAttacks(round, others.sums, costs);
      const ranged = publishPair({ ...round, noise: furtherNoise }, others.sums, rangedCost);
      (attacked.rangedCost ??= []).push({ truth: others.truth, displays: [ranged] });
      for (const [name, vector] of Object.entries({ ...vectors, ...costAttacks }))
        (attacked[name] ??= []).push({ truth: others.truth, displays: [publishPair(round, others.sums, vector)] });
      const [{ counted: mistaken }] = requests;
      const cents = sumPair(round, drawRequests(key, convertToCents(profile), mistaken, centsRandom), [mistaken]);
      const withCents = others.sums.map((units, f) => units + cents[f]);
      (attacked.cents ??= []).push({ truth: others.truth, displays: [publishPair(round, withCents)] });
    }
  }
  return {
    routers,
    fleets,
    traffic,
    scored,
    scores_per_pair: scoresPerPair,
    scored_up_to: options.scoredUpTo ?? scored,
    max_scores_per_pair: findScoreLimit(layout.fields) ?? null,
    requests_per_pair: layout.max_requests_per_pair,
    quota: planned.quota?.quota ?? null,
    min_routers_per_pair: layout.pair_minimum?.routers ?? 1,
    ...summariseHonest(honest),
    noise_allowance_requests: allowanceRequests,
    ...summariseAttacks(attacked),
    ...compareSources(honest, profiles),
  };
}

export function formatUnevenFleet(result: StudyResult): string {
  const { own_errors: _own, ...figures } = result;
  const rows = Object.entries(figures as Figures).map(([name, value]) => [
    name,
    value === null ? 'none' : String(Number(value.toPrecision(4))),
  ]);
  return [
    'Errors describe the median pair, and are fractions unless they are in points. A withheld value counts as 100%.',
    '',
    table(['statistic', 'value'], rows),
    '',
    "A member's own requests and the fleet, as estimates of the model's expected values:",
    '',
    formatSourceErrors(result),
  ].join('\n');
}
