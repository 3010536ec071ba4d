/** Tests the regression feature on a real database, with daily rounds of which the core retains only 30. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createTasks } from '@secagg/fixtures/tasks';
import { type RouterNodeStatus } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { Database } from '@secagg/journal/sqlite';
import { createMetrics } from '@secagg/metrics';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { startRegressions } from '@secagg/node-regressions/main';
import { openRegressions } from '@secagg/node-regressions/worker';
import { buildRegressionReport } from '@secagg/regressions/report';
import { summariseRound } from '@secagg/regressions/summary';
import { RETAINED_ROUNDS } from '@secagg/regressions/track';
import { until } from '@secagg/test-support/wait';
import { QUALITY_FIELD_OPTIONS, defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { observationMigrations } from '../../src/store/observations/observation-migrations';

const FIRST_DEGRADED = 12;
const fields = defaultFields(QUALITY_FIELD_OPTIONS);
const range = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, i) => first + i);

function createRound(round: number, models = 1): KnownRound {
  const layout = { keys: range(1, models).map((i) => `m${i}:chat`), fields };
  const means: Record<string, number> = { samples: 1, successes: round < FIRST_DEGRADED ? 0.9 : 0.6 };
  const row = fields.map(({ name, scale, centre_units }) =>
    name in means ? 5000 * (means[name] * scale - centre_units) : 0,
  );
  const source = {
    kind: 'sums',
    layout,
    sums: Float64Array.from(layout.keys.flatMap(() => row)),
    noiseVariance: 0,
  } as const;
  return {
    cluster: 'a',
    round,
    timeMs: round * 86_400_000,
    participants: 6,
    layout,
    source,
    isOfUse: true,
    isOurs: true,
  };
}

const replay = (last: number) =>
  buildRegressionReport(range(1, last).map((round) => summariseRound(createRound(round))));

let database: Database;
let rounds: KnownRound[];

beforeEach(() => {
  database = Database.open(join(mkdtempSync(join(tmpdir(), 'regressions-')), 'observations.db'), observationMigrations);
  rounds = [];
});
afterEach(() => database.close());

function start({ cluster = 'a', missed = [] as number[] } = {}) {
  const { jobs } = openRegressions({ database, listRounds: () => ({ rounds, totals: [] }) });
  const continueUpdate = jest.fn(async (name: string) => jobs.continueUpdate(name));
  const metrics = createMetrics({ app: 'router-node', processMetrics: false });
  const checks: (() => readonly Condition[])[] = [];
  const feature = startRegressions({
    config: { cluster },
    jobs: { continueUpdate },
    tasks: createTasks(),
    metrics,
    warnings: { raise: jest.fn(), addDetector: (check) => checks.push(check) },
    listMemberChanges: () => [],
    listModels: () => new Set(),
    listMissedRounds: () => missed,
  });
  feature.onRound?.();
  const request = () => feature.routes[0].handle({} as never);
  return {
    feature,
    metrics,
    continueUpdate,
    request,
    listWarnings: () => checks.flatMap((check) => check()),
    listProblems: () =>
      [feature.listAlarms, feature.listConditions].flatMap((list) => list?.({} as RouterNodeStatus) ?? []),
    async verify(numbers: readonly number[], models?: number) {
      for (const round of numbers) {
        rounds = [createRound(round, models), ...rounds].sort((a, b) => b.round - a.round).slice(0, 30);
        feature.onRound?.();
        await request();
      }
    },
  };
}

it('retains a regression that became a new level, across restarts', async () => {
  for (const first of [1, 31, 61]) await start().verify(range(first, first + 29));
  const { feature } = start();
  expect(await feature.getStatus?.()).toMatchObject({ regressions: { active: 0 } });
  expect(feature.getReport()).toMatchObject({ new_levels: [expect.anything()] });
  expect(feature.getReport()).toMatchObject(replay(90));
  expect(database.get('SELECT count(*) FROM round_summary')).toEqual([RETAINED_ROUNDS]);
});

it('reaches the same report if missed rounds arrive latest first', async () => {
  const node = start();
  await node.verify([...range(1, 9), ...range(10, 35).reverse(), 36]);
  expect(node.feature.getReport()).toMatchObject(replay(36));
});

it("starts from the core's rounds after an upgrade", async () => {
  rounds = range(1, 20).map((round) => createRound(round));
  const node = start();
  await node.request();
  expect(node.feature.getReport()).toMatchObject(replay(20));
});

it('ignores the history of a former cluster', async () => {
  await start().verify(range(1, 30));
  rounds = [];
  const node = start({ cluster: 'b' });
  await node.request();
  expect(node.feature.getReport()).toMatchObject({ rounds: [], regressions: [] });
});

it('computes nothing for a request', async () => {
  const node = start();
  await node.verify([1]);
  node.continueUpdate.mockClear();
  await Promise.all([node.request(), node.feature.getStatus?.()]);
  expect(node.continueUpdate).not.toHaveBeenCalled();
});

it('notes missed rounds until new rounds have replaced them', async () => {
  const node = start({ missed: [19, 18, 20] });
  await node.verify([20]);
  expect(node.listProblems()).toMatchObject([{ severity: 'note', detail: expect.stringContaining('from 18 to 19') }]);
  await node.verify(range(21, 19 + RETAINED_ROUNDS));
  expect(node.listProblems()).toEqual([]);
});

it('warns while it cannot store a round, and then recovers', async () => {
  const node = start();
  database.run('PRAGMA query_only = ON');
  await expect(node.verify([1])).rejects.toMatchObject({ code: 'unavailable' });
  expect(node.listWarnings()).toMatchObject([{ reason: 'regressions_outdated' }]);
  database.run('PRAGMA query_only = OFF');
  await until(() => node.listWarnings().length === 0);
  expect(database.all('SELECT round FROM round_summary')).toEqual([[1]]);
});

it('limits the labels and problems if every model degrades', async () => {
  const node = start();
  await node.verify(range(6, FIRST_DEGRADED), 60);
  node.feature.refreshGauges?.();
  const series = (await node.metrics.exposition()).match(/^secure_agg_model_regressions.*/gm);
  expect(series).toHaveLength(51);
  expect(series?.at(-1)).toContain('model="(other)",measure="success"} 10');
  expect(node.listProblems()?.at(-1)?.detail).toContain('60 regressions, of which 10');
});

it('reports a catalogue that is too large to test', async () => {
  const node = start();
  await node.verify([1], 2049);
  expect((await node.feature.getStatus?.())?.regressions?.detection).toContain('more than 2048');
});
