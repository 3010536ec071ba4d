/** Gives the same rounds to every reader of results, and checks that each reports the limits of a value. */
import { createSignedRoundLayout, planShareVariance, type Rows, sumRows } from '@secagg/fixtures/noisy-round';
import {
  addStatistics,
  noOwnStatistics,
  type OwnBucket,
  priorOf,
  priorOptionsSchema,
  statisticsOf,
} from '@secagg/priors';
import { differenceOf, findModelVersion, recomputePriors } from '@secagg/priors/internal/pack';
import { describeRegression } from '@secagg/regressions/describe';
import { buildRegressionReport } from '@secagg/regressions/report';
import { summariseRound } from '@secagg/regressions/summary';
import { type RoundLayout } from '@secagg/schema';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { THRESHOLD_DEVIATIONS } from '@secagg/schema/internal/layout/presence';
import { presentResult } from '@secagg/schema/internal/layout/present-result';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { unsafeSeededRandom } from '@secagg/test-support/random';

const KEY = 'm:general';
const PAIRS = { models: ['m'], maxRequests: 2500 };
const CALL = { model: 'm', task: 'general', success: true, tokens: 1000 };
const OPTIONS = priorOptionsSchema.parse({});

const createSignalLayout = (latencyBoundSeconds: number): RoundLayout =>
  createSignedRoundLayout(
    [KEY],
    createSignedLayout({ input: 'signals', latencyBoundSeconds, pairs: { ...PAIRS, countsClipping: true } }),
  );
const SIGNALS = createSignalLayout(60);

function createRound(round: number, rows: Rows, layout = SIGNALS, noiseVariance = 6 * planShareVariance(layout, 5)) {
  const source = { ...sumRows(layout, rows, noiseVariance, unsafeSeededRandom(`round ${round}`)), layout };
  return { cluster: 'c', round, timeMs: round * DAY_MS, participants: 6, epsilon: 0.5, layout, source };
}
type Round = ReturnType<typeof createRound>;

const createCalls = (latency: number, cost = 0.01): Rows => [[{ ...CALL, latency_s: latency, cost_usd: cost }, 15_000]];
const estimate = (rounds: Round[], own?: OwnBucket[]) =>
  priorOf(KEY, { rounds, own, nowMs: rounds.length * DAY_MS, isListed: true }, OPTIONS);
const recompute = (rounds: Round[], version: number) =>
  recomputePriors(
    { made_at: new Date(DAY_MS).toISOString(), options: OPTIONS, model_version: version, priors: [] },
    rounds,
  );

describe.each([
  [180, 0.4, true],
  [20, 0.01, false],
])('with calls of %d s and %d USD', (latency, cost, isClipped) => {
  const round = createRound(1, createCalls(latency, cost));

  it('gives the result, the prior and the report the same limit', () => {
    const header = { aggregation_round: 1, cluster_hash: '', timestamp: '', participant_count: 6 };
    const decoded = decodeSums(SIGNALS, round.source.sums, { ...round.source, header });
    const { clipped } = presentResult({ ...decoded, privacy: { unit: 'request' } }, [round]).details[KEY];
    const prior = estimate([round]);
    const series = buildRegressionReport([summariseRound(round)]).models[0].measures.find(
      ({ measure }) => measure === 'latency',
    );
    const marks = [
      clipped?.avg_latency,
      clipped?.cost_efficiency,
      prior.latency_s?.lower_bound,
      prior.cost_usd_per_token?.lower_bound,
      series?.current.is_lower_bound,
    ];
    expect(marks.map(Boolean)).toEqual(marks.map(() => isClipped));
  });

  it("covers the true values with the prior's margins", () => {
    const { latency_s: seconds, cost_usd_per_token: usd } = estimate([round]);
    expect(Math.abs(seconds!.mean - latency)).toBeLessThan(3 * seconds!.standard_deviation);
    expect(Math.abs(usd!.mean - cost / CALL.tokens)).toBeLessThan(3 * usd!.standard_deviation);
  });
});

describe('after a round with clipped latencies', () => {
  const clipped = createRound(1, createCalls(180));

  it('states the clipped mean as the lower bound', () => {
    expect(estimate([clipped]).latency_s?.lower_bound).toBeCloseTo(60, -0.5);
  });

  it("follows the gateway's own requests, even far above the bound", () => {
    const statistics = addStatistics(noOwnStatistics, statisticsOf({ success: true, latency_s: 900 }), 100);
    expect(estimate([clipped], [{ timeMs: DAY_MS, statistics }]).latency_s!.mean / 900).toBeCloseTo(1, 1);
  });

  it('measures the mean in the first round with a higher bound', () => {
    const { latency_s: latency } = estimate([clipped, createRound(2, createCalls(180), createSignalLayout(300))]);
    expect([latency?.lower_bound, latency!.mean / 180]).toEqual([undefined, expect.closeTo(1, 1)]);
  });

  it('still recomputes the priors of version 2', () => {
    const [earlier] = recompute([clipped], 2);
    expect(earlier.latency_s?.mean).toBeCloseTo(60, -0.5);
    expect(findModelVersion([clipped])).toBe(3);
  });
});

it('states version 2 for rounds from which both versions compute the same priors', () => {
  const rounds = [createRound(1, createCalls(180), createSignedRoundLayout([KEY]))];
  const [earlier, latest] = [2, 3].map((version) => recompute(rounds, version));
  expect([findModelVersion(rounds), differenceOf(earlier, latest)]).toEqual([2, undefined]);
});

it.each([
  [180, true],
  [50, false],
])('marks an alarm about a rise to %d s as clipped: %s', (latency, isClipped) => {
  const rounds = Array.from({ length: 12 }, (_, i) => createRound(i + 1, createCalls(i < 10 ? 10 : latency)));
  const { regressions } = buildRegressionReport(rounds.map(summariseRound));
  expect(regressions.map((entry) => describeRegression(entry).includes('may be larger'))).toEqual([isClipped]);
});

describe('when the count of scores only just opened their mean', () => {
  const minimum = { routers: 3, requests: 400, measures: {} };
  const layout = createSignedRoundLayout(
    [KEY],
    createSignedLayout({ pairs: { ...PAIRS, quotas: true, maxScores: 250, minimum } }),
  );
  const scale = layout.fields.find((field) => field.as_presence)!.scale;
  const noiseVariance = (20 * scale) ** 2;
  const scores = 250 + THRESHOLD_DEVIATIONS * 20 + 2;

  /** Returns the share by which the prior of a total is further from one half than without the correction. */
  function measureCorrection(rounds: number, scoresPerRound: number): number {
    const { source, ...round } = createRound(
      1,
      [[{ ...CALL, latency_s: 1, quality: 0.7 }, rounds * scoresPerRound]],
      layout,
      0,
    );
    const fields = layout.fields.map((field) => ({ ...field, as_presence: undefined }));
    const [corrected, plain] = [layout, { ...layout, fields }].map((used) => {
      const total = { ...source, layout: used, noiseVariance: rounds * noiseVariance, rounds };
      return estimate([{ ...round, cluster: TOTALS, source: total }]).quality!.mean - 0.5;
    });
    return corrected / plain - 1;
  }

  it.each([1, 5])('corrects the quality in a total of %i such rounds', (rounds) => {
    expect(measureCorrection(rounds, scores)).toBeGreaterThan(0.1);
  });

  it('leaves a total of rounds with many scores unchanged', () => {
    expect(measureCorrection(5, 3 * scores)).toBeCloseTo(0, 6);
  });
});
