import { Advisor } from '@secagg/comparison/advisor';
import { DEFAULT_LIMITS } from '@secagg/comparison/budget';
import { DEFAULT_RULES } from '@secagg/comparison/evaluation';
import { readSample } from '@secagg/comparison/logged-call';
import { reportEvaluation } from '@secagg/comparison/report';
import { GatewayClient } from '@secagg/gateway-client';
import { random } from '@secagg/test-support/random';
import { createPayload, MOCK_KEY, type MockGateway, startMockGateway } from '@secagg/test-support/mock-gateway';
import * as z from 'zod';
import { checkComparisonSettings, comparisonSettings } from '../src/settings';
import { Tester } from '../src/tester';

describe('the tester', () => {
  let mock: MockGateway;
  let gateway: GatewayClient;
  let advisor: Advisor;
  let tester: Tester;
  let nowMs: number;
  const save = jest.fn<Promise<boolean>, []>();

  function addSamples(caller: string, count: number, maxTokens?: number): void {
    const evaluation = advisor.addTraffic(
      'usual',
      { requests: 1000, usd: 2, inputTokens: 4e5, outputTokens: 1e5 },
      0,
      0,
    );
    const json = JSON.stringify(readSample({ ...createPayload(5), model_parameters: { max_tokens: maxTokens } }));
    for (let i = 0; i < count; i++) {
      advisor.addSample(evaluation, caller);
      tester.pool.add({ evaluation, served: 'usual', usd: 0.002, caller, addedAtMs: nowMs }, json);
    }
  }
  async function runAll(): Promise<void> {
    for (tester.startTests(); tester.running.size > 0; tester.startTests()) await Promise.all(tester.running);
  }

  beforeEach(async () => {
    nowMs = 0;
    save.mockResolvedValue(true);
    mock = await startMockGateway();
    gateway = new GatewayClient({ url: mock.url, key: MOCK_KEY });
    await gateway.refreshPrices();
    advisor = new Advisor({ ...DEFAULT_RULES, ...DEFAULT_LIMITS, judge: 'judge', candidates: ['better'] }, () => nowMs);
    advisor.prices = gateway.prices;
    tester = new Tester({ advisor, gateway, save, random, now: () => nowMs });
  });
  afterEach(() => gateway.close().then(() => mock.close()));

  it('makes no call if it cannot store the reservation', async () => {
    save.mockResolvedValue(false);
    addSamples('app', 3);
    await runAll();
    expect([mock.calls, tester.withoutResult]).toEqual([[], { budget: 3 }]);
  });

  it("draws a new nonce for the judge's tags in each test", async () => {
    addSamples('app', 2);
    await runAll();
    expect(new Set(JSON.stringify(mock.calls).match(/<text-\w+>/g)).size).toBe(2);
  });

  it('pays no candidate while the judge is rate-limited', async () => {
    mock.override = ({ body }) =>
      body.model === 'judge' ? { status: 429, headers: { 'retry-after': '60' } } : undefined;
    addSamples('app', 10);
    await runAll();
    mock.override = undefined;
    nowMs = 59_000;
    await runAll();
    expect(mock.calls).toHaveLength(8);
    nowMs = 60_000;
    await runAll();
    expect([tester.outcomes, tester.withoutResult]).toEqual([{ win: 6 }, { rate_limit: 4 }]);
  });

  it('raises an output limit only within the budget', async () => {
    const choices = [{ finish_reason: 'length', message: { content: '' } }];
    mock.override = ({ body }) => ({
      status: 200,
      body: { choices, usage: { prompt_tokens: 1, completion_tokens: body.max_tokens } },
    });
    addSamples('app', 1);
    advisor.budget.settle(0, advisor.budget.getAllowance('search') - 0.02);
    await runAll();
    expect([mock.calls.length, tester.withoutResult]).toEqual([1, { budget: 1 }]);
    expect(advisor.listEvaluations()[0].findings.get('better')?.sums.omittedUsd).toBe(0.002);
  });

  describe('when the budget covers only the cheaper samples', () => {
    function setCap(maxUsd: number): void {
      advisor = new Advisor({ ...advisor.rules, maxUsd }, () => nowMs);
      advisor.prices = gateway.prices;
      tester = new Tester({ advisor, gateway, save, random, now: () => nowMs });
    }
    function report(): ReturnType<typeof reportEvaluation> {
      const { rules, prices } = advisor;
      const context = { rules, prices, serving: 'usual', paybackRequests: Infinity, overrideName: '' };
      return reportEvaluation(advisor.listEvaluations()[0], context);
    }
    beforeEach(() => setCap(0.1));

    it('continues, and excludes the omitted requests from the saving', async () => {
      addSamples('app', 54);
      addSamples('app', 6, 100_000);
      await runAll();
      expect(report().summary).toMatch(/^Switch.*applies to 90%.*omit 6 of the tests, because.*remaining budget/);
      expect(mock.calls.filter(({ body }) => body.max_tokens === 100_000)).toEqual([]);
    });

    it('reports an expensive sample that a newer sample overtakes', async () => {
      addSamples('app', 1, 100_000);
      await runAll();
      expect(tester.withoutResult).toEqual({});
      addSamples('app', 1);
      await runAll();
      expect(report().tested).toMatchObject([{ comparisons: 1, unfinished: [{ count: 1 }] }]);
    });

    it('continues if all samples of one caller are too expensive', async () => {
      addSamples('agent', 60, 100_000);
      addSamples('app', 60);
      await runAll();
      expect(report().summary).toMatch(/^Switch.*omit \d+ of the tests/);
    });

    it('waits for an ordinary sample instead of preferring cheaper ones', async () => {
      setCap(1);
      addSamples('app', 1, 50_000);
      advisor.budget.settle(0, advisor.budget.getAllowance('search') - 0.02);
      await runAll();
      addSamples('app', 3);
      await runAll();
      expect(mock.calls).toEqual([]);
      advisor.budget.settle(0, -0.1);
      await runAll();
      expect([tester.outcomes, tester.withoutResult]).toEqual([{ win: 4 }, {}]);
    });
  });

  it('pays no further candidates while the judge rejects its requests', async () => {
    mock.override = ({ body }) => (body.model === 'judge' ? { status: 400 } : undefined);
    addSamples('app', 10);
    await runAll();
    expect(tester.withoutResult).toEqual({ model_error: 4 });
  });

  it('lets a flooding caller supply about half of the evidence', async () => {
    addSamples('quiet', 15);
    addSamples('flood', 3000);
    await runAll();
    const evidence = advisor.listEvaluations()[0].evidence.get('better')!;
    expect(evidence.get('quiet')).toBe(15);
    expect(evidence.get('flood')).toBeLessThanOrEqual(23);
  });

  it('continues with two busy callers among many rare ones', async () => {
    for (let i = 0; i < 8; i++) addSamples(`rare ${i}`, 1);
    addSamples('first', 30);
    addSamples('second', 30);
    await runAll();
    expect(advisor.listEvaluations()[0].recommended).toBe('better');
  });

  it("counts tests without a result towards a caller's share", async () => {
    mock.override = ({ body }) => (body.model === 'judge' ? 'No verdict.' : undefined);
    addSamples('flood', 100);
    for (let i = 0; i < 12; i++) advisor.addSample(advisor.listEvaluations()[0], 'quiet');
    await runAll();
    expect(tester.withoutResult).toEqual({ malformed_verdict: 4 });
  });

  it('holds at most 1,024 samples', () => {
    addSamples('app', 3000);
    const visit = jest.fn(() => false);
    tester.pool.findLatest(visit);
    expect(visit).toHaveBeenCalledTimes(1024);
  });

  it('preserves a long sample in a full pool', () => {
    addSamples('app', 1024);
    const [{ pool }, text] = [tester, 'aé中😀'.repeat(3000)];
    pool.add(
      pool.findLatest(() => true)!,
      text,
    );
    expect(pool.read(pool.findLatest(() => true)!)).toBe(text);
  });

  it('forgets a sample after an hour', async () => {
    addSamples('app', 3);
    nowMs = 3_600_001;
    await runAll();
    expect(mock.calls).toEqual([]);
  });
});

it('requires a token for comparisons', () => {
  const schema = z.object({ ...comparisonSettings, groupAccess: z.boolean() }).superRefine(checkComparisonSettings);
  expect(schema.safeParse({ compareTraffic: ['all'], groupAccess: false }).error?.message).toContain('tokenFile');
});
