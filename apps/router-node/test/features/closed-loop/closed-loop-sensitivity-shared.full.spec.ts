/**
 * Extends the closed loop to shared comparisons. A node shares comparisons and runs private tests, its own calls return
 * through the log, and routed requests follow its private state. Two histories have the same coins, and differ in their
 * first request. That request has its own task and pair, so that the other keys contain only the other requests.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { createTasks } from '@secagg/fixtures/tasks';
import { GatewayClient } from '@secagg/gateway-client';
import { type ComparisonHost, ComparisonService } from '@secagg/node-comparison/comparison-service';
import { comparisonSettings, type EnabledSettings, type SharingSettings } from '@secagg/node-comparison/settings';
import { SharingService } from '@secagg/node-comparison/sharing/sharing-service';
import { random, uniform } from '@secagg/test-support/random';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import {
  createCompletion,
  createPayload,
  MOCK_KEY,
  type MockReply,
  startMockGateway,
} from '@secagg/test-support/mock-gateway';
import * as z from 'zod';
import { CallTags } from '../../../src/worker/ingest/call-tags';
import { ORDINARY, PAIR, SharingStore } from '../../support/sharing-store';
import { useTestFolder } from '../../support/test-directory';

let mockCoins: number[] = [];
let mockDraw = 0;
jest.mock('../../../src/secrets/secret-random', () => ({
  ...jest.requireActual('../../../src/secrets/secret-random'),
  drawUniform: () => mockCoins.shift(),
}));
jest.mock('../../../src/store/observations/sample/draws', () => ({
  ...jest.requireActual('../../../src/store/observations/sample/draws'),
  createDraws: () => () => mockDraw,
}));
jest.setTimeout(300_000);

const MODELS = ['better', 'usual', 'worse'];
const KEYS = buildWatchKeys(MODELS);
const CHANGED = 1005;
const ROUTED = { spend_logs_metadata: { secagg_ranking_id: 'private' } };
const settings = z.object(comparisonSettings).parse({
  compareTraffic: ['all'],
  compareJudge: 'judge',
  compareCandidates: ['better'],
  compareBudgetShare: 1,
  shareModels: MODELS,
});
const folder = useTestFolder();

interface Change {
  readonly payload?: object;
  /** Replaces the replies to the calls about the changed request, by model. */
  readonly replies?: Record<string, MockReply>;
}

/** The round is full, and the daily limit is reached. */
const FULL = { rows: 16, dailyRequests: 12, isolatesCalls: true };
const AMPLE = { ...FULL, rows: 1000, dailyRequests: 1000 };

async function runHistory({ payload, replies }: Change, { rows, dailyRequests, isolatesCalls } = FULL) {
  const mock = await startMockGateway();
  const store = SharingStore.withPairs(mkdtempSync(join(folder(), 'node-')), { models: MODELS, tasks: ['changed'] });
  mock.override = ({ body }) =>
    body.messages.at(-1)!.content.includes(`question ${CHANGED}`) ? replies?.[body.model] : undefined;
  const config = { ...settings, shareDailyRequests: dailyRequests, shareDailyComparisons: dailyRequests / 2 };
  await store.open({ ...config, maxRequestsPerRound: rows });
  await store.runRound({ keys: KEYS });
  const options = { url: mock.url, key: MOCK_KEY, createCallTag: new CallTags(store.identity.secretKey).create };
  const gateways = [new GatewayClient({ ...options, isolatesCalls }), new GatewayClient(options)];
  const tasks = createTasks();
  const sharing = new SharingService(
    { config: config as SharingSettings, jobs: store.jobs, random, tasks },
    gateways[0],
  );
  const host = {
    config,
    random,
    tasks,
    now: () => store.nowMs,
    drawUniform: Math.random,
    hashCaller: String,
    jobs: { saveState: jest.fn() },
  };
  const tests = new ComparisonService(host as unknown as ComparisonHost<EnabledSettings>, gateways[1], undefined);
  await gateways[1].refreshPrices();
  tests.advisor.prices = gateways[1].prices;

  const serve = async (logged: object, coins: number[], draw: number): Promise<void> => {
    [mockCoins, mockDraw] = [coins, Math.floor(draw * 2 ** 32)];
    const summary = await store.report(logged);
    sharing.add(summary);
    tests.addCalls(summary.calls);
    tests.tester.startTests();
    await Promise.all([...sharing.pending, ...tests.tester.running]);
    const own = mock.calls.splice(0).map(({ body }) => createPayload(0, body.model, body.metadata as object));
    mockCoins = own.flatMap(() => [0, 0.9]);
    await store.report(own);
  };
  const times = (latency: number) => ({ startTime: store.nowMs / 1000 - latency, endTime: store.nowMs / 1000 });
  await serve({ ...createPayload(CHANGED), ...times(1), request_tags: ['task:changed'], ...payload }, [0, 0], 0);
  const next = uniform(3);
  for (let index = 1; index <= 36; index++) {
    const privateChoice = MODELS[Math.round(1e5 * tests.advisor.budget.ledger.spentUsd) % MODELS.length];
    const logged = index % 4 === 0 ? createPayload(index, privateChoice, ROUTED) : createPayload(index);
    await serve({ ...logged, ...times(index) }, [next(), 0.34 + 0.65 * next()], next());
  }
  const { [PAIR]: pair, 'usual:changed': row, ...others } = await store.runRound({ keys: KEYS });
  await Promise.all([store.service.close(), ...gateways.map((gateway) => gateway.close())]);
  mock.close();
  const { outcomes } = tests.tester;
  return { others, outcomes, own: { pair, row, outcomes, billUsd: tests.advisor.budget.dailyBillUsd } };
}

// Every request is also sampled for private tests.
beforeEach(
  () =>
    void jest.spyOn(Math, 'random').mockImplementation(
      (
        (next) => () =>
          next() / 5
      )(uniform(4)),
    ),
);
afterEach(() => jest.restoreAllMocks());

const LARGE_BILL: Change = {
  replies: {
    better: { status: 200, headers: { 'x-litellm-response-cost': '500' }, body: createCompletion('better', 'a') },
  },
};

describe('the rows of the other requests', () => {
  let unchanged: Awaited<ReturnType<typeof runHistory>> | undefined;
  beforeEach(async () => void (unchanged ??= await runHistory({})));

  it('fill the round with comparisons and ordinary rows, but no private tests', () => {
    const { others, outcomes } = unchanged!;
    expect(outcomes.win).toBeGreaterThan(0);
    expect(Object.keys(others)).toEqual([...buildWatchKeys(MODELS).slice(1), ORDINARY]);
    expect(Object.values(others).reduce((sum, row) => sum + Math.max(row.samples, row.quality_samples), 1)).toBe(
      FULL.rows,
    );
  });

  it.each<[string, Change]>([
    ['prompt', { payload: { messages: createPayload(0).messages } }],
    ['outcome', { payload: { status: 'failure', error_information: { error_code: '500' } } }],
    ['serving model', { payload: { model_group: 'worse' } }],
    ['bill of a request', { payload: { response_cost: 1000 } }],
    ['bill of a comparison', LARGE_BILL],
    ['verdict', { replies: { judge: '{"winner":"A"}' } }],
    ['malformed verdict', { replies: { judge: 'no idea' } }],
    ['rate limit', { replies: { judge: { status: 429, headers: { 'retry-after': '3600' } } } }],
  ])('do not depend on one %s', async (_, change) => {
    const changed = await runHistory(change);
    expect(changed.own).not.toEqual(unchanged!.own);
    expect(changed.others).toEqual(unchanged!.others);
  });

  it('do not depend on whether one request is routed, below the limits', async () => {
    const [plain, routed] = [await runHistory({}, AMPLE), await runHistory({ payload: { metadata: ROUTED } }, AMPLE)];
    expect([plain.own.pair.quality, routed.own.pair]).toEqual([1, undefined]);
    expect(routed.others).toEqual(plain.others);
  });

  it('would change if the price cap learned from bills', async () => {
    const planted = { ...FULL, isolatesCalls: false };
    expect((await runHistory({}, planted)).others).toEqual(unchanged!.others);
    expect((await runHistory(LARGE_BILL, planted)).others).not.toEqual(unchanged!.others);
  });
});
