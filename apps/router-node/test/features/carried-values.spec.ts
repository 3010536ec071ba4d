/** Feeds the features with simulated weeks of a fleet of six that carries totals, whose true values are known. */
import { createCarryingFleet } from '@secagg/fixtures/carrying-rounds';
import { createSignedRoundLayout, planShareVariance, type Rows, sumRows } from '@secagg/fixtures/noisy-round';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { compareWithOthers } from '@secagg/node-own-comparison/compare-with-others';
import { listLowerModels } from '@secagg/node-own-comparison/lower-models';
import { PriorCalculator } from '@secagg/node-routing/beliefs/prior-calculator';
import { type OwnRequests } from '@secagg/node-routing/store/own-requests';
import { addStatistics, noOwnStatistics, type Prior, priorOptionsSchema, statisticsOf } from '@secagg/priors';
import { computePublishedPriors } from '@secagg/priors/internal/trial/published-priors';
import { buildRegressionReport } from '@secagg/regressions/report';
import { summariseRound } from '@secagg/regressions/summary';
import { type PoolableRound, selectCompatible } from '@secagg/schema/internal/layout/pool-rounds';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { ownComparisonSchema } from '@secagg/schema/internal/own-values';
import { gaussianFrom, uniform } from '@secagg/test-support/random';

const [BUSY, RARE] = ['m:busy', 'm:rare'];
const minimum = { routers: 3, requests: 400, measures: {} };
const pairs = { models: ['m'], maxRequests: 2500, quotas: true, maxScores: 250, minimum };
const signed = createSignedLayout({ pairs: { ...pairs, carry: true } });
const layout = {
  ...createSignedRoundLayout([BUSY, RARE], signed),
  pair_minimum: signed.pairs?.minimum,
  max_requests_per_pair: 2500,
};
const variance = Math.ceil(planShareVariance(layout, 5));
const options = priorOptionsSchema.parse({});
const SEEDS = Array.from({ length: 20 }, (_, i) => i + 1);

/** One member's day with one task. */
interface Traffic {
  readonly requests: number;
  readonly success?: number;
  readonly scores?: number;
  readonly quality?: number;
}
type Workload = (day: number, member: number) => Partial<Record<'busy' | 'rare', Traffic>>;
/** `part` is the vector that member 0 has sent. */
type Round = KnownRound & PoolableRound & { readonly part: Float64Array };

/** Returns the latest round first. Every seventh round carries. */
function simulate(seed: number, days: number, workload: Workload): Round[] {
  const gaussian = gaussianFrom(uniform(seed));
  const draw = (n: number, p: number): number =>
    Math.max(0, Math.min(n, Math.round(n * p + Math.sqrt(n * p * (1 - p)) * gaussian())));
  const drawRows = (task: string, { requests, success = 0.95, scores = 0, quality = 0.8 }: Traffic): Rows => {
    const request = { model: 'm', task, success: true, latency_s: 2 };
    const [failures, good] = [draw(requests, 1 - success), draw(scores, quality)];
    return [
      [{ ...request, success: false }, failures],
      [{ ...request, quality: 1 }, good],
      [{ ...request, quality: 0 }, scores - good],
      [request, requests - failures - scores],
    ];
  };
  const privacy = { noise_variance_numerator: variance, noise_variance_denominator: 1 };
  const runRound = createCarryingFleet({ layout, privacy }, 6);
  return Array.from({ length: days }, (_, i): Round => {
    const vectors = Array.from({ length: 6 }, (_, member) => {
      const rows = Object.entries(workload(i + 1, member)).flatMap(([task, traffic]) => drawRows(task, traffic));
      const { sums } = sumRows(layout, rows, 0, () => new Uint8Array());
      limitPresence(layout, sums);
      return sums;
    });
    const sums = vectors[0].map(() => Math.round(Math.sqrt(6 * variance) * gaussian()));
    const source = { kind: 'sums', layout, sums, noiseVariance: 6 * variance } as const;
    const header = { cluster: 'ab', round: i + 1, participants: 6, epsilon: 0.5, isOurs: true, isOfUse: true };
    return { ...header, ...runRound(i + 1, vectors, sums), layout, source, part: vectors[0] };
  }).reverse();
}

/** The control: a reader that takes every value for that of one round. */
const ignoreSpans = (rounds: readonly Round[]): Round[] => rounds.map((round) => ({ ...round, spans: undefined }));
const readPart = ({ part }: Round): Float64Array => part;

describe('alarms', () => {
  const report = (rounds: readonly Round[]) => buildRegressionReport(rounds.map(summariseRound));

  function listAlarms(rounds: readonly Round[]): string[] {
    const { regressions, ended } = report(rounds);
    return [...regressions, ...ended].map(({ measure, detected }) => `${measure} in round ${detected.round}`);
  }

  it.each<[string, Workload, string[]]>([
    [
      'a span contains an outage that has ended',
      (day) => {
        const success = day === 16 ? 0.3 : 0.95;
        return { busy: { requests: 1000, success }, rare: { requests: day <= 14 ? 300 : 100, success } };
      },
      ['success in round 16'],
    ],
    [
      'the limit on scores gives strict members more weight in a span',
      (day, member) => {
        const scores = (member < 2 ? 20 : 3) * (day <= 14 ? 12 : 5);
        return { busy: { requests: 1000, scores, quality: member < 2 ? 1 : 0 } };
      },
      [],
    ],
  ])('are not false if %s', (_, workload, expected) => {
    const runs = SEEDS.map((seed) => simulate(seed, 22, workload));
    for (const rounds of runs) expect(listAlarms(rounds)).toEqual(expected);
    const falselyAlarmed = runs.filter((rounds) => listAlarms(ignoreSpans(rounds)).length > expected.length);
    expect(falselyAlarmed.length).toBeGreaterThanOrEqual(10);
  });

  it('still test the requests of a round that carries only their scores', () => {
    const rounds = simulate(1, 14, (day) => ({ busy: { requests: 1000, success: day < 14 ? 0.95 : 0.8, scores: 20 } }));
    expect(Object.keys(rounds[0].spans?.[BUSY] ?? {})).toEqual(['scores']);
    expect(listAlarms(rounds)).toEqual(['success in round 14']);
  });

  it('dates the estimates of a weekly value within its span', () => {
    const rounds = simulate(1, 16, (day) => ({ rare: { requests: 100, success: day <= 7 ? 0.95 : 0.6 } }));
    const { models, pairs: listed = [], collapsed_traffic: collapses } = report(rounds);
    const { trend } = models[0].measures.find(({ measure }) => measure === 'success')!;
    expect([trend[0].from.round, trend.at(-1)?.to.round]).toEqual([1, 14]);
    for (const { from, to, low, high } of trend) {
      const truth = (Math.max(0, Math.min(to.round, 7) - from.round + 1) * 0.35) / (to.round - from.round + 1) + 0.6;
      expect([low <= truth, truth <= high]).toEqual([true, true]);
    }
    expect([listed.map(({ task }) => task), collapses]).toEqual([['rare'], []]);
  });

  it('keep their baseline when a fleet adds the term', () => {
    const rounds = simulate(1, 10, (day) => ({ busy: { requests: 1000, success: day < 10 ? 0.95 : 0.8 } }));
    const earlier = { ...layout, fields: buildSignedFields(createSignedLayout({ pairs })) };
    const upgraded = rounds.map((round, age) => (age === 0 ? round : { ...round, layout: earlier, spans: undefined }));
    expect(listAlarms(upgraded)).toEqual(['success in round 10']);
    expect(selectCompatible(upgraded)).toHaveLength(10);
  });
});

describe('priors', () => {
  const readPrior = (rounds: readonly Round[], key: string): Prior =>
    computePublishedPriors(rounds, options).byKey.get(key)!;
  const redate = (round: Round, days: number): Round => ({
    ...round,
    spans: undefined,
    timeMs: round.timeMs - days * 86_400_000,
  });

  it('weights a week like a single round in the middle of that week', () => {
    const [week, ...closed] = simulate(1, 7, () => ({ rare: { requests: 100, scores: 20 } }));
    // The latest round dates the priors.
    const empty = { ...closed[0], round: 8, timeMs: week.timeMs };
    const [carried, middle, latest] = [week, redate(week, 3), redate(week, 0)].map((round) =>
      readPrior([empty, round], RARE),
    );
    expect(carried.mass).toBeCloseTo(middle.mass);
    expect(carried.quality).toEqual(middle.quality);
    expect(carried.mass).toBeLessThan(0.6 * latest.mass);
    expect(carried.requests_per_round?.mean).toBeCloseTo(600, -2);
  });

  it('ages scores by their own span', () => {
    const rounds = simulate(1, 7, () => ({ busy: { requests: 1000, scores: 20 } }));
    const [carried, control] = [rounds, ignoreSpans(rounds)].map((given) => readPrior(given, BUSY));
    expect(carried.mass).toBe(control.mass);
    // Scores have a half-life of 15 days.
    expect(carried.scores! / control.scores!).toBeCloseTo(2 ** (-3 / 15), 1);
  });

  it('does not dismiss a bad week as a brief dip', () => {
    const rounds = simulate(1, 21, (day) => ({
      rare: day <= 14 ? { requests: 300 } : { requests: 100, success: 0.5 },
    }));
    const [carried, control] = [rounds, ignoreSpans(rounds)].map((given) => readPrior(given, RARE).success);
    expect(carried.alpha / (carried.alpha + carried.beta)).toBeLessThan(0.85);
    expect(control.alpha / (control.alpha + control.beta)).toBeGreaterThan(0.9);
  });

  it.each([
    ['reports', true, 0.75],
    ['signals that carry earlier reports', false, 0.5],
  ])("counts the node's own requests once if it sends %s", (_, hasPart, expected) => {
    // The node has half of the requests, and half of its requests fail.
    const rounds = simulate(1, 7, (_, member) => ({
      rare: member ? { requests: 60, success: 1 } : { requests: 300, success: 0.5 },
    }));
    const [good, bad] = [true, false].map((success) => statisticsOf({ success, latency_s: 2 }));
    const statistics = addStatistics(addStatistics(noOwnStatistics, good, 150), bad, 150);
    const own: Partial<OwnRequests> = {
      listKeysSince: () => [RARE],
      readSplitBuckets: () => rounds.map(({ timeMs }) => ({ timeMs, parts: new Map([['', statistics]]) })),
      readPart: (key) => (hasPart ? rounds.find(({ round }) => key.endsWith(String(round)))?.part : undefined),
    };
    const calculator = new PriorCalculator(own as OwnRequests, () => ({ rounds, totals: [] }));
    const request = { keys: [RARE], nowMs: rounds[0].timeMs, options, exploration: 1 };
    const [{ success, mass, own_requests: ownRequests }] = calculator.computeProvisional(request);
    expect(mass).toBeLessThan((hasPart ? 2 : 1.01) * ownRequests);
    expect(Math.abs(success.alpha / (success.alpha + success.beta) - expected)).toBeLessThan(hasPart ? 0.15 : 0.01);
  });
});

describe('the comparison with other members', () => {
  const compare = (rounds: readonly Round[]) => ownComparisonSchema.parse(compareWithOthers('m', rounds, readPart));

  it('does not blame a member that joined after the model became worse', () => {
    const workload: Workload = (day, member) =>
      member > 0 || day > 4 ? { rare: { requests: member ? 80 : 300, success: day > 4 ? 0.7 : 0.97 } } : {};
    for (const seed of SEEDS) {
      const rounds = simulate(seed, 7, workload);
      expect(listLowerModels(ignoreSpans(rounds), readPart)).toHaveLength(1);
      expect(listLowerModels(rounds, readPart)).toEqual([]);
      expect(compare(rounds)).toMatchObject({
        carried_since: '2026-01-01T00:00:00.000Z',
        own: { total_samples: 900 },
        differences: { success_rate: { is_clear: false, is_carried: true } },
      });
    }
  });

  it('compares single rounds if there are any, although the scores were carried', () => {
    const rounds = simulate(1, 7, (_, member) => ({
      busy: { requests: 1000, success: member ? 0.95 : 0.85, scores: 20 },
      rare: { requests: 100, success: member ? 0.5 : 1 },
    }));
    const { success_rate: success, quality_score: quality } = compare(rounds).differences;
    expect([success.is_clear, success.is_carried, quality.is_carried]).toEqual([true, undefined, true]);
    expect(success.value).toBeCloseTo(-0.1, 1);
  });
});
