import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { IngestResponseBuilder } from '@secagg/gateway-formats/ingest-response';
import { mapScore, type RowOutcome } from '@secagg/gateway-formats/rows';
import { createRowReader } from '@secagg/gateway-formats/sources';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { IngestSession, type IngestStore } from './open-batch';

const begin = (store: IngestStore) =>
  new IngestSession(
    createRowReader({ source: 'scores', format: 'json' }, yieldToEventLoop),
    mapScore,
    store,
    DEFAULT_BOUNDS,
  );
const bytes = (text: string) => new Uint8Array(Buffer.from(text));
const scores = (count: number) => JSON.stringify(Array.from({ length: count }, (_, i) => ({ id: `${i}`, quality: 1 })));

/** Creates a fake store whose writes finish only when the test allows. */
function disk() {
  const writes: (() => void)[] = [];
  let written = 0;
  const acceptRows: IngestStore['acceptRows'] = (rows) =>
    new Promise((resolve) =>
      writes.push(() => {
        written += rows.length;
        resolve(rows.map((): RowOutcome => 'accepted'));
      }),
    );
  return { store: { acceptRows }, writes, written: () => written };
}
const prompt: IngestStore = { acceptRows: (rows) => Promise.resolve(rows.map(() => 'accepted')) };

/** Returns true if the promise is still pending after many turns of the event loop. */
async function isPending(promise: Promise<unknown>): Promise<boolean> {
  let pending = true;
  void promise.finally(() => (pending = false)).catch(() => undefined);
  for (let turn = 0; turn < 200; turn++) await new Promise(setImmediate);
  return pending;
}

it('responds only once every row is durable', async () => {
  const { store, writes, written } = disk();
  const last = begin(store).take(bytes(scores(1500)), 'whole');
  for (const write of [0, 1]) {
    expect(await isPending(last)).toBe(true);
    expect(writes).toHaveLength(write + 1);
    writes[write]();
  }
  expect((await last).result).toEqual({ answer: { accepted: 1500, skipped: {}, rejected: [] } });
  expect(written()).toBe(1500);
});

describe('when the body is interrupted', () => {
  it('stores none of up to 10,000 rows', async () => {
    const { store, writes } = disk();
    const session = begin(store);
    await session.take(bytes(`${scores(10_000).slice(0, -1)},`));
    const { result } = await session.take(bytes(''), 'broken');
    expect([result?.answer.accepted, writes]).toEqual([0, []]);
  });

  it('reports the rows of a longer body that are already stored', async () => {
    const session = begin(prompt);
    await session.take(bytes(`${scores(15_000).slice(0, -1)},`));
    const accepted = (await session.take(bytes(''), 'broken')).result?.answer.accepted;
    expect(accepted).toBeGreaterThan(10_000);
    expect(accepted).toBeLessThan(15_000);
  });
});

it('retains the rows before a syntax error', async () => {
  const unreadable = begin(prompt);
  expect((await unreadable.take(bytes(`${scores(2).slice(0, -1)},}`))).result).toMatchObject({
    answer: { accepted: 2 },
    problem: { code: 'malformed' },
  });
});

it('reports a disk error', async () => {
  const store = { acceptRows: () => Promise.reject(new Error('database or disk is full')) };
  const { result } = await begin(store).take(bytes(scores(1)), 'whole');
  expect(result).toMatchObject({ answer: { accepted: 0 }, problem: { message: 'database or disk is full' } });
});

it('passes no skipped row to the features if a write fails', async () => {
  const session = new IngestSession(
    createRowReader({ source: 'scores', format: 'json' }, yieldToEventLoop),
    (value) => [{ kind: 'skip', reason: 'judge_call' }, mapScore(value)],
    { acceptRows: () => Promise.reject(new Error('database or disk is full')) },
    DEFAULT_BOUNDS,
    () => ({ routing: 'a bill' }),
  );
  await session.take(bytes(scores(1)), 'whole');
  expect(session.settled).toEqual([]);
});

describe('when a body is abandoned', () => {
  it('stops within the step, and reports the rows that are stored', async () => {
    let written = 0;
    const session = begin({
      acceptRows: (rows) => {
        written += rows.length;
        session.abandon();
        return prompt.acceptRows(rows);
      },
    });
    const { result } = await session.take(bytes(scores(50_000)), 'whole');
    expect(written).toBeLessThan(20_000);
    expect(result).toMatchObject({ answer: { accepted: written }, problem: { code: 'unavailable' } });
  });

  it('stops within a body that has few rows', async () => {
    const session = begin(prompt);
    session.abandon();
    const { result } = await session.take(Buffer.alloc(33 * 1024 * 1024, '['));
    expect(result?.problem).toMatchObject({ code: 'unavailable' });
  });

  it('still stores an ordinary batch that has arrived whole', async () => {
    const session = begin(prompt);
    session.abandon();
    expect((await session.take(bytes(scores(5000)), 'whole')).result?.answer.accepted).toBe(5000);
  });
});

it('rejects a row without capturing a stack trace', async () => {
  const reject = jest.spyOn(IngestResponseBuilder.prototype, 'reject');
  await begin(prompt).take(bytes('[{}]'), 'whole');
  expect(reject.mock.calls[0][1].stack).not.toMatch(/\n\s+at /);
  reject.mockRestore();
});
