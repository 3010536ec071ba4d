/** Builds the table from what the services would serve. The sums are exact, but declare noise. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { buildRegressionReport } from '@secagg/regressions/report';
import { summariseRound } from '@secagg/regressions/summary';
import { type RoundLayout } from '@secagg/schema';
import { encodeObservation } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type Regression } from '@secagg/schema/internal/regression-report';
import { listDifferingPairs } from './changed-values';
import { explainDashes, listDashReasons } from './dashes';
import { type FleetRow, listFleetRows, listMissingTasks } from './fleet-rows';
import { type ColumnName } from './rows';
import { describeGaps, explainColumn, explainValues } from './table-notes';
import { getRowKey, groupByTask, needsGroups } from './task-groups';

const KEYS = ['a', 'b', 'c'].flatMap((model) => ['chat', 'code', 'general'].map((task) => `${model}:${task}`));
const pairs = { models: ['a'], maxRequests: 2500, minimum: { routers: 3, requests: 400 } };
const fields = buildSignedFields(createSignedLayout({ pairs }));
const layout = { keys: KEYS, fields, max_requests_per_router: 50_000 } as RoundLayout;
const COUNT_ERROR = 45;
const stored = { signal: { cluster_hash: 'ab' }, privacy: { unit: 'request' } } as PublishedSignal;

/** The requests of each pair. Other pairs are closed. All models are equal, and code is the harder task. */
type Traffic = Readonly<Record<string, number>>;

function sumPair(key: string, requests: number, scored: number): number[] {
  const [model, task] = key.split(':');
  const [rate, latency_s] = task === 'code' ? [0.8, 16] : [0.98, 2];
  const parts = [
    [{ success: true }, rate * requests - scored],
    [{ success: true, quality: 0.8, cost_usd: 2, tokens: 1e6 }, scored],
    [{ success: false }, (1 - rate) * requests],
  ] as const;
  const vectors = parts.map(([row, count]) => {
    const vector = new Float64Array(fields.length);
    encodeObservation(layout, { model, task, latency_s, ...row }, vector);
    return vector.map((units) => Math.round(units * count));
  });
  return fields.map((_, i) => vectors.reduce((sum, vector) => sum + vector[i], 0));
}

/** @param scoredRound the only round in which some requests have a score and a cost */
function simulate(length: number, getTraffic: (round: number) => Traffic, scoredRound?: number) {
  const rounds = Array.from({ length }, (_, i) => {
    const round = length - i;
    const sums = KEYS.flatMap((key) => {
      const requests = getTraffic(round)[key] ?? 0;
      return sumPair(key, requests, requests && round === scoredRound ? 500 : 0);
    });
    const noiseVariance = (COUNT_ERROR * fields[0].scale) ** 2;
    const source = { kind: 'sums', sums: Float64Array.from(sums), noiseVariance } as const;
    return { round, timeMs: 1000 * round, participants: 6, layout, source };
  });
  return { report: buildRegressionReport(rounds.map(summariseRound)), result: serveSignal(stored, rounds) };
}

const mapRows = <T>(rows: readonly FleetRow[], read: (row: FleetRow) => T): Record<string, T> =>
  Object.fromEntries(rows.map((row) => [getRowKey(row), read(row)]));
const readColumn = (rows: readonly FleetRow[], column: ColumnName): Record<string, string | undefined> =>
  mapRows(rows, ({ cells }) => cells[column]?.sortValue?.toFixed(2));

describe('when equal models have different mixes of tasks', () => {
  const sources = simulate(2, () => ({ 'a:chat': 9000, 'a:code': 2000, 'b:chat': 1000, 'b:code': 9000 }));
  const rates = { 'a:chat': '0.98', 'a:code': '0.80', 'b:chat': '0.98', 'b:code': '0.80' };

  it('shows equal values, and omits the empty task', () => {
    expect(readColumn(listFleetRows(sources), 'success_rate')).toEqual(rates);
  });

  it('shows equal values from the report if rounds cannot be pooled', () => {
    const rows = listFleetRows({ ...sources, result: { ...sources.result, pooled: undefined } });
    expect(readColumn(rows, 'success_rate')).toEqual(rates);
    expect(rows[0].cells).toMatchObject({
      success_rate: { detail: expect.stringContaining('round') },
      total_samples: { sortValue: 18_000 },
    });
  });

  it('ranks within each task, with the busiest task first', () => {
    const groups = groupByTask(listFleetRows(sources), { by: 'total_samples', isAscending: true });
    expect(groups.flat().map(getRowKey)).toEqual(['a:code', 'b:code', 'b:chat', 'a:chat']);
  });

  it('has a latency distribution for each pair', () => {
    const bars = sources.result.pooled?.pairs?.['a:code'].latency_distribution;
    expect(bars?.filter(({ share }) => share > 0)).toEqual([{ latency_s: 16, share: 1 }]);
  });

  it('shows an own success only on the row of its task', () => {
    const entry = { model: 'a', requests: 10, success_rate: 0.7 };
    const own = { models: [entry], pairs: [{ ...entry, task: 'code' }] };
    expect(readColumn(listFleetRows({ ...sources, own }), 'own_success')).toEqual({ 'a:code': '0.70' });
  });

  it.each([
    ['a', 'code', ['a:code']],
    ['a', null, ['a:chat', 'a:code']],
    ['a', 'general', ['a:general']],
    ['c', null, ['c:']],
  ])('marks a regression of %s on the task %s', (model, task, keys) => {
    const report = { ...sources.report, regressions: [{ model, task } as Regression] };
    const rows = listFleetRows({ ...sources, report });
    expect(rows.filter(({ regressions }) => regressions.length > 0).map(getRowKey)).toEqual(keys);
  });
});

describe('when a slow task opens in every fourth round', () => {
  const sources = simulate(28, (round) => ({ 'a:chat': 9000, 'a:code': round % 4 === 0 ? 9000 : 0 }));
  const rows = listFleetRows(sources);

  it('has a flat history for each task if the rounds cannot be pooled', () => {
    const readLatencies = ({ series }: FleetRow): Set<number> =>
      new Set(series.find(({ measure }) => measure === 'latency')?.history?.values);
    expect(mapRows(listFleetRows({ report: sources.report }), readLatencies)).toEqual({
      'a:chat': new Set([2]),
      'a:code': new Set([16]),
    });
  });

  it('states the rounds of that task on its row', () => {
    expect(mapRows(rows, ({ coverage }) => coverage)).toEqual({ 'a:code': '7 of 28 rounds' });
  });

  it('explains what the values describe', () => {
    expect(explainValues(sources.result)).toContain('busy routers and busy hours');
  });

  it('explains the limit on requests only at their column', () => {
    expect(explainColumn('total_samples', rows, sources.result)).toContain('limited number of requests');
    expect(explainColumn('success_rate', rows, sources.result)).not.toContain('limited number of requests');
  });
});

describe('when only one round has scores and costs', () => {
  it.each([60, 9])('names round %i instead of the withheld values', (round) => {
    const [{ cells }] = listFleetRows(simulate(60, () => ({ 'a:chat': 9000 }), round));
    const hint = { text: '–', detail: ` round ${round} has a value` };
    expect([cells.quality_score, cells.cost_efficiency]).toEqual([hint, hint]);
  });

  it('shows the value in a short period', () => {
    const rows = listFleetRows(simulate(2, () => ({ 'a:chat': 9000 }), 2));
    expect(readColumn(rows, 'quality_score')).toEqual({ 'a:chat': '0.80' });
  });
});

it('lists a pair that only a single round publishes', () => {
  const [{ cells }] = listFleetRows(simulate(28, (round) => ({ 'a:chat': round === 5 ? 600 : 1 })));
  expect(cells.success_rate?.detail).toBe(' round 5 has a value');
});

describe('when models have a total, but no published pair', () => {
  const sources = simulate(1, () => ({ 'a:chat': 180, 'a:code': 180, 'b:chat': 200, 'b:code': 200, 'c:chat': 900 }));
  const rows = listFleetRows(sources);

  it.each([true, false])('lists them last and by name (ascending: %s)', (isAscending) => {
    const groups = groupByTask(rows, { by: 'total_samples', isAscending });
    expect(groups.flat().map(getRowKey)).toEqual(['c:chat', 'a:', 'b:']);
  });

  it('plots nothing for them', () => {
    expect(mapRows(rows, ({ series }) => series.length)).toMatchObject({ 'a:': 0, 'b:': 0 });
  });

  it('warns against comparing them', () => {
    expect(describeGaps(rows, sources.report, sources.result)).toContain('do not compare');
  });
});

it('has no headings if the fleet uses one task', () => {
  expect(needsGroups(listFleetRows(simulate(1, () => ({ 'a:chat': 900, 'b:chat': 900 }))))).toBe(false);
});

describe('when a model has withheld tasks', () => {
  const listMissing = (traffic: Traffic, changes: Partial<PublishedSignal> = {}): string[] =>
    listMissingTasks({ ...simulate(1, () => ({ 'a:chat': 900, ...traffic })).result, ...changes }, 'a');

  it('omits an unused general task', () => expect(listMissing({})).toEqual(['code']));

  it('lists it if another model publishes it', () =>
    expect(listMissing({ 'b:general': 900 })).toEqual(['code', 'general']));

  it('lists it if it reached the minimum per pair', () =>
    expect(listMissing({ 'b:general': 9 }, { pair_minimum: pairs.minimum })).toEqual(['code', 'general']));

  it('omits it if the fleet decrypts every pair', () => expect(listMissing({ 'a:general': 1 })).toEqual(['code']));
});

it('gives each dash its own reason', () => {
  const sources = simulate(1, () => ({ 'a:chat': 9000 }));
  const withheld = [
    { key: 'b:chat', reason: 'few_routers' },
    { key: 'a:chat', measure: 'quality_score', reason: 'few_suppliers' },
    { key: 'a:chat', measure: 'cost_efficiency', reason: 'noise' },
  ] satisfies PublishedSignal['withheld'];
  const columns = ['success_rate', 'quality_score', 'cost_efficiency'] as const;
  const { cells } = explainDashes(listFleetRows(sources)[0], columns, { ...sources.result, withheld });
  expect(columns.map((column) => cells[column]?.gap?.label)).toEqual([undefined, 'encrypted', 'too noisy']);
  expect(listDashReasons(cells)).toEqual([
    expect.stringMatching(/Quality.*fewer than two routers/),
    expect.stringMatching(/USD.*noise/),
  ]);
});

it('requests only the histories of pairs whose last day differs', () => {
  const sources = simulate(2, () => ({ 'a:chat': 9000, 'b:chat': 9000 }));
  const recent = structuredClone(sources.result);
  recent.signal.reward_signals['b:chat'].success_rate = 0.5;
  Object.assign(recent.details['b:chat'].unclamped, { success_rate: 0.5 });
  expect(listDifferingPairs(listFleetRows(sources), recent)).toEqual(['b:chat']);
});
