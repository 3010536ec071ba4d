import { Reports } from '@secagg/gateway-formats/report-counts';
import { serializeError } from '@secagg/host/threads/errors';
import { createMetrics } from '@secagg/metrics';
import { SecaggError } from '@secagg/schema';
import { type IngestProgress, type IngestStep } from '../worker/messages';
import { ingestBody } from './ingest-body';
import { RejectedBatches } from './rejected-batches';
import { ValueLog } from './values';

const progress = (change: Partial<IngestProgress>): IngestProgress => ({
  notes: [],
  stale: 0,
  ...change,
});
const nothing = { accepted: 0, skipped: {}, rejected: [] };

/** Ingests a body into a fake store that returns the given responses, and records the steps that it receives. */
function sending(body: AsyncIterable<Uint8Array>, ...answers: readonly (IngestProgress | Error)[]) {
  const metrics = createMetrics({ app: 'router-node', processMetrics: false });
  const values = new ValueLog(metrics, { warn: jest.fn(), info: jest.fn() });
  const steps: IngestStep[] = [];
  const ingest = (step: IngestStep): Promise<IngestProgress> => {
    const answer = answers[steps.push(step) - 1];
    return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer);
  };
  /** The number of steps that the store had received at each call of `abandonIngest`. */
  const abandonedAt: number[] = [];
  const abandonIngest = async (): Promise<void> => void abandonedAt.push(steps.length);
  const client = new EventTarget();
  const parts = {
    observations: { ingest, abandonIngest },
    values,
    reports: new Reports(metrics, () => 0),
    rejectedBatches: new RejectedBatches(() => 0),
    onIngested: jest.fn(),
  };
  const answer = ingestBody({ source: 'litellm', format: 'json' }, body, parts, {
    onAbandoned: (listener) => client.addEventListener('close', listener),
  });
  return { answer, steps, metrics, client, abandonedAt, onIngested: parts.onIngested, reports: parts.reports };
}

function body(...pieces: (number | Error)[]) {
  const read = { pieces: 0, closed: false };
  const stream = async function* () {
    try {
      for (const piece of pieces) {
        read.pieces += 1;
        if (piece instanceof Error) throw await Promise.resolve(piece);
        yield await Promise.resolve(new Uint8Array(piece).fill(piece % 251));
      }
    } finally {
      read.closed = true;
    }
  };
  return { read, stream: stream() };
}

/** A chunk size that fills a step by itself. */
const LARGE = 1024 * 1024;
const given = (steps: readonly IngestStep[]) =>
  steps.map(({ pieces, end }) => [...pieces.map(({ length }) => length), ...(end ? [end] : [])]);

it('forwards a body in large steps and counts the outcomes', async () => {
  const { stream, read } = body(1, LARGE, 2, 3);
  const clipped = { latency_s: { 'm:t': 3 } };
  const { answer, steps, metrics } = sending(
    stream,
    progress({
      notes: [
        {
          clipped,
          dropped: {},
          bounded: { latency_s: 3 },
          sums: [],
          successes: [{ model: 'm', priced: 0, unpriced: 3 }],
        },
      ],
    }),
    progress({ result: { answer: { ...nothing, accepted: 3, skipped: { duplicate: 1 }, clipped } } }),
  );
  expect(await answer).toEqual({
    ...nothing,
    accepted: 3,
    skipped: { duplicate: 1 },
    clipped,
    warnings: [expect.stringContaining('in seconds, not milliseconds')],
  });
  expect(given(steps)).toEqual([
    [1, LARGE],
    [5, 'whole'],
  ]);
  expect(new Set(steps.map(({ id }) => id)).size).toBe(1);
  expect([steps[0].start?.source, steps[1].start]).toEqual(['litellm', undefined]);
  expect(read).toEqual({ pieces: 4, closed: true });
  const text = await metrics.exposition();
  expect(text).toContain('router_ingest_rows_total{source="litellm",outcome="accepted",reason=""} 3');
  expect(text).toContain('router_ingest_rows_total{source="litellm",outcome="skipped",reason="duplicate"} 1');
});

it('stops reading once the store rejects the body', async () => {
  const { stream, read } = body(LARGE, 2, 3);
  const problem = { kind: 'problem', code: 'malformed', message: 'no JSON', details: { row: 4 } } as const;
  const { answer, metrics } = sending(stream, progress({ result: { answer: { ...nothing, accepted: 2 }, problem } }));
  await expect(answer).rejects.toMatchObject({ code: 'malformed', details: { row: 4, accepted: 2, skipped: {} } });
  expect(read).toEqual({ pieces: 1, closed: true });
  expect(await metrics.exposition()).toContain('outcome="accepted",reason=""} 2');
});

it('notifies the store of an interrupted body, retaining earlier rows', async () => {
  const { stream } = body(1, new SecaggError('too_slow', 'the body came too slowly'));
  const { answer, steps } = sending(stream, progress({ result: { answer: { ...nothing, accepted: 1 } } }));
  await expect(answer).rejects.toMatchObject({ code: 'too_slow', details: { accepted: 1 } });
  expect(given(steps)).toEqual([[1, 'broken']]);
});

it('notifies the store of a disconnect that precedes the first step', async () => {
  const { answer, client, abandonedAt } = sending(body(1).stream, progress({ result: { answer: nothing } }));
  client.dispatchEvent(new Event('close'));
  await answer;
  expect(abandonedAt).toContain(1);
});

it('propagates a store error and closes the body', async () => {
  const { stream, read } = body(LARGE, 2);
  const { answer } = sending(stream, new Error('database or disk is full'));
  await expect(answer).rejects.toThrow('disk is full');
  expect(read).toEqual({ pieces: 1, closed: true });
});

it('notifies the features of committed rows before throwing a disk error', async () => {
  const problem = { kind: 'other', message: 'database or disk is full', code: 'SQLITE_FULL' } as const;
  const summaries = { sharing: 'draws' };
  const { answer, onIngested } = sending(body(1).stream, progress({ summaries, result: { answer: nothing, problem } }));
  await expect(answer).rejects.toMatchObject({ code: 'SQLITE_FULL' });
  expect(onIngested).toHaveBeenCalledWith(expect.objectContaining({ summaries }));
});

it('copies only the chunks that share their buffer', async () => {
  const [whole, shared] = [new Uint8Array(3000).fill(1), new Uint8Array(9).fill(2).subarray(4, 6)];
  const stream = async function* () {
    yield* await Promise.resolve([whole, shared]);
  };
  const { answer, steps } = sending(stream(), progress({ result: { answer: nothing } }));
  await answer;
  const [{ pieces }] = steps;
  expect(pieces).toEqual([whole, shared]);
  expect(pieces[0]).toBe(whole);
  expect(pieces[1].buffer.byteLength).toBe(2);
});

it('counts only the stored rows of a body whose write failed', async () => {
  const counts = {
    accepted: 2,
    skipped: { call_type: 1 },
    rejected: [{ index: 3, code: 'invalid' as const, message: '' }],
  };
  const result = { answer: counts, problem: serializeError(new Error('disk I/O error')) };
  const { answer, reports } = sending(body(10).stream, progress({ result }));
  await expect(answer).rejects.toThrow('disk I/O error');
  expect(reports.status()).toEqual({ ...nothing, accepted: 2, rejected: {}, notes: [] });
});
