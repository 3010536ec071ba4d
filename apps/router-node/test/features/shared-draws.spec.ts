/** Checks which rows enter a round if the core draws requests for shared comparisons. */
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { GatewayClient } from '@secagg/gateway-client';
import { parseAliases } from '@secagg/gateway-formats/aliases';
import { Database } from '@secagg/journal/sqlite';
import { uniform } from '@secagg/test-support/random';
import { splitSignalKey } from '@secagg/schema';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { createPayload, MOCK_KEY, type MockCall, startMockGateway } from '@secagg/test-support/mock-gateway';
import { CallTags } from '../../src/worker/ingest/call-tags';
import { observationMigrations, OBSERVATIONS_FILE } from '../../src/store/observations/observation-migrations';
import { RankingIds } from '../../src/store/observations/sample/ranking-ids';
import { SharedComparisons } from '../../src/store/observations/sample/shared-comparisons';
import { ORDINARY, PAIR, SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

let mockRandom: () => number;
jest.mock('../../src/secrets/secret-random', () => ({
  ...jest.requireActual('../../src/secrets/secret-random'),
  drawUniform: () => mockRandom(),
}));
jest.setTimeout(300_000);

type Payload = ReturnType<typeof createPayload>;
const WIN = {
  samples: 0,
  successes: 0,
  latency: 0,
  latency_samples: 0,
  quality: 1,
  quality_samples: 1,
  cost: 0,
  cost_samples: 0,
};
const ONE_ORDINARY_ROW = { [ORDINARY]: expect.objectContaining({ samples: 1 }) };
const IMITATED_MARK = { secagg_comparison: `secagg-${'0'.repeat(16)}-${'0'.repeat(24)}` };
const folder = useTestFolder();
let store: SharingStore;
let call: Payload;

const withKey = (payload: Payload, key: string) => ({
  ...payload,
  metadata: { ...payload.metadata, user_api_key_hash: key },
});
const createCalls = (count: number): Payload[] =>
  Array.from({ length: count }, (_, i) => withKey(createPayload(i), `key-${i}`));
const reportByHook = (secagg = {}) => store.report({ ...call, metadata: {}, secagg });

/** Level 0 is the innermost span, and only that span knows the response. */
function reportSpan(level = 0, extra: Record<string, string> = {}) {
  const attributes = {
    'gen_ai.operation.name': 'chat',
    'gen_ai.request.model': 'usual',
    'gen_ai.usage.output_tokens': '100',
    ...(level === 0 && { 'gen_ai.response.id': call.id }),
    ...extra,
  };
  const span = {
    traceId: 'a'.repeat(32),
    spanId: String(level + 1).repeat(16),
    parentSpanId: String(level + 2).repeat(16),
    startTimeUnixNano: `${Math.round(call.startTime * 1000)}000000`,
    endTimeUnixNano: `${Math.round(call.endTime * 1000)}000000`,
    attributes: Object.entries(attributes).map(([key, stringValue]) => ({ key, value: { stringValue } })),
  };
  return store.report({ resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] }, 'traces');
}

/** Logs calls, and lets the first model win every comparison. @returns the number of draws */
async function compare(calls: object = call): Promise<number> {
  const { draws } = await store.report(calls);
  for (const { id } of draws) await store.jobs.settle({ id, outcome: { quality: 1, usd: 0.25 } });
  return draws.length;
}

/** Continues with a new store under another policy, after its first round. */
async function replaceStore(options: Parameters<typeof SharingStore.withPairs>[1]): Promise<void> {
  await store.service.close();
  store = SharingStore.withPairs(mkdtempSync(join(folder(), 'other-')), options);
  await store.open();
  await store.runRound();
}

beforeEach(async () => {
  mockRandom = () => 0;
  call = createPayload(1);
  store = SharingStore.withPairs(folder());
  await store.open();
  await store.runRound();
});
afterEach(() => store.service.close());

describe('a drawn request', () => {
  it('contributes only its verdict, with constants in the other fields', async () => {
    await compare();
    expect(await store.runRound()).toEqual({ [PAIR]: WIN });
    expect(await store.jobs.describe()).toMatchObject({ drawn: 1, completed: 1, contributed: 1, spentUsd: 0.25 });
  });

  it('ignores scores that arrive before and after the verdict', async () => {
    await store.report({ id: call.id, quality: 0.2 }, 'scores');
    await compare();
    expect((await store.report({ id: call.id, quality: 0.3 }, 'scores')).answer.accepted).toBe(1);
    expect(await store.runRound()).toEqual({ [PAIR]: WIN });
  });

  it('contributes nothing if its comparison fails', async () => {
    const { draws } = await store.report(call);
    await store.jobs.settle({ id: draws[0].id, outcome: { failure: 'denied', usd: 0 } });
    expect(await store.runRound()).toEqual({});
  });

  it('contributes to no round if its verdict is late', async () => {
    const { draws } = await store.report(call);
    expect(await store.runRound({}, 'unused')).toEqual({});
    const { failed } = await store.jobs.settle({ id: draws[0].id, outcome: { quality: 1, usd: 0 } });
    expect([failed, await store.runRound()]).toEqual([{ late: 1 }, {}]);
  });

  it('contributes nothing if a restart interrupts its comparison', async () => {
    await store.report(call);
    await store.restart();
    expect([await compare(), await store.runRound()]).toEqual([0, {}]);
    expect(await store.jobs.describe()).toMatchObject({ failed: { interrupted: 1 }, spentUsd: 0.5 });
  });

  it('counts once after an aborted round', async () => {
    await compare();
    await store.runRound({}, 'unused');
    expect([await store.runRound(), await store.runRound()]).toEqual([{ [PAIR]: WIN }, {}]);
    expect((await store.jobs.describe()).contributed).toBe(1);
  });

  it('leaves no prompt in an unencrypted store', async () => {
    await compare();
    const stored = readdirSync(folder()).map((name) => readFileSync(join(folder(), name), 'latin1'));
    expect(stored.join()).toContain('secagg.watch');
    expect(stored.join()).not.toContain('Confidential');
  });

  it('is withdrawn if a later report shows that it was routed', async () => {
    await compare();
    store.nowMs += 1000;
    await reportByHook({ ranking_id: new RankingIds(store.identity.secretKey).create('usual', 0, store.nowMs) });
    expect(await store.runRound()).toEqual({});
  });
});

describe.each([
  ['the hook', () => reportByHook()],
  ['a span', () => reportSpan()],
])('if %s also reports the call', (_, reportOther) => {
  it('replaces the earlier ordinary row', async () => {
    expect((await reportOther()).draws).toEqual([]);
    await compare();
    expect(await store.runRound()).toEqual({ [PAIR]: WIN });
  });

  it('ignores a report after the round', async () => {
    await compare();
    await store.runRound();
    await reportOther();
    expect(await store.runRound()).toEqual({});
  });

  it('does not draw after a round has claimed the ordinary row', async () => {
    await reportOther();
    expect(await store.runRound()).toEqual(ONE_ORDINARY_ROW);
    expect([await compare(), await store.runRound()]).toEqual([0, {}]);
  });
});

describe('if a later span connects a drawn request with an ordinary row', () => {
  it.each(['before', 'after'])('withdraws a row from %s the draw', async (order) => {
    if (order === 'after') await compare();
    expect((await reportSpan(1)).answer.accepted).toBe(1);
    await compare();
    await reportSpan(0);
    expect(await store.runRound()).toEqual({ [PAIR]: WIN });
  });

  it('withdraws the comparison if a round has used that row', async () => {
    await reportSpan(1);
    await store.runRound();
    await compare();
    await reportSpan(0);
    expect(await store.runRound()).toEqual({});
  });
});

describe('a repeated report', () => {
  it('is neither drawn nor counted again', async () => {
    expect([await compare([call, call]), await compare()]).toEqual([1, 0]);
    expect((await store.jobs.describe()).eligibleToday).toBe(1);
  });

  it('receives no second coin, even after a restart', async () => {
    mockRandom = () => 0.9;
    await compare();
    await store.restart();
    mockRandom = () => 0;
    expect([await compare(), await store.runRound()]).toEqual([0, ONE_ORDINARY_ROW]);
  });
});

it('draws no routed request, whichever report has the ranking id', async () => {
  await reportByHook({ ranking_id: 'private' });
  const marked = createPayload(2, 'usual', { spend_logs_metadata: { secagg_ranking_id: 'reported-by-hook' } });
  expect(await compare([call, marked])).toBe(0);
});

it('counts a batch in which a caller sent an object as n', async () => {
  await compare([{ ...createPayload(2), model_parameters: { n: { toString: 1 } } }, call]);
  expect(await store.runRound()).toEqual({ [PAIR]: WIN, ...ONE_ORDINARY_ROW });
});

it("does not draw the gateway's retry of a failed attempt", async () => {
  mockRandom = () => 0.9;
  await compare({ ...call, id: 'call', litellm_call_id: 'call', status: 'failure', startTime: call.startTime - 1 });
  mockRandom = () => 0;
  await compare({ ...call, litellm_call_id: 'call' });
  expect(await store.runRound()).toEqual(ONE_ORDINARY_ROW);
});

describe.each([
  ['another node behind the same gateway', { createCallTag: new CallTags(new Uint8Array(32)).create }],
  ['secagg compare', {}],
])('a call by %s', (_, options) => {
  let sent: MockCall;
  const getCallId = () => String(sent.headers['x-litellm-call-id']);

  beforeAll(async () => {
    const mock = await startMockGateway();
    const gateway = new GatewayClient({ url: mock.url, key: MOCK_KEY, ...options });
    await gateway.refreshPrices();
    await gateway.complete('usual', { messages: [{ role: 'user', content: 'question 1' }] });
    [sent] = mock.calls;
    await gateway.close();
    mock.close();
  });

  it.each([
    ['the log', () => store.report(createPayload(1, 'usual', sent.body.metadata as object))],
    ['the hook', () => store.report({ ...call, metadata: {}, secagg: {}, litellm_call_id: getCallId() })],
    ["a span's call id", () => reportSpan(0, { 'litellm.call_id': getCallId() })],
    [
      "a span's metadata",
      () => reportSpan(0, { 'metadata.spend_logs_metadata': `{'secagg_comparison': '${getCallId()}'}` }),
    ],
  ])('enters no draw or round through %s', async (_source, report) => {
    const { answer, counts } = await report();
    expect([answer.accepted, counts.eligibleToday, await store.runRound()]).toEqual([1, 0, {}]);
    expect((await store.service.status()).rowCounts.unverifiedTags).toBe(1);
  });
});

describe.each([IMITATED_MARK, { secagg_judge: true }])('if a caller sets the mark %j', (mark) => {
  it.each([
    ['hook', 'log', 'log'],
    ['log', 'hook', 'log'],
  ])('counts one excluded call for the reports %s, %s and %s', async (...sources) => {
    call = createPayload(1, 'usual', { spend_logs_metadata: mark });
    for (const source of sources) await (source === 'hook' ? reportByHook() : store.report(call));
    expect([(await store.service.status()).rowCounts.unverifiedTags, await store.runRound()]).toEqual([1, {}]);
  });

  it('does not count a call that the hook routed', async () => {
    const metadata = { spend_logs_metadata: { ...mark, secagg_ranking_id: 'reported-by-hook' } };
    await store.report(createPayload(1, 'usual', metadata));
    expect((await store.service.status()).rowCounts.unverifiedTags).toBe(0);
  });
});

describe('if the disk fails', () => {
  const fail = (): never => {
    throw new Error('disk I/O error');
  };

  /** Rolls back one commit, after `successes` others. */
  function failCommit(successes: number): void {
    let commits = 0;
    jest.spyOn(Database.prototype, 'durably').mockImplementation(function (this: Database, _name, work) {
      return this.transaction(() => {
        const result = work();
        return commits++ === successes ? fail() : result;
      });
    });
  }
  afterEach(() => jest.restoreAllMocks());

  it('compares each draw of a partly stored batch once', async () => {
    const calls = [call, ...createCalls(999).map((other) => ({ ...other, messages: [] })), createPayload(2)];
    failCommit(1);
    expect([await compare(calls), await compare(calls)]).toEqual([1, 1]);
    expect(await store.jobs.describe()).toMatchObject({ drawn: 2, completed: 2 });
    expect(await store.runRound()).toMatchObject({ [PAIR]: { quality: 2 }, [ORDINARY]: { samples: 999 } });
  });

  it('compares a stored draw even if the counts are unreadable', async () => {
    jest.spyOn(SharedComparisons.prototype, 'describe').mockImplementationOnce(fail);
    expect([await compare(), await store.runRound()]).toEqual([1, { [PAIR]: WIN }]);
  });

  it('counts a marked call once after the retry', async () => {
    call = createPayload(1, 'usual', { spend_logs_metadata: IMITATED_MARK });
    failCommit(0);
    expect((await store.report(call)).problem?.message).toBe('disk I/O error');
    await store.report(call);
    expect((await store.service.status()).rowCounts.unverifiedTags).toBe(1);
  });
});

describe("if version 0.4 stored observations under a pair's key", () => {
  const legacyFolder = useTestFolder();

  it('retains them until they expire, and contributes only verdicts', async () => {
    const database = Database.open(join(legacyFolder(), OBSERVATIONS_FILE), observationMigrations.slice(0, 15));
    const body = JSON.stringify({ ...splitSignalKey(PAIR), success: true, latency_s: 1, quality: 1 });
    // The negative draw is the lowest that a trial row can have.
    for (const draw of [0, -(2 ** 32)])
      database.insert('observation', { key: PAIR, body, received_at_ms: store.nowMs, draw });
    database.close();
    await store.restart({ dataDir: legacyFolder() });
    expect(await store.runRound()).toEqual({});
    await compare();
    expect(await store.runRound()).toEqual({ [PAIR]: WIN });
    expect((await store.service.status()).waiting).toBe(2);
    await store.service.deleteExpired(store.nowMs + 8 * DAY_MS);
    expect(await store.service.status()).toMatchObject({ waiting: 0, expired: 2 });
  });
});

describe("a pair's key", () => {
  const { model, task } = splitSignalKey(PAIR);

  it.each([{}, { shareModels: undefined }])('is skipped in reports, with the settings %p', async (settings) => {
    await store.restart(settings);
    const { answer } = await store.report({ ...call, model_group: model, request_tags: [`task:${task}`] });
    await store.report({ id: call.id, quality: 1 }, 'scores');
    expect([answer.skipped, await store.runRound()]).toEqual([{ reserved_name: 1 }, {}]);
  });

  it('is discarded from a signal', async () => {
    expect(await putSignal([PAIR, ORDINARY])).toBe(10);
  });

  it.each([
    ['source', { models: { [model]: 'usual' }, tasks: { [task]: 'general' } }],
    ['target', { models: { usual: model }, tasks: { general: task } }],
  ])('cannot be the %s of an alias', async (_, aliases) => {
    await compare();
    await store.report({ ...createPayload(2), messages: [] });
    await store.restart({}, parseAliases(aliases));
    // Each job lets the renaming advance by one step.
    for (let step = 0; step < 5; step++) await store.service.status();
    expect(await store.runRound()).toEqual({ [PAIR]: WIN, ...ONE_ORDINARY_ROW });
  });
});

async function putSignal(keys: string[]): Promise<number | 'retry'> {
  await store.restart({ signalClusterHash: 'ab'.repeat(8), signalPeriodsDisjoint: true });
  const entries = keys.map((key) => [key, { success_rate: 1, avg_latency: 1, total_samples: 10 }]);
  const signal = {
    schema_version: 1,
    cluster_hash: 'ab'.repeat(8),
    aggregation_round: 1,
    participant_count: 1,
    timestamp: new Date(store.nowMs).toISOString(),
    reward_signals: Object.fromEntries(entries),
  };
  return store.service.putSignal({ body: Buffer.from(JSON.stringify(signal)) });
}

it('retains every comparison among 8,000 requests in a full store and round', async () => {
  await store.restart({ shareDailyRequests: 8000, maxObservations: 2400, maxRequestsPerRound: 2000 });
  mockRandom = uniform(1);
  let drawn = 0;
  for (let batch = 0; batch < 4; batch++) drawn += await compare(createCalls(2000));
  expect(Math.abs(drawn - 50)).toBeLessThan(15);
  expect(await store.runRound()).toMatchObject({
    [PAIR]: { quality: drawn },
    [ORDINARY]: { samples: 2000 - drawn },
  });
});

it("counts comparisons first towards a requester's limit", async () => {
  await store.restart({ requestsPerRequester: 1 });
  await compare([{ ...call, messages: [] }, createPayload(1), createPayload(2)]);
  expect(await store.runRound()).toEqual({ [PAIR]: WIN });
});

describe('drawing stops', () => {
  it('at twice the daily traffic, across restarts, until the next day', async () => {
    const settings = { shareDailyRequests: 5, shareDailyComparisons: 1 };
    await store.restart(settings);
    mockRandom = () => 0.9;
    await compare(createCalls(7));
    await store.restart(settings);
    mockRandom = () => 0;
    expect(await compare(createCalls(7))).toBe(3);
    store.nowMs -= DAY_MS;
    expect(await compare(createCalls(1))).toBe(0);
    store.nowMs += 2 * DAY_MS;
    expect(await compare(createCalls(11))).toBe(10);
  });

  it.each<[string, () => unknown]>([
    ['without a quality field', () => replaceStore({ measures: ['success'] })],
    ['if a watched model is not allowed', () => store.runRound({ keys: buildWatchKeys(['better', 'dear']) })],
    ['after a round of signals', () => putSignal([ORDINARY]).then(() => store.runRound())],
    ['after a week without rounds', () => (store.nowMs += 8 * DAY_MS)],
  ])('%s', async (_, change) => {
    await change();
    expect([await compare(), await store.runRound()]).toEqual([0, ONE_ORDINARY_ROW]);
  });
});

it('does not draw a pair more often if the fleet drops others', async () => {
  const shareModels = ['better', 'usual', 'worse'];
  await store.restart({ shareModels, shareDailyRequests: 50 });
  const countDraws = async (watched: string[]): Promise<number> => {
    await store.runRound({ keys: buildWatchKeys(watched) });
    mockRandom = uniform(2);
    return (await store.report(createCalls(45))).draws.filter(({ pair }) => pair.models[1] === 'usual').length;
  };
  const before = await countDraws(shareModels);
  expect(before).toBeGreaterThan(5);
  expect(await countDraws(['better', 'usual'])).toBe(before);
});

it('contributes only the verdict and its count to a layout with histograms', async () => {
  await replaceStore({ input: 'requests' });
  await compare();
  expect(await store.runRound()).toMatchObject({
    [PAIR]: { samples: 0, successes: 0, quality: 1, quality_samples: 1 },
  });
});
