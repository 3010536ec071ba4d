/** Connects both parts of the feature in one thread, with a real database and the real detection rule. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { removeDirectory } from '@secagg/test-support/platform';
import { type RouterNodeStatus } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { Database } from '@secagg/journal/sqlite';
import { type MemberChange } from '@secagg/schema/internal/regression-report';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { createMetrics } from '@secagg/metrics';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type RegressionFeature, startRegressions } from './main';
import { MAX_SUMMARIES } from './retention-limits';
import { openRegressions } from './worker';

const CLUSTER = 'ab'.repeat(32);
const TABLES = `
  CREATE TABLE round_summary (cluster TEXT, round INTEGER, body TEXT, PRIMARY KEY (cluster, round));
  CREATE TABLE regression_checkpoint (cluster TEXT PRIMARY KEY, body TEXT);`;
const layout = { keys: ['a:chat', 'b:chat', 'c:chat'], fields: defaultFields() };

let directory: string;
let database: Database;
let rounds: KnownRound[];
let memberChanges: MemberChange[];
let missed: number[];
let listWarnings: () => readonly Condition[];
let feature: RegressionFeature;

/** Adds rounds in which model `a` has the given success rate, and the other models have 0.95. */
function addRounds(first: number, last: number, successRate: number = 0.95): void {
  const encode = (rate: number): number[] =>
    layout.fields.map(
      ({ name, scale, centre_units }) => 5000 * ((name === 'successes' ? rate : 1) * scale - centre_units),
    );
  const sums = Float64Array.from([successRate, 0.95, 0.95].flatMap(encode));
  const source = { kind: 'sums', layout, sums, noiseVariance: layout.fields[0].scale ** 2 } as const;
  const shared = { cluster: CLUSTER, participants: 6, layout, source, isOfUse: true, isOurs: true };
  for (let round = first; round <= last; round++) rounds.unshift({ ...shared, round, timeMs: round * 86_400_000 });
}

function start(cluster: string = CLUSTER): void {
  const { jobs } = openRegressions({ database, listRounds: () => ({ rounds, totals: [] }) });
  feature = startRegressions({
    config: { cluster },
    jobs: { continueUpdate: (name) => Promise.resolve(jobs.continueUpdate(name)) },
    tasks: new BackgroundTasks({ info: jest.fn(), warn: jest.fn(), error: jest.fn() }),
    metrics: createMetrics({ app: 'router-node', processMetrics: false }),
    warnings: { raise: jest.fn(), addDetector: (check) => (listWarnings = check) },
    listMissedRounds: () => missed,
    listMemberChanges: () => memberChanges,
    listModels: () => new Set(),
  });
}

/** The jobs run in microtasks, so an update finishes before the event loop continues. */
async function update(): Promise<void> {
  feature.onRound?.();
  await new Promise(setImmediate);
}

const countSummaries = (): unknown => database.get('SELECT count(*) FROM round_summary')?.[0];
const listReasons = (list: RegressionFeature['listConditions']): string[] =>
  (list?.({} as RouterNodeStatus) ?? []).map(({ reason }) => reason);
const listProblems = (): string[] => [
  ...listReasons(feature.listAlarms),
  'core',
  ...listReasons(feature.listConditions),
];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-regressions-'));
  database = Database.open(join(directory, 'observations.db'), [{ number: 1, sql: TABLES }]);
  rounds = [];
  missed = [];
  memberChanges = [];
  start();
});

afterEach(() => {
  database.close();
  removeDirectory(directory);
});

describe("when a model's success rate has dropped", () => {
  beforeEach(async () => {
    addRounds(1, 20);
    addRounds(21, 24, 0.5);
    await update();
  });

  it('reports only that model', () => {
    expect(feature.getReport()?.regressions).toMatchObject([{ model: 'a' }]);
  });

  it('adds a change of the members that the node learns later', () => {
    memberChanges = [{ time: new Date(21 * 86_400_000).toISOString(), began: 1, stopped: 1 }];
    expect(feature.getReport()?.regressions).toMatchObject([{ model: 'a', members_changed: memberChanges[0] }]);
  });

  it("lists the regression before the core's problems", () => {
    expect(listProblems()).toEqual(['model_regressed', 'core']);
  });

  it('reports it immediately after a restart, without the original rounds', async () => {
    rounds = [];
    start();
    feature.onRound?.();
    expect(await feature.getStatus?.()).toMatchObject({ regressions: { active: 1 } });
  });

  it('ignores the stored summaries in another cluster', async () => {
    rounds = [];
    start('cd'.repeat(32));
    await update();
    expect(feature.getReport()).toMatchObject({ rounds: [], regressions: [] });
  });
});

describe('when the node has missed rounds', () => {
  it('lists those that are still missing', async () => {
    missed = [3, 2, 1];
    addRounds(3, 4);
    await update();
    expect(feature.getReport()?.unavailable_rounds).toEqual([1, 2]);
    expect(listProblems()).toEqual(['core', 'regression_history_incomplete']);
  });

  it('adds no problem in a cluster without models', async () => {
    missed = [1];
    await update();
    expect(listProblems()).toEqual(['core']);
  });
});

describe('when a write fails', () => {
  beforeEach(async () => {
    addRounds(1, 2);
    jest.spyOn(database, 'insert').mockImplementationOnce(() => {
      throw new Error('disk full');
    });
    await update();
  });

  it('warns that the report is outdated', () => {
    expect(listWarnings()).toMatchObject([{ reason: 'regressions_outdated' }]);
  });

  it('stores the same rounds in the next update', async () => {
    await update();
    expect(countSummaries()).toBe(2);
    expect(listWarnings()).toEqual([]);
  });
});

it('deletes the summaries beyond the retention limit', async () => {
  addRounds(1, 3);
  await update();
  addRounds(4, MAX_SUMMARIES + 3);
  await update();
  expect(countSummaries()).toBe(MAX_SUMMARIES);
});
