import { type ParsedRow } from '@secagg/gateway-formats/json/json-rows';
import { type IncomingRow, type Row, type RowOutcome } from '@secagg/gateway-formats/rows';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { SecaggError } from '@secagg/schema';
import { IngestSession } from './open-batch';

const observation = { model: 'm', task: 't', success: true, latency_s: 1 };
const row = (change: object = {}): Row => ({
  kind: 'observation',
  observation: { ...observation, ...change },
  dropped: [],
});

/** Creates a session with a fake store that returns the given outcomes and records each commit. */
function sessionWith(outcomes: (row: IncomingRow, place: number) => RowOutcome) {
  const commits: IncomingRow[][] = [];
  const acceptRows = (rows: readonly IncomingRow[]) => {
    commits.push([...rows]);
    return Promise.resolve(rows.map(outcomes));
  };
  const map = (value: unknown): Row | Row[] => {
    if (value instanceof Error) throw value;
    return value as Row | Row[];
  };
  /** Returns the result of ingesting these rows. */
  const read = async (rows: AsyncIterable<readonly ParsedRow[]>) => {
    const session = new IngestSession(() => rows, map, { acceptRows }, DEFAULT_BOUNDS);
    const { notes, result } = await session.take(new Uint8Array(), 'whole');
    return { notes, answer: result?.answer, problem: result?.problem };
  };
  return { read, commits };
}
async function* lists(...given: unknown[][]): AsyncGenerator<ParsedRow[]> {
  let index = 0;
  for (const list of given)
    yield await Promise.resolve(
      list.map((value) =>
        value === 'no JSON'
          ? { index: index++, problem: new SecaggError('malformed', 'no JSON') }
          : { index: index++, value },
      ),
    );
}

it('reports the outcome of each row separately', async () => {
  const { read, commits } = sessionWith(
    (_, place) => (['accepted', 'duplicate', 'taken', 'accepted', 'reserved_name'] as const)[place],
  );
  const { answer, notes } = await read(
    lists(
      [
        row(),
        { kind: 'skip', reason: 'cache_hit' },
        new SecaggError('invalid', 'latency_s: bad', { path: 'latency_s' }),
      ],
      ['no JSON', row(), { kind: 'score', request: ['id:x'], quality: 1 }, [row({ latency_s: 100 }), row()]],
    ),
  );
  expect(answer).toEqual({
    accepted: 2,
    skipped: { cache_hit: 1, duplicate: 1, request_taken: 1, reserved_name: 1 },
    rejected: [
      { index: 2, code: 'invalid', message: 'latency_s: bad', path: 'latency_s' },
      { index: 3, code: 'malformed', message: 'no JSON' },
    ],
    clipped: { latency_s: { 'm:t': 1 } },
  });
  expect(commits).toHaveLength(1);
  expect(notes).toEqual([
    {
      clipped: { latency_s: { 'm:t': 1 } },
      dropped: {},
      outcomes: [{ model: 'm', accepted: { calls: 2, successes: 2 }, rejected: { calls: 0, successes: 0 } }],
      bounded: { latency_s: 2 },
      successes: [{ model: 'm', priced: 0, unpriced: 2 }],
      sums: [expect.objectContaining({ count: 2 })],
    },
  ]);
});

it('commits rows in batches and limits the list of rejections', async () => {
  const { read, commits } = sessionWith(() => 'accepted');
  const bad = new SecaggError('invalid', 'bad');
  const many = Array.from({ length: 12 }, () => [...Array<Row>(250).fill(row()), ...Array<unknown>(1000).fill(bad)]);
  const { answer } = await read(lists(...many));
  expect(commits.map(({ length }) => length)).toEqual([1000, 1000, 1000]);
  expect(answer).toMatchObject({ accepted: 3000, rejected_not_listed: 2000 });
  expect(answer?.rejected).toHaveLength(10_000);
});

it('reports the rows that precede an interruption', async () => {
  const { read, commits } = sessionWith(() => 'accepted');
  const broken = async function* () {
    yield* lists([row(), new SecaggError('invalid', 'bad')]);
    throw new SecaggError('malformed', 'the body is not valid JSON from some row on');
  };
  expect(await read(broken())).toMatchObject({
    answer: { accepted: 1, skipped: {}, rejected: [{ index: 1, code: 'invalid' }] },
    problem: { code: 'malformed' },
  });
  expect(commits).toHaveLength(1);
});

it('limits the number of keys in the response', async () => {
  const { read } = sessionWith(() => 'accepted');
  const slow = Array.from({ length: 2500 }, (_, i) => row({ task: `t${i}`, latency_s: 100 }));
  const { answer, notes } = await read(lists(slow.slice(0, 1500), slow.slice(1500)));
  const clipped = answer?.clipped?.latency_s ?? {};
  expect([Object.keys(clipped).length, clipped['(other keys)']]).toEqual([1001, 1500]);
  // The operator's counts still include every key.
  expect(notes.flatMap(({ clipped: noted }) => Object.keys(noted.latency_s ?? {}))).toHaveLength(2500);
});
