import { DAY_MS } from '@secagg/comparison';
import { GatewayClient } from '@secagg/gateway-client';
import { createLedger, resumeLedger, startDay, toDrawRules } from '@secagg/pair-draw';
import { buildWatchKeys, parseWatchKeys } from '@secagg/schema/internal';
import { createQuestion, MOCK_KEY, type MockGateway, startMockGateway } from '@secagg/testbed/mock-gateway';
import { comparePair } from '../src/sharing/compare-pair';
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

  it('calls no model if the price is unknown or too high', async () => {
    expect(await compare('better', 'usual', 0.01)).toEqual({ failure: 'price_cap', usd: 0 });
    expect(await compare('better', 'other')).toEqual({ failure: 'unpriced', usd: 0 });
    expect(mock.calls).toEqual([]);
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
  const watch = (models = ['a', 'b'], judge = 'j') => ({
    ...parseWatchKeys(buildWatchKeys(models, judge)),
    atMs: 0,
    obstacle: undefined,
  });
  const listCodes = (change: Partial<SharingCounts>): string[] => {
    const counts = { ...createLedger(), contributed: 0, round: watch(), ...change };
    return listSharingWarnings({ counts, rules, judge: 'j', nowMs: 0 }).map(({ code }) => code);
  };

  it('are absent on a healthy node', () => {
    expect(listCodes({ eligibleToday: 3, eligibleYesterday: 120, recent: ['late', null] })).toEqual([]);
  });

  it.each<[string, Partial<SharingCounts>]>([
    ['sharing_judge', { round: watch(['a', 'b'], 'other') }],
    ['sharing_pairs', { round: watch(['a', 'c']) }],
    ['sharing_paused', { round: { ...watch(), obstacle: 'signals' } }],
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
