/** Serves the simulated rounds of a fleet that carries totals, and compares the results with its true traffic. */
import { describedSignalSchema } from '@secagg/coordinator-api/described-signal';
import { buildPairHistory } from '@secagg/coordinator-api/history/build-history';
import { pairHistorySchema } from '@secagg/coordinator-api/history/schema';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { FIRST_DAY_MS } from '@secagg/fixtures/carrying-rounds';
import { simulateSmallFleet, SMALL_FLEET_MODELS, TRUE_VALUES } from '@secagg/fixtures/small-fleet';
import { createRoundSimulator } from '@secagg/fixtures/uneven-rounds';
import { listPublishedKeys, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { selectCompatible } from '@secagg/schema/internal/layout/pool-rounds';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { buildTrends } from './trends';

const stored = {
  signal: { cluster_hash: 'ab'.repeat(32) },
  privacy: { unit: 'request', rho: 0.005, epsilon: 0.5, delta: 1e-6 },
} as PublishedSignal;
const rounds = simulateSmallFleet(45);
const getRounds = (last: number, count: number) => rounds.filter(({ round }) => round <= last).slice(0, count);
const serve = (last: number, count: number) => describedSignalSchema.parse(serveSignal(stored, getRounds(last, count)));

/** Returns the span from the start of one round's period to the end of another's. */
const createSpan = (first: number, last: number) => ({
  from: new Date(FIRST_DAY_MS + (first - 1) * DAY_MS).toISOString(),
  to: new Date(FIRST_DAY_MS + last * DAY_MS).toISOString(),
  rounds: last - first + 1,
});
const createCarried = (first: number, last: number) => ({ ...createSpan(first, last), is_carried: true });

describe('in a round that carries totals', () => {
  it.each([
    ['daily', { requests: createSpan(35, 35), scores: createSpan(35, 35) }],
    ['weekly-scores', { requests: createSpan(35, 35), scores: createCarried(29, 35) }],
    ['weekly', { requests: createCarried(29, 35), scores: createCarried(8, 35) }],
    ['monthly', { requests: createCarried(8, 35) }],
  ])('states the spans of the model %s', (model, spans) => {
    expect(serve(35, 1).details[`${model}:chat`].spans).toEqual(spans);
  });

  it('states no span for a value that stayed encrypted again', () => {
    expect(serve(7, 1).details['weekly:chat'].spans).toEqual({ requests: createCarried(1, 7) });
  });
});

describe('when rounds are pooled', () => {
  it.each([
    ['daily', 18, 45],
    ['weekly', 15, 42],
    ['monthly', 8, 35],
  ] as const)('counts each request to the model %s once', (model, first, last) => {
    const result = serve(45, 28);
    const { value = 0, error = 0 } = readDisplayedValue(result, `${model}:chat`, 'total_samples') ?? {};
    expect(result.details[`${model}:chat`].spans?.requests).toMatchObject(createSpan(first, last));
    expect(Math.abs(value - 6 * SMALL_FLEET_MODELS[model].requests * 28)).toBeLessThan(4 * error);
  });

  it('has every value in 28 rounds, but not in 7', () => {
    expect(listPublishedKeys(serve(45, 28))).toContain('monthly:chat');
    expect(listPublishedKeys(serve(45, 7))).not.toContain('monthly:chat');
  });

  it('does not report a carried round as missing', () => {
    const { pooled } = serve(45, 7);
    expect(pooled?.pairs?.['weekly:chat']).toMatchObject({ rounds: 4, missing_rounds: [45, 44, 43] });
    expect(pooled?.pairs?.['weekly-scores:chat']).toMatchObject({ rounds: 7, measure_rounds: { quality: 4 } });
    expect([pooled?.open_rounds, serve(42, 7).pooled?.open_rounds]).toEqual([{ 'weekly:chat': 4 }, undefined]);
  });

  it('lists the latest older value of what the last week lacks', () => {
    const quality = readDisplayedValue(serve(35, 1), 'weekly:chat', 'quality_score');
    const { older = {} } = serve(45, 100).pooled ?? {};
    expect(Object.entries(older).map(([key, values]) => [key, Object.keys(values)])).toEqual([
      ['monthly:chat', ['requests']],
      ['weekly:chat', ['scores']],
    ]);
    expect(older['weekly:chat'].scores).toMatchObject({ round: 35, span: createCarried(8, 35) });
    expect(older['weekly:chat'].scores?.estimates).toEqual({ quality_score: { ...quality, isWithheld: undefined } });
  });

  it('lists no value that is more than 28 days old', () => {
    const listOlder = (days: number) => {
      const ended = simulateSmallFleet(days, { change: (round) => (round > 1 ? { requests: 0 } : {}) });
      return Object.keys(serveSignal(stored, ended).pooled?.older ?? {});
    };
    expect([listOlder(28), listOlder(29)]).toEqual([['daily:chat', 'weekly-scores:chat'], []]);
  });
});

describe('when the first rounds are from before the term', () => {
  const models = Object.keys(SMALL_FLEET_MODELS);
  const earlier = createRoundSimulator('before', { input: 'requests', models })(3, (_router, task, _round, model) => ({
    ...TRUE_VALUES,
    requests: task === 0 && model === 0 ? 600 : 0,
    scored: 0.3,
    priced: 1,
  })).map((entry) => ({ ...entry, round: entry.round - 3, timeMs: FIRST_DAY_MS + (entry.round - 3) * DAY_MS }));
  const all = [...getRounds(7, 7), ...earlier];

  it('pools and compares all of them', () => {
    const { pooled, signal } = serveSignal(stored, all);
    expect([pooled?.skipped, selectCompatible(all).length]).toEqual([[], 10]);
    expect(signal.reward_signals['daily:chat'].total_samples / 36_000).toBeCloseTo(1, 1);
  });

  it('omits only the spans that include a round without a stored period', () => {
    const { details } = serveSignal(stored, all);
    expect([details['daily:chat'].spans, details['weekly:chat'].spans?.requests]).toEqual([
      undefined,
      createCarried(1, 7),
    ]);
  });
});

describe('in a history', () => {
  async function listPoints(
    model: string,
    quantity: 'total_samples' | 'quality_score' | 'success_rate',
    from = rounds,
  ) {
    const history = await buildPairHistory(`${model}:chat`, from, new AbortController().signal);
    const getRound = (time: string): number => Math.round((Date.parse(time) - FIRST_DAY_MS) / DAY_MS);
    const points = pairHistorySchema.parse(history).measures[quantity]?.points ?? [];
    return points.map((point) => ({ ...point, from: getRound(point.from), to: getRound(point.to) }));
  }
  const listSpans = async (...args: Parameters<typeof listPoints>): Promise<string> =>
    (await listPoints(...args)).flatMap(({ from, to, estimate }) => (estimate ? `${from}-${to}` : [])).join(' ');

  it('places the requests and the quality in their own spans', async () => {
    expect(await listSpans('weekly', 'success_rate')).toBe('1-7 8-14 15-21 22-28 29-35 36-42');
    expect(await listSpans('weekly', 'quality_score')).toBe('8-35');
    expect(await listSpans('weekly-scores', 'quality_score')).toBe('1-7 8-14 15-21 22-28 29-35 36-42');
  });

  it('has no gap inside a span', async () => {
    const points = await listPoints('monthly', 'success_rate');
    expect(points.filter(({ from, to }) => to >= 8 && from <= 35)).toMatchObject([{ rounds: 28, is_carried: true }]);
  });

  it('starts a span before the oldest retained round', async () => {
    expect(await listSpans('monthly', 'success_rate', getRounds(45, 15))).toBe('8-35');
  });

  it.each(['weekly', 'monthly'] as const)('divides the requests to the model %s among their rounds', async (model) => {
    const values = (await listPoints(model, 'total_samples')).flatMap(({ estimate }) => estimate?.value ?? []);
    expect(values).not.toEqual([]);
    for (const value of values) expect(value / (6 * SMALL_FLEET_MODELS[model].requests)).toBeCloseTo(1, 0.5);
  });
});

it.each([
  ['success_rate', 29],
  ['quality_score', 8],
] as const)('states where a carried %s starts in a trend', async (measure, first) => {
  const store = {
    finishedRounds: async () => [35, 34].map((round) => ({ key: String(round), round, finishedAtMs: round })),
    signal: async (key: string) => JSON.stringify({ ...serve(Number(key), 1), pair_minimum: {} }),
  } as unknown as Parameters<typeof buildTrends>[0];
  const trends = await buildTrends(store, 'c', measure, 2, async (round) => getRounds(round, 1)[0]);
  expect([trends.carried_from?.['weekly:chat'], trends.carried_from?.['daily:chat']]).toEqual([
    [null, first],
    undefined,
  ]);
});
