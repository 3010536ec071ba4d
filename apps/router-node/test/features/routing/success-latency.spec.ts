/** Follows the latency of successes from the encoder through everything that reads it. */
import { BoundedStatistics } from '@secagg/node-routing/beliefs/bounded-statistics';
import {
  addStatistics,
  noOwnStatistics,
  type OwnStatistics,
  type Prior,
  priorOf,
  priorOptionsSchema,
  type RoundEvidence,
  statisticsOf,
} from '@secagg/priors';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { summariseRound } from '@secagg/regressions/summary';
import { trackRegressions } from '@secagg/regressions/track';
import { type RewardObservation } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { selectCompatible } from '@secagg/schema/internal/layout/pool-rounds';
import { getChangedRequestFactor } from '@secagg/schema/internal/layout/request-distance';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { addBounds } from '@secagg/schema/internal/layout/result-bounds';
import { readRequestCounts } from '../../../src/worker/account/request-counts';
import { createLayout, createRows, KEY, PAIRS, sumRound } from '../../support/summed-rounds';

const [released, signed] = [createLayout(), createLayout({ pairs: PAIRS })];
/** The mean latency is 3 s for the successes, and 1 s for all requests. */
const rows = [...createRows(400), ...createRows(1600, { success: false, latency_s: 0.5 })];
const [before, after] = [sumRound(released, rows, 1), sumRound(signed, rows, 2)];

it('marks only results with the new definition', () => {
  const layouts = [signed, released, createLayout({ pairs: PAIRS, input: 'signals' })];
  expect(layouts.map((layout) => addBounds({}, layout).latency_of)).toEqual(['successes', undefined, undefined]);
});

it('does not pool the two definitions', () => {
  expect(selectCompatible([after, before])).toEqual([after]);
});

it('does not count failures as requests that lack a latency', () => {
  const untimed = readRequestCounts(signed, after.source.sums).find(({ without }) => without === 'latency');
  expect(untimed?.counts[0]).toBeCloseTo(0, 6);
});

it('bounds the distance between any two requests of a pair', () => {
  const vectors = [true, false]
    .flatMap((success) => [0, 3, 4].map((latency_s) => ({ success, latency_s })))
    .flatMap((row) => [undefined, 0, 1].map((quality) => ({ ...row, quality })))
    .flatMap((row) => [undefined, 0, 0.002].map((cost_usd) => ({ ...row, cost_usd })))
    .map((row) => accumulate(signed, createRows(1, row)).vector);
  const distances = vectors.flatMap((a) => vectors.map((b) => Math.hypot(...a.map((value, i) => value - b[i]))));
  const factor = (Math.max(...distances) / requestNorm(signed)) ** 2;
  expect(factor).toBeCloseTo(1.78, 2);
  expect(factor).toBeLessThan(getChangedRequestFactor(signed.fields, 1));
});

describe('regressions', () => {
  const listAlarms = (first: typeof before, later: typeof before): string[] => {
    const summaries = Array.from({ length: 40 }, (_, round) =>
      summariseRound({ ...(round < 32 ? first : later), round, timeMs: round * 21_600_000 }),
    );
    return trackRegressions(summaries).episodes.map(({ measure }) => measure);
  };

  it('do not include a change of the definition', () => {
    expect(listAlarms(before, after)).toEqual([]);
  });

  it('include slower successes', () => {
    const slower = rows.map((row) => ({ ...row, latency_s: 4 * row.latency_s! }));
    expect(listAlarms(after, sumRound(signed, slower))).toEqual(['latency']);
  });
});

describe('priors', () => {
  const options = priorOptionsSchema.parse({});
  const summarise = (requests: readonly RewardObservation[]): OwnStatistics =>
    requests.reduce((total, row) => addStatistics(total, statisticsOf(row)), noOwnStatistics);
  const estimate = (rounds: readonly RoundEvidence[], statistics = summarise(rows)): Prior =>
    priorOf(KEY, { rounds, own: [{ timeMs: 0, statistics }], nowMs: 10, isListed: true }, options);

  it.each([
    ['in a released fleet', [before], 1],
    ['with signed pairs', [after], 3],
    ['after an upgrade', [before, after], 3],
    ['next to an upgraded cohort', [before, { ...after, cluster: TOTALS }], 1],
    ['next to a released cohort', [after, { ...before, timeMs: 3, cluster: TOTALS }], 3],
  ])('use one definition %s', (_, rounds, expected) => {
    const prior = estimate(rounds);
    expect(prior.latency_s?.mean).toBeCloseTo(expected, 2);
    expect(prior.own?.latency_s?.mean).toBeCloseTo(expected, 2);
  });

  it("use an earlier release's latencies only if no request failed", () => {
    const [mixed, successful] = [rows, createRows(400)].map((some) =>
      estimate([after], { ...summarise(some), success_latency: undefined }),
    );
    expect(mixed.own?.latency_s).toBeNull();
    expect(successful.own?.latency_s?.mean).toBeCloseTo(3, 2);
  });

  it("bound one caller's effect on the latency of successes", () => {
    const parts = new Map(['a', 'b', 'c', 'd'].map((caller) => [caller, summarise(rows)]));
    parts.set('slow', summarise(createRows(20_000, { latency_s: 100 })));
    const bounded = new BoundedStatistics({ readSplitBuckets: () => [{ timeMs: 0, parts }] }, 10, options, true);
    bounded.survey(KEY);
    const mean = estimate([after], bounded.readShared(KEY).shared[0].statistics).own?.latency_s?.mean;
    expect(mean).toBeGreaterThan(2.99);
    expect(mean).toBeLessThan(30);
  });
});
