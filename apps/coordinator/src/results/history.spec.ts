/** Builds histories from simulated rounds of the recommended fleet, with its noise and its minimum per pair. */
import { buildPairHistory } from '@secagg/coordinator-api/history/build-history';
import { type HistorySource } from '@secagg/coordinator-api/history/pair-rounds';
import { type PairHistory, pairHistorySchema } from '@secagg/coordinator-api/history/schema';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { createRoundSimulator, type Traffic } from '@secagg/fixtures/uneven-rounds';
import { readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type DisplayedQuantity } from '@secagg/schema/internal/signal/quantities';

const USUAL: Traffic = { requests: 600, success: 0.95, quality: 0.8, latency: 2, cost: 4e-6, scored: 0.13, priced: 1 };
const MONTH = 120;
const MODELS: Record<string, (round: number) => Partial<Traffic>> = {
  steady: () => ({}),
  cheaper: (round) => ({ cost: round > 60 ? 2e-6 : 4e-6 }),
  slower: (round) => ({ latency: round > 60 ? 4 : 2 }),
  paused: (round) => ({ requests: round > 40 && round <= 60 ? 0 : 600 }),
  'closed-at-night': (round) => ({ requests: round % 4 ? 600 : 0 }),
  new: (round) => ({ requests: round > 112 ? 600 : 0 }),
  unscored: () => ({ scored: 0 }),
  'rarely-scored': () => ({ scored: 0.01 }),
  'newly-scored': (round) => ({ scored: round > 100 ? 0.2 : 0 }),
};
const models = Object.keys(MODELS);
const simulate = (input: 'requests' | 'signals', length: number) =>
  createRoundSimulator('history', { input, models })(length, (_router, task, round, model) => ({
    ...USUAL,
    ...MODELS[models[model]](round),
    ...(task > 0 && { requests: 0 }),
  }));
const month = simulate('requests', MONTH);
/** Only a fleet without a minimum per measure decrypts so few scores. */
const sparse = createRoundSimulator('history', { input: 'requests', owners: 'one' })(MONTH, () => ({
  ...USUAL,
  scored: 0.01,
}));
const stored = { signal: { cluster_hash: 'ab' }, privacy: { unit: 'request' } } as PublishedSignal;

const build = (model: string, rounds: Iterable<HistorySource> | AsyncIterable<HistorySource> = month) =>
  buildPairHistory(`${model}:chat`, rounds, new AbortController().signal);
const listPoints = (history: PairHistory, quantity: DisplayedQuantity) => history.measures[quantity]?.points ?? [];
const listEstimates = (history: PairHistory, quantity: DisplayedQuantity) =>
  listPoints(history, quantity).flatMap(({ estimate }) => estimate ?? []);

describe('for an unchanged model', () => {
  let history: PairHistory;
  beforeAll(async () => {
    history = pairHistorySchema.parse(await build('steady'));
  });

  it('covers every measure and every round', () => {
    expect(Object.keys(history.measures)).toHaveLength(8);
    for (const { points } of Object.values(history.measures))
      expect(points.reduce((sum, { rounds }) => sum + rounds, 0)).toBe(MONTH);
    expect(history.retained).toEqual({
      rounds: MONTH,
      from: '1970-01-01T06:00:00.000Z',
      to: '1970-01-31T00:00:00.000Z',
    });
  });

  it.each([
    ['total_samples', 6 * USUAL.requests],
    ['success_rate', USUAL.success],
    ['quality_score', USUAL.quality],
    ['latency_p50', USUAL.latency],
    ['speed_p50', 300 / USUAL.latency],
  ] as const)('covers the true %s in nine of ten points', async (quantity, truth) => {
    // One model's 30 days are too few to tell 95% from 90%, and the cheaper model differs only in its cost.
    const estimates = [history, await build('cheaper')].flatMap((pair) => listEstimates(pair, quantity));
    const covering = estimates.filter(({ low, high }) => low <= truth && truth <= (high ?? Infinity));
    expect(covering.length).toBeGreaterThanOrEqual(Math.max(54, 0.9 * estimates.length));
  });

  it('combines the requests and the noisy measures into days', () =>
    expect(history.measures).toMatchObject({
      total_samples: { step: 'day' },
      latency_p50: { step: 'round' },
      quality_score: { step: 'day' },
    }));

  it("ends with the table's value for the last day", () => {
    const { value, low, high } = readDisplayedValue(
      serveSignal(stored, month.slice(0, 4)),
      'steady:chat',
      'quality_score',
    )!;
    expect(listEstimates(history, 'quality_score').at(-1)).toMatchObject({ value, low, high });
  });
});

it.each([
  ['cheaper', 'cost_efficiency', -1],
  ['slower', 'latency_p50', 1],
  ['slower', 'speed_p50', -1],
] as const)('separates the two halves of the model %s in %s', async (model, quantity, sign) => {
  const values = listEstimates(await build(model), quantity).map(({ value }) => sign * value);
  const [before, after] = [values.slice(0, values.length / 2), values.slice(values.length / 2)];
  expect(Math.min(...after)).toBeGreaterThan(Math.max(...before));
});

it('leaves a gap for each day on which the pair remained encrypted', async () => {
  const gaps = listPoints(await build('paused'), 'quality_score').flatMap(({ estimate, rounds }, day) =>
    estimate ? [] : [[day, rounds]],
  );
  expect(gaps).toEqual([10, 11, 12, 13, 14].map((day) => [day, 0]));
});

it('leaves a gap in each measure for a pause of the fleet', async () => {
  const history = await build(
    'steady',
    month.filter(({ round }) => round <= 40 || round > 48),
  );
  for (const { points } of Object.values(history.measures))
    expect(points.filter(({ estimate }) => !estimate)).toEqual([
      { from: '1970-01-11T00:00:00.000Z', to: '1970-01-13T06:00:00.000Z', rounds: 0 },
    ]);
});

it('leaves a gap for one missing round', async () => {
  const history = await build(
    'steady',
    month.filter(({ round }) => round !== 40),
  );
  expect(listPoints(history, 'latency_p50').filter(({ estimate }) => !estimate)).toHaveLength(1);
});

it.each([
  ['unscored', undefined],
  ['rarely-scored', undefined],
  ['newly-scored', 'day'],
])('gives the quality of the model %s the step %s', async (model, step) =>
  expect((await build(model)).measures.quality_score?.step).toBe(step),
);

it('gives a sparse quality the step week', async () =>
  expect((await build('m', sparse)).measures.quality_score?.step).toBe('week'));

it.each([
  ['closed-at-night', 'day'],
  ['new', 'round'],
])('gives the median latency of the model %s the step %s', async (model, step) =>
  expect((await build(model)).measures.latency_p50?.step).toBe(step),
);

it.each(['unknown', '__proto__'])('has no measures for the model %s', async (model) =>
  expect(await build(model)).toMatchObject({ retained: { rounds: MONTH }, measures: {} }),
);

it('is empty without rounds', async () =>
  expect(await build('steady', [])).toEqual({ pair: 'steady:chat', measures: {} }));

it('combines a year into days', async () => {
  const year = Array.from({ length: 1464 }, (_, age) => ({ ...month[age % MONTH], timeMs: (1464 - age) * 21_600_000 }));
  const history = await build('steady', year);
  expect(listEstimates(history, 'total_samples')).toHaveLength(366);
  expect(listEstimates(history, 'total_samples')[0].value / (6 * USUAL.requests)).toBeCloseTo(1, 1);
});

describe('if a day or a week has more rounds than a point can combine', () => {
  const findStep = async (model: string, intervalMs: number, source = month) => {
    const rounds = source.map((entry) => ({ ...entry, timeMs: entry.round * intervalMs }));
    return (await build(model, rounds)).measures.quality_score?.step;
  };

  it('does not present two hours as two days', async () => expect(await findStep('steady', 60_000)).toBe('round'));

  it('does not present two days as two weeks', async () =>
    expect(await findStep('m', 15 * 60_000, sparse)).toBe('day'));
});

describe('after the fleet has changed to daily rounds', () => {
  const slowed = month.map((entry) => ({
    ...entry,
    timeMs: entry.timeMs + Math.max(0, entry.round - 100) * 64_800_000,
  }));
  const countGaps = async (rounds: typeof month) =>
    listPoints(await build('steady', rounds), 'latency_p50').filter(({ estimate }) => !estimate).length;

  it('has no gap between the daily rounds', async () => expect(await countGaps(slowed)).toBe(0));

  it('leaves a gap for a missing round of either schedule', async () =>
    expect(await countGaps(slowed.filter(({ round }) => round !== 50 && round !== 110))).toBe(2));
});

it('shows the value of the last day if every week withholds it', async () => {
  const rounds = createRoundSimulator('history', { input: 'requests', owners: 'one' })(56, (_router, _task, round) => ({
    ...USUAL,
    scored: round > 52 ? 0.05 : 0,
  }));
  const inTable = readDisplayedValue(serveSignal(stored, rounds.slice(0, 4)), 'm:chat', 'quality_score')!;
  expect(inTable.isWithheld).toBe(false);
  expect(listEstimates(await build('m', rounds), 'quality_score')).toMatchObject([{ value: inTable.value }]);
});

it('shows a measure that began two days ago by day', async () => {
  const rounds = createRoundSimulator('history', { input: 'requests', owners: 'one' })(56, (_router, _task, round) => ({
    ...USUAL,
    scored: round > 48 ? 0.1 : 0,
    quality: 0.5,
    requests: 300,
  }));
  const history = await build('m', rounds);
  expect([history.measures.quality_score?.step, listEstimates(history, 'quality_score').length]).toEqual(['day', 2]);
});

it('prefers weeks with intervals to days with lower bounds', async () => {
  const rounds = createRoundSimulator('history', { input: 'requests' })(MONTH, () => ({ ...USUAL, requests: 200 }));
  const history = await build('m', rounds);
  expect(history.measures.latency_p95?.step).toBe('week');
  expect(listEstimates(history, 'latency_p95').filter(({ high }) => high !== null).length).toBeGreaterThan(2);
});

describe('after the fleet has changed from signals to requests', () => {
  const changed = [...month.slice(0, 60), ...simulate('signals', 60)];

  it('continues the success rate, and states when the settings changed', async () => {
    const history = await build('steady', changed);
    expect(listPoints(history, 'success_rate').every(({ estimate }) => estimate)).toBe(true);
    expect(history.other_settings_until).toBe('1970-01-16T00:00:00.000Z');
  });

  it('shows the new latencies in the point that includes the change', async () => {
    const history = await build('steady', [...month.slice(0, 10), ...simulate('signals', MONTH - 10)]);
    const measured = listPoints(history, 'latency_p50').filter(({ estimate }) => estimate);
    expect(measured.reduce((sum, { rounds }) => sum + rounds, 0)).toBe(10);
  });

  it('omits the latencies that included failures', async () => {
    const first = listPoints(await build('steady', changed), 'avg_latency').find(({ estimate }) => estimate);
    expect(first?.from).toBe('1970-01-16T06:00:00.000Z');
  });
});

describe('when stored rounds are damaged', () => {
  const [round] = month;
  it.each<[string, unknown]>([
    ['unreadable', undefined],
    ['without a layout', { ...round, layout: undefined }],
    ['without fields', { ...round, layout: { ...round.layout, fields: [] } }],
    ['without sums', { ...round, source: { ...round.source, sums: [] } }],
    ['without a variance', { ...round, source: { sums: round.source.sums } }],
    ['without a time', { ...round, timeMs: undefined }],
    ['an incomplete result', { timeMs: 1, result: { signal: { reward_signals: {} } } }],
  ])('omits and counts a round that is %s', async (_, damaged) => {
    const intact = month.slice(1, 9);
    const history = await build('steady', [damaged as HistorySource, ...intact]);
    expect(history).toEqual({ ...(await build('steady', intact)), unreadable_rounds: 1 });
  });
});

describe('while other requests are waiting', () => {
  it('reads or decodes only one round in each turn of the event loop', async () => {
    let [turns, isRunning] = [0, true];
    const countTurn = (): unknown => (turns++, isRunning && setImmediate(countTurn));
    const readAt: number[] = [];
    function* read(): Generator<HistorySource> {
      countTurn();
      for (const round of month) {
        readAt.push(turns);
        yield round;
      }
    }
    await build('steady', read());
    isRunning = false;
    expect(new Set(readAt).size).toBe(MONTH);
    expect(turns).toBeGreaterThan(3 * MONTH);
  });

  it('stops if the client has disconnected', () =>
    expect(buildPairHistory('steady:chat', month, AbortSignal.abort())).rejects.toMatchObject({ code: 'unavailable' }));
});
