/** Passes logged rows through both parts of the feature. */
import { GatewayClient } from '@secagg/gateway-client';
import { BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { idsOfPlain, type Row, type RowOutcome } from '@secagg/gateway-formats/rows';
import { type RawReport, type WorkerHost } from '@secagg/node-feature/worker';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { createPayload, MOCK_KEY, type MockGateway, startMockGateway } from '@secagg/test-support/mock-gateway';
import * as z from 'zod';
import { type ComparisonHost, ComparisonService } from '../src/comparison-service';
import { buildReport } from '../src/report';
import { comparisonSettings, type EnabledSettings } from '../src/settings';
import { openComparison } from '../src/worker';

let mock: MockGateway;
let gateway: GatewayClient;
let service: ComparisonService;
let worker: ReturnType<typeof openComparison>;
let nowMs: number;

function log(count: number, create: () => { id: string }, outcome: RowOutcome = 'accepted'): void {
  const rows = Array.from({ length: count }, create).map((value) => {
    const row = { kind: 'observation', ids: idsOfPlain(value.id) } as Row;
    return { row, outcome, note: worker.readReport!({ source: 'litellm', value, row } as RawReport) };
  });
  service.addCalls(worker.summarise!(rows));
}

const tasks = new BackgroundTasks({ info: jest.fn(), warn: jest.fn(), error: jest.fn() });

async function runTests(): Promise<void> {
  const { tester } = service;
  for (tester.startTests(); tester.running.size > 0; tester.startTests()) await Promise.all(tester.running);
}

beforeEach(async () => {
  nowMs = Date.now();
  mock = await startMockGateway();
  gateway = new GatewayClient({ url: mock.url, key: MOCK_KEY });
  await gateway.refreshPrices();
  const config = z.object(comparisonSettings).parse({ compareJudge: 'judge', compareCandidates: ['better'] });
  const host = {
    config,
    random,
    tasks,
    now: () => nowMs,
    drawUniform: Math.random,
    hashCaller: String,
    jobs: { saveState: jest.fn() },
  };
  service = new ComparisonService(host as unknown as ComparisonHost<EnabledSettings>, gateway, undefined);
  service.advisor.prices = gateway.prices;
  worker = openComparison({} as WorkerHost, { ...config, compareTraffic: ['all'] });
});
afterEach(() => gateway.close().then(() => mock.close()));

describe('after a switch', () => {
  const serve = (model: string) => () => createPayload(5, model);
  const fail = (status: number) => () => ({
    ...createPayload(5, 'better'),
    status: 'failure',
    error_information: { error_code: String(status) },
  });
  const getAnswer = () => buildReport(service).recommendations[0];

  beforeEach(() => {
    log(300, serve('usual'));
    const test = { evaluation: service.advisor.listEvaluations()[0], challenger: 'better', purpose: 'search' } as const;
    for (let i = 0; i < 50; i++)
      service.advisor.addResult(test, 'hash', { outcome: 'win', baselineUsd: 0.002, challengerUsd: 5e-4, judgeUsd: 0 });
    log(400, serve('better'));
  });

  it('watches the moved requests although older samples remain', async () => {
    await runTests();
    expect(new Set(mock.calls.map(({ body }) => body.model))).toEqual(new Set(['usual', 'judge']));
  });

  it("counts the model's errors at the rate of monitoring", async () => {
    await runTests();
    log(1000, fail(500));
    expect(getAnswer()).toMatchObject({ state: 'keep', tested: [{ failures: 15 }] });
    log(4000, fail(500));
    expect(getAnswer().summary).toContain('Switch back from better to usual');
  });

  it.each([400, 429])('does not count the status %d as a loss', async (status) => {
    await runTests();
    log(200, fail(status));
    expect(getAnswer().tested[0].failures).toBe(0);
  });

  it('counts no errors while monitoring cannot count wins', () => {
    nowMs += DAY_MS;
    log(1000, serve('better'));
    log(200, fail(500));
    expect(getAnswer().tested[0].failures).toBe(0);
  });
});

it("counts skipped requests and other keys in a model's bill", () => {
  worker = openComparison({} as WorkerHost, { compareTraffic: ['key:hash'], compareCandidates: [], compareMaxUsd: 1 });
  log(1, () => createPayload(1));
  log(1, () => ({ ...createPayload(1), guardrail_information: [{}] }));
  log(2, () => createPayload(1, 'usual', { user_api_key_hash: 'other' }));
  expect(buildReport(service)).toMatchObject({ daily_bill_usd: 0.004, recommendations: [{ compared_share: 0.25 }] });
});

describe('if a hook also reports calls', () => {
  const reportByHook = () => log(1, () => ({ ...createPayload(1), metadata: {}, secagg: {} }));

  it("rejects a repeated row that preceded the hook's first report", () => {
    const row = createPayload(1);
    log(1, () => row);
    reportByHook();
    log(1, () => row, 'duplicate');
    expect(service.skipped).toEqual({ duplicate: 1 });
  });

  it('rejects a repeated row from before a restart', () => {
    reportByHook();
    log(1, () => ({ ...createPayload(1), startTime: nowMs / 1000 - 6, endTime: nowMs / 1000 - 5 }), 'duplicate');
    expect(service.skipped).toEqual({ duplicate: 1 });
  });

  it('rejects a repeated row after 10,000 other rows', () => {
    reportByHook();
    const row = { ...createPayload(1), messages: [], endTime: Date.now() / 1000 + 1 };
    let id = 0;
    log(10_001, () => ({ ...row, id: String(id++) }));
    log(1, () => ({ ...row, id: '0' }), 'duplicate');
    expect(service.skipped.duplicate).toBe(1);
  });
});

it("samples other callers during one caller's flood of long prompts", () => {
  const clock = jest.spyOn(performance, 'now').mockReturnValue(Math.ceil(performance.now()));
  log(400, () => ({ ...createPayload(1), messages: [{ role: 'user', content: 'x'.repeat(200_000) }] }));
  log(100, () => createPayload(1, 'usual', { user_api_key_hash: 'quiet' }));
  clock.mockRestore();
  expect(service.tester.pool.findLatest(() => true)?.caller).toBe('quiet');
});

describe("after a fleet's alarm", () => {
  it.each([
    ['comparison', 'better'],
    ['latency', 'worse'],
  ] as const)('about the measure %s, tests %s first', async (measure, first) => {
    const config = z
      .object(comparisonSettings)
      .parse({ compareJudge: 'judge', compareCandidates: ['worse', 'better'] });
    const saveState = jest.fn<void, [string]>();
    const aliases = { model: (name: string) => `fleet/${name}` };
    const host = {
      config,
      random,
      now: () => nowMs,
      drawUniform: Math.random,
      hashCaller: String,
      aliases,
      log: { info: jest.fn() },
      tasks,
      jobs: { saveState },
    };
    service = new ComparisonService(host as unknown as ComparisonHost<EnabledSettings>, gateway, undefined);
    service.advisor.prices = gateway.prices;
    log(300, () => createPayload(5));
    const stop = new AbortController();
    const running = service.run(stop.signal, () => ({ regressions: [{ model: 'fleet/better', measure }] }));
    await until(() => mock.calls.length > 0);
    stop.abort();
    await running;
    expect(mock.calls[0].body.model).toBe(first);
    expect(saveState.mock.calls[0][0].includes('noticedUntilMs')).toBe(measure === 'comparison');
  });
});
