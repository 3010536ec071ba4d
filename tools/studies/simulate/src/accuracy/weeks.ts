/** Measures which values reach a result in consecutive rounds, without and with carried totals. */
import { sumRows } from '@secagg/fixtures/noisy-round';
import { RoundSeries } from '@secagg/protocol/internal/local/carry-model';
import { drawCount } from '@secagg/sandbox/regressions/traffic';
import { getMean, sum } from '@secagg/sandbox/statistics';
import { splitSignalKey } from '@secagg/schema';
import { type DisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { getPairLimit } from '@secagg/schema/internal/layout/signed-pairs';
import { CARRIED_VALUES, isValueClosed } from '@secagg/schema/internal/layout/spans';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { hashSeed, type Uniform, uniform, unsafeSeededRandom } from '@secagg/test-support/random';
import { tabulate } from '../publish';
import { type Display, displayPairs, planRound, type RecommendedRound, toModel } from './recommended-round';
import { type StudyOptions } from './uneven-fleet';
import { addRouterScores, drawScoredShare } from './uneven-scores';
import { GOOD_SHARE, SUCCESS_RATE } from './uneven-traffic';
import { type Fleets, type FleetVolumes } from './weeks-traffic';

const DAYS = 84;
/** A value counts for this long after its round. The study measures each day of the last such stretch. */
const FRESH_DAYS = 28;

interface WeeksOptions extends StudyOptions {
  readonly periodDays: number;
}

/** One router's data of one pair in one period. */
interface PairPeriod {
  readonly vector: Float64Array;
  readonly counted: number;
  readonly successes: number;
}

/** Each statistic is the mean of its samples, which are 0 or 1. */
type Samples = Record<
  'shared' | 'pairs' | 'shared_pairs' | 'quality' | 'count_coverage' | 'success_coverage' | 'quality_coverage',
  number[]
>;
type Row = { readonly fleet: string; readonly carry: boolean } & Record<keyof Samples, number | null>;

function drawPairPeriod(
  { layout: whole, quota, noise }: RecommendedRound,
  key: string,
  mean: number,
  scoring: Parameters<typeof addRouterScores>[3],
  random: Uniform,
): PairPeriod {
  const layout = { ...whole, keys: [key] };
  const retained = Math.min(drawCount(mean, random), quota?.quota ?? Infinity);
  const counted = Math.min(retained, getPairLimit(layout, key));
  const successes = Math.max(0, counted - drawCount((1 - SUCCESS_RATE) * counted, random));
  const names = splitSignalKey(key);
  const rows = [
    [{ ...names, success: true, latency_s: 1 }, successes],
    [{ ...names, success: false }, counted - successes],
  ] as const;
  const { sums: vector } = sumRows(layout, rows, 0, noise);
  addRouterScores(layout, vector, { counted, uncounted: retained - counted }, scoring, random);
  limitPresence(layout, vector);
  return { vector, counted, successes };
}

/** @param span each router's periods */
function checkRequests(display: Display, span: readonly (readonly PairPeriod[])[], limit: number, samples: Samples) {
  const routers = span.map((periods) => {
    const counted = sum(periods.map((period) => period.counted));
    const weight = Math.min(counted, limit);
    return { weight, successes: (weight * sum(periods.map((period) => period.successes))) / Math.max(1, counted) };
  });
  const count = sum(routers.map(({ weight }) => weight));
  const rate = sum(routers.map(({ successes }) => successes)) / count;
  samples.count_coverage.push(...checkInterval(display('total_samples'), count));
  samples.success_coverage.push(...checkInterval(display('success_rate'), rate));
}

const checkInterval = (shown: DisplayedValue | undefined, truth: number): number[] =>
  shown ? [Number(shown.low <= truth && truth <= shown.high)] : [];

/** Runs one fleet, and adds its results to `samples`. */
function runFleet(volumes: FleetVolumes, carry: boolean, options: WeeksOptions, samples: Samples): void {
  const { owners, traffic, periodDays, scoresPerPair, seed } = options;
  const models = volumes[0][0].map((_, pair) => `model-${pair}`);
  const changes = { maxScores: options.maxScoresPerPair, carry };
  const round = planRound(models, owners, volumes.length, unsafeSeededRandom(seed), changes);
  const { layout } = round;
  const random = uniform(hashSeed(seed));
  const scorings = volumes.map(() => ({ share: drawScoredShare(options, random), scoresPerPair }));
  const getMeanRequests = (router: number, pair: number, fromDay: number, days: number): number =>
    traffic *
    sum(Array.from({ length: days }, (_, d) => volumes[router][(fromDay + d) % volumes[router].length][pair] ?? 0));

  const series = new RoundSeries(toModel(round), round.noise);
  const history: PairPeriod[][][] = volumes.map(() => layout.keys.map(() => []));
  const openedDays = layout.keys.map(() => ({ requests: [] as number[], scores: [] as number[] }));
  for (let day = periodDays; day <= DAYS; day += periodDays) {
    const vectors = history.map((pairs, router) => {
      const vector = new Float64Array(layout.keys.length * layout.fields.length);
      for (const [k, key] of layout.keys.entries()) {
        const mean = getMeanRequests(router, k, day - periodDays, periodDays);
        const period = drawPairPeriod(round, key, mean, scorings[router], random);
        pairs[k].push(period);
        vector.set(period.vector, k * layout.fields.length);
      }
      return { vector, routers: 1 };
    });
    const { published, carried } = series.run((day - periodDays) * DAY_MS, day * DAY_MS, vectors);
    for (const [k, opened] of openedDays.entries())
      for (const value of CARRIED_VALUES)
        if (!isValueClosed(layout, published.source.sums, k, value)) opened[value].push(day);

    const displays = carried ? displayPairs(round, [published]) : [];
    for (const { key: k, requests, scores } of carried?.keys ?? []) {
      const span = history.map((pairs) => pairs[k].slice(-requests - 1));
      if (requests > 0) checkRequests(displays[k], span, getPairLimit(layout, layout.keys[k]), samples);
      if (scores > 0) samples.quality_coverage.push(...checkInterval(displays[k]('quality_score'), GOOD_SHARE));
    }
  }

  for (const [k, opened] of openedDays.entries()) {
    const users = volumes.filter((_, router) => getMeanRequests(router, k, 0, FRESH_DAYS) >= 1).length;
    for (let day = DAYS - FRESH_DAYS + 1; users > 0 && day <= DAYS; day++) {
      const isFresh = (days: readonly number[]): number =>
        Number(days.some((at) => at <= day && day - at <= FRESH_DAYS));
      samples.shared.push(Number(users >= 3));
      samples.pairs.push(isFresh(opened.requests));
      samples.quality.push(isFresh(opened.scores));
      if (users >= 3) samples.shared_pairs.push(isFresh(opened.requests));
    }
  }
}

export function measureWeeks(fleets: Fleets, options: WeeksOptions): { readonly rows: readonly Row[] } {
  const rows = Object.entries(fleets).flatMap(([fleet, repetitions]) =>
    [false, true].map((carry) => {
      const samples: Samples = {
        ...{ shared: [], pairs: [], shared_pairs: [], quality: [] },
        ...{ count_coverage: [], success_coverage: [], quality_coverage: [] },
      };
      for (const [i, volumes] of repetitions.entries())
        runFleet(volumes, carry, { ...options, seed: `${options.seed}/${i}` }, samples);
      const means = Object.entries(samples).map(([name, values]) => [name, values.length > 0 ? getMean(values) : null]);
      return { fleet, carry, ...(Object.fromEntries(means) as Record<keyof Samples, number | null>) };
    }),
  );
  return { rows };
}

export function formatWeeks({ rows }: ReturnType<typeof measureWeeks>): string {
  const show = (name: keyof Samples) => (row: Row) =>
    row[name] === null ? 'none' : `${(100 * row[name]).toFixed(1)}%`;
  return [
    `The shares of used pairs with a value that is at most ${FRESH_DAYS} days old, and of carried values whose interval covers the truth:`,
    '',
    tabulate(rows, {
      fleet: (row) => row.fleet,
      carry: (row) => (row.carry ? 'on' : 'off'),
      pairs: show('pairs'),
      'pairs that three routers use': show('shared'),
      'of those, with a value': show('shared_pairs'),
      quality: show('quality'),
      'covered counts': show('count_coverage'),
      'covered success rates': show('success_coverage'),
      'covered qualities': show('quality_coverage'),
    }),
  ].join('\n');
}
