import { GatewayClient } from '@secagg/gateway-client';
import { toDrawRules } from '@secagg/node-feature/pair-draw/draw';
import { createLedger, resumeLedger, startDay } from '@secagg/node-feature/pair-draw/ledger';
import { buildWatchKeys, parseWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import {
  createCompletion,
  createQuestion,
  MOCK_KEY,
  type MockGateway,
  startMockGateway,
} from '@secagg/test-support/mock-gateway';
import { random } from '@secagg/test-support/random';
import * as z from 'zod';
import { comparisonSettings } from '../src/settings';
import { comparePair } from '../src/sharing/compare-pair';
import { SharingService } from '../src/sharing/sharing-service';
import { listSharingWarnings } from '../src/sharing/status';
import { type SharingCounts } from '../src/sharing/worker';

describe('a shared comparison', () => {
  let mock: MockGateway;
  let gateway: GatewayClient;
  const request = { messages: [{ role: 'user' as const, content: createQuestion(5) }] };
  const compare = (challenger: string, baseline: string, maxUsd = 0.5) =>
    comparePair(request, { challenger, baseline, judge: 'judge', nonce: 'abc' }, gateway, maxUsd);
  const compareBothWays = async () => [await compare('better', 'usual'), await compare('usual', 'better')];

  beforeEach(async () => {
    mock = await startMockGateway();
    gateway = new GatewayClient({ url: mock.url, key: MOCK_KEY, isolatesCalls: true });
    await gateway.refreshPrices();
  });
  afterEach(() => gateway.close().then(() => mock.close()));

  it('returns the quality of the first model, and the whole bill', async () => {
    expect(await compareBothWays()).toEqual([1, 0].map((quality) => ({ quality, usd: expect.closeTo(0.0026, 8) })));
  });

  it.each([
    ['an empty answer', '', [{ quality: 0 }, { quality: 1 }]],
    ['an error', { status: 500 }, [{ failure: 'model_error' }, { failure: 'model_error' }]],
  ])('treats %s alike on both sides', async (_, reply, outcomes) => {
    mock.override = ({ body }) => (body.model === 'better' ? reply : undefined);
    expect(await compareBothWays()).toMatchObject(outcomes);
  });

  it("draws a new nonce for the judge's tags each time", async () => {
    const config = { compareJudge: 'judge', shareModels: ['better', 'usual'], shareMaxPriceUsd: 0.5 };
    const service = new SharingService({ config, random, tasks: { runUntilDone: jest.fn() } } as never, gateway);
    const draw = { id: 1, request: JSON.stringify(request), pair: { models: config.shareModels } };
    service.add({ draws: [draw, draw] } as never);
    await Promise.all(service.pending);
    expect(new Set(JSON.stringify(mock.calls).match(/<text-\w+>/g)).size).toBe(2);
  });

  it('calls no model if the price is unknown or too high', async () => {
    expect(await compare('better', 'usual', 0.01)).toEqual({ failure: 'price_cap', usd: 0 });
    expect(await compare('better', 'other')).toEqual({ failure: 'unpriced', usd: 0 });
    expect(mock.calls).toEqual([]);
  });

  it('disables fallbacks even if the gateway rejected that for another prompt', async () => {
    const rejection = { status: 400, body: { error: { message: 'the prompt asks for metadata' } } };
    mock.override = () => (mock.calls.length === 1 ? rejection : undefined);
    await compareBothWays();
    expect(mock.calls.slice(-4).map(({ body }) => body.disable_fallbacks)).toEqual([true, true, true, true]);
  });

  describe('at $5 and $25 per million tokens, with the default cap', () => {
    const { shareMaxPriceUsd: capUsd } = z.object(comparisonSettings).parse({});

    function compareLongPrompt(usage: object) {
      const price = { inputUsdPerToken: 5e-6, outputUsdPerToken: 25e-6 };
      gateway.prices = new Map(['better', 'usual', 'judge'].map((model) => [model, price]));
      mock.override = ({ body: { model } }) => ({
        status: 200,
        body: { ...createCompletion(model, model === 'judge' ? '{"winner":"A"}' : model.repeat(400)), usage },
      });
      const messages = [{ role: 'user' as const, content: 'word '.repeat(6000) }];
      return comparePair(
        { messages },
        { challenger: 'better', baseline: 'usual', judge: 'judge', nonce: 'abc' },
        gateway,
        capUsd,
      );
    }

    it('judges a prompt of 30 KB', async () => {
      const outcome = await compareLongPrompt({ prompt_tokens: 7500, completion_tokens: 500 });
      expect(outcome).toEqual({ quality: 0.5, usd: expect.closeTo(0.2, 8) });
    });

    it('stays below the cap if every byte is a token', async () => {
      const outcome = await compareLongPrompt({ prompt_tokens: 30_000, completion_tokens: 4096 });
      expect(outcome).toMatchObject({ failure: 'price_cap' });
      expect(outcome.usd).toBeLessThanOrEqual(capUsd);
    });
  });

  it('stops before long answers make the judge exceed the cap', async () => {
    mock.override = ({ body }) => body.model.repeat(50_000);
    expect(await compare('better', 'usual', 0.03)).toMatchObject({ failure: 'price_cap' });
    expect(mock.calls).toHaveLength(2);
  });
});

describe('the warnings', () => {
  const settings = { compareTraffic: ['all'], shareModels: ['a', 'b'], observationRetentionHours: 168 };
  const rules = toDrawRules({ ...settings, shareDailyRequests: 100, shareDailyComparisons: 50 }, String)!;
  const createWatchedRound = (models = ['a', 'b'], judge = 'j') => ({
    ...parseWatchKeys(buildWatchKeys(models, judge)),
    atMs: 0,
    obstacle: undefined,
  });
  const listCodes = (change: Partial<SharingCounts>): string[] => {
    const counts = { ...createLedger(), contributed: 0, round: createWatchedRound(), ...change };
    return listSharingWarnings({ counts, rules, judge: 'j', nowMs: 0 }).map(({ reason }) => reason);
  };

  it('are absent on a healthy node', () => {
    expect(listCodes({ eligibleToday: 3, eligibleYesterday: 120, recent: ['late', null] })).toEqual([]);
  });

  it.each<[string, Partial<SharingCounts>]>([
    ['sharing_judge', { round: createWatchedRound(['a', 'b'], 'other') }],
    ['sharing_pairs', { round: createWatchedRound(['a', 'c']) }],
    ['sharing_paused', { round: { ...createWatchedRound(), obstacle: 'signals' } }],
    ['sharing_failures', { recent: [null, ...Array<string>(5).fill('denied')] }],
    ['sharing_traffic', { eligibleToday: 200 }],
  ])('include %s', (code, change) => {
    expect(listCodes(change)).toEqual([code]);
  });

  it('report too little traffic only after a whole day', () => {
    const ledger = startDay(createLedger(), 10.9 * DAY_MS);
    resumeLedger(ledger, 1);
    const codes = [10.95, 11.5, 12.5].map((day) => listCodes(startDay(ledger, day * DAY_MS)));
    expect(codes).toEqual([[], [], ['sharing_traffic']]);
  });
});
