/** Streams a request body to the observation store. The main thread's work does not depend on the body's content. */
import { type IngestAnswer } from '@secagg/client';
import { MAX_READER_BYTES } from '@secagg/gateway-formats/reader-limits';
import { deserializeError } from '@secagg/host/threads/errors';
import { type Call } from '@secagg/http/operation';
import { appendChunk } from '@secagg/http/request-body';
import { SecaggError } from '@secagg/schema';
import { type ObservationStore } from '../worker/observation-store';
import { type IngestStart, type IngestStep } from '../worker/messages';
import { type OutcomeRecorders, recordOutcome } from './record-outcome';

export interface IngestParts extends OutcomeRecorders {
  readonly observations: Pick<ObservationStore, 'ingest' | 'abandonIngest'>;
}

/** The number of body bytes per step. Each step has a fixed cost on both threads, whatever it contains. */
const STEP_BYTES = 1024 * 1024;

/** The most bytes of one streamed body that the two threads hold at a time. */
export const MAX_HELD_BYTES = MAX_READER_BYTES + STEP_BYTES;

let lastBodyId = 0;

/**
 * Resolves once all accepted rows are durable. If reading the body fails, it rethrows the error with the result for the
 * earlier rows in its details. If the client disconnects or the request times out, the store stops reading the body.
 */
export async function ingestBody(
  start: Omit<IngestStart, 'bounds'>,
  body: AsyncIterable<Uint8Array>,
  parts: IngestParts,
  call: Pick<Call, 'onAbandoned'>,
): Promise<IngestAnswer> {
  lastBodyId += 1;
  const id = lastBodyId;
  const pieces = body[Symbol.asyncIterator]();
  let warnings: string[] = [];
  let isAbandoned = false;
  // If the store has failed, the step in progress reports that.
  const abandon = (): void => void parts.observations.abandonIngest(id).catch(() => undefined);
  call.onAbandoned?.(() => {
    isAbandoned = true;
    abandon();
  });
  try {
    for (let isFirst = true; ; isFirst = false) {
      const { readError, ...input } = await readNextStep(pieces);
      const step = isFirst ? { id, start: { ...start, bounds: parts.values.bounds }, ...input } : { id, ...input };
      const progress = parts.observations.ingest(step);
      // The store has ignored an earlier call, because it did not know the body yet.
      if (isFirst && isAbandoned) abandon();
      const { notes, result, ...state } = await progress;
      const error = readError ?? (result?.problem && deserializeError(result.problem));
      const counted = result && error && !isFinal(error) ? omitUnstoredRows(result.answer) : result?.answer;
      const newWarnings = recordOutcome(parts, { source: start.source, state, notes, answer: counted });
      if (newWarnings.length > 0) warnings = newWarnings;
      if (!result) continue;
      const { answer } = result;
      const response = warnings.length > 0 ? { ...answer, warnings } : answer;
      if (!error) return response;
      if (!(error instanceof SecaggError) || error.code === 'overloaded') throw error as Error;
      throw new SecaggError(error.code, error.message, { ...error.details, ...response });
    }
  } finally {
    await pieces.return?.();
  }
}

/** Returns false for a failure after which the sender repeats the body, such as a failed write. */
const isFinal = (error: unknown): boolean =>
  error instanceof SecaggError && error.code !== 'overloaded' && error.code !== 'unavailable';

/** A retry would count the skipped and rejected rows again, whereas it recognises the stored rows by their ids. */
const omitUnstoredRows = ({ accepted, tasks }: IngestAnswer): IngestAnswer => ({
  accepted,
  tasks,
  skipped: {},
  rejected: [],
});

type StepInput = Pick<IngestStep, 'pieces' | 'end'> & { readonly readError?: unknown };

/** Reads the next step's bytes. If reading fails, the result has the earlier bytes and the error. */
async function readNextStep(body: AsyncIterator<Uint8Array>): Promise<StepInput> {
  const pieces: Uint8Array[] = [];
  try {
    for (let length = 0; length < STEP_BYTES;) {
      const next = await body.next();
      if (next.done) return { pieces, end: 'whole' };
      length += next.value.length;
      appendChunk(pieces, toTransferable(next.value));
    }
    return { pieces };
  } catch (readError) {
    return { pieces, end: 'broken', readError };
  }
}

/**
 * Returns bytes that can be transferred to another thread. Copying everything would cause a garbage collection pause
 * every second, so only small chunks that share their buffer are copied.
 */
export const toTransferable = (bytes: Uint8Array): Uint8Array =>
  bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
