/** Tests how the coordinator reads and caches the rounds of its histories. */
import { type PairHistory, pairHistorySchema } from '@secagg/coordinator-api/history/schema';
import { createRoundSimulator } from '@secagg/fixtures/uneven-rounds';
import { PairHistories } from './history';

const TRAFFIC = { requests: 600, success: 0.95, quality: 0.8, latency: 2, cost: 4e-6, scored: 0.1, priced: 1 };
const simulated = createRoundSimulator('cache', { input: 'requests', models: ['a', 'b'] })(9, () => TRAFFIC).reverse();

interface Row {
  readonly round: number;
  phase: string;
  summary: string | undefined;
  signal: string;
}

let rows: Row[];
let histories: PairHistories;
const find = async (key: string) => rows.find(({ round }) => key === `ab/${round}`);
const store = {
  finishedRounds: async () =>
    rows.map(({ round, phase }) => ({ key: `ab/${round}`, round, phase, finishedAtMs: round })).reverse(),
  signal: jest.fn(async (key: string) => (await find(key))?.signal),
  summaries: { read: jest.fn(async (key: string) => (await find(key))?.summary) },
};

/** `router-b` replaces `router-a` in round 5. */
function createRow({ round, timeMs, layout, participants, source }: (typeof simulated)[number]): Row {
  const poolable = { round, timeMs, layout, participants, source: { ...source, sums: [...source.sums] } };
  const result = {
    signal: { timestamp: new Date(timeMs) },
    participants: ['other', round < 5 ? 'router-a' : 'router-b'],
  };
  return { round, phase: 'published', summary: JSON.stringify({ poolable }), signal: JSON.stringify(result) };
}

const get = (pair = 'a:chat', signal = new AbortController().signal): Promise<PairHistory> =>
  histories.get('ab', pair, signal);
const countReads = (): number[] => [store.summaries.read, store.signal].map(({ mock }) => mock.calls.length);

beforeEach(() => {
  rows = simulated.slice(0, 8).map(createRow);
  histories = new PairHistories(store as never);
  jest.clearAllMocks();
});

it('serves the same replacement for every pair, without names', async () => {
  const members = { changes: [{ time: '1970-01-02T06:00:00.000Z', began: 1, stopped: 1 }], unknown: [] };
  for (const pair of ['a:chat', 'b:code', 'unknown:chat']) {
    const history = pairHistorySchema.parse(await get(pair));
    expect(history.members).toEqual(members);
    expect(JSON.stringify(history)).not.toContain('router-');
  }
});

it('ignores robust rounds that list no participants because every pair is withheld', async () => {
  for (const row of rows.slice(0, 2))
    row.signal = JSON.stringify({ ...JSON.parse(row.signal), participants: [], robust: { discarded_groups: [] } });
  expect((await get()).members?.changes).toMatchObject([{ began: 1, stopped: 1 }]);
});

it('reads each round once for all pairs and concurrent readers', async () => {
  const [first, second] = await Promise.all([get(), get(), get('b:chat')]);
  expect(second.measures).toBe(first.measures);
  expect(countReads()).toEqual([8, 8]);
});

it('adds a new round without reading the earlier sums again', async () => {
  await get();
  rows.push(createRow(simulated[8]));
  const history = await get();
  expect([history.retained?.rounds, countReads()[0]]).toEqual([9, 9]);
  histories = new PairHistories(store as never);
  expect(await get()).toEqual(history);
});

it("includes an earlier release's round once its summary is recovered", async () => {
  const { summary } = rows[2];
  rows[2].summary = undefined;
  const { measures } = await get();
  expect((await get()).measures).toBe(measures);
  rows[2].summary = summary;
  const history = await get();
  histories = new PairHistories(store as never);
  expect(history).toEqual(await get());
});

it('omits a round after it has expired', async () => {
  await get();
  rows.shift();
  expect((await get()).retained?.rounds).toBe(7);
});

it('retains a history after an aborted round', async () => {
  const { measures } = await get();
  rows.push({ ...createRow(simulated[8]), phase: 'aborted' });
  expect((await get()).measures).toBe(measures);
});

it('retains only the sixteen latest pairs', async () => {
  const [first, second] = [await get(), await get('b:chat')];
  for (let i = 0; i < 15; i++) await Promise.all([get(`other-${i}:chat`), get()]);
  expect((await get()).measures).toBe(first.measures);
  expect((await get('b:chat')).measures).not.toBe(second.measures);
});

it('serves the next reader after one has disconnected', async () => {
  const [cancelled, next] = [get('a:chat', AbortSignal.abort()), get()];
  await expect(cancelled).rejects.toMatchObject({ code: 'unavailable' });
  expect((await next).retained?.rounds).toBe(8);
});

it('fails during an outage, and recovers afterwards', async () => {
  store.summaries.read.mockRejectedValueOnce(new Error('the database is unreachable'));
  await expect(get()).rejects.toThrow('unreachable');
  expect(await get()).not.toHaveProperty('unreadable_rounds');
});

it.each<[string, (row: Row) => Partial<Row>]>([
  ['a truncated summary', ({ summary }) => ({ summary: summary?.slice(0, 100) })],
  ['missing sums', ({ summary }) => ({ summary: summary?.replace(/"sums":\[-?\d+,/, '"sums":[') })],
  ['neither sums nor a readable result', () => ({ summary: undefined, signal: '{"sig' })],
])('omits and counts a round with %s', async (_, damage) => {
  Object.assign(rows[2], damage(rows[2]));
  expect(await get()).toMatchObject({
    retained: { rounds: 7 },
    unreadable_rounds: 1,
    members: { changes: [{ began: 1 }] },
  });
});

it('reads single results if the coordinator has no sums', async () => {
  const entry = { total_samples: 900, success_rate: 0.9, avg_latency: 2, cost_efficiency: 3e-6 };
  const errors = { total_samples: 9, success_rate: 0.01, avg_latency: 0.1, cost_efficiency: 1e-7 };
  const details = { 'a:chat': { standard_errors: errors, unclamped: entry, clamped: [] } };
  const robust = { signal: { reward_signals: { 'a:chat': entry } }, details, robust: {} };
  rows = [robust, { ...robust, implausible: [] }, robust].map((result, round) => ({
    round,
    phase: 'published',
    summary: '{}',
    signal: JSON.stringify(result),
  }));
  const { measures } = await get();
  expect(measures.cost_efficiency?.points.flatMap(({ estimate }) => estimate?.value ?? [])).toEqual([3e-6, 3e-6]);
  expect(measures.success_rate?.points[0].estimate?.error).toBe(0.01);
});
