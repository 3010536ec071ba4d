/** Streams a request body to the observation store. The main thread's work does not depend on the body's content. */
import { type IngestAnswer } from '@secagg/client';
import { type Reports } from '@secagg/gateway-formats/report-counts';
import { deserializeError } from '@secagg/host';
import { SecaggError } from '@secagg/schema';
import { type ObservationStore } from '../worker/observations/observation-service';
import { type IngestStart, type IngestStep, type IngestState } from '../worker/observations/messages';
import { type ValueLog } from './values';

export interface IngestParts {
  readonly observations: Pick<ObservationStore, 'ingest'>;
  readonly values: ValueLog;
  readonly reports: Pick<Reports, 'add'>;
  /** Call this after each batch, before the client receives its response. */
  readonly onIngested: (state: IngestState) => void;
}

/** The number of body bytes per step. Each step has a fixed cost on both threads, whatever it contains. */
const STEP_BYTES = 1024 * 1024;

let bodies = 0;

/**
 * Resolves once all accepted rows are durable. If reading the body fails, it rethrows the error with the result for the
 * earlier rows in its details.
 */
export async function ingestBody(
  start: Omit<IngestStart, 'bounds'>,
  body: AsyncIterable<Uint8Array>,
  { observations, values, reports, onIngested }: IngestParts,
): Promise<IngestAnswer> {
  const id = (bodies += 1);
  const pieces = body[Symbol.asyncIterator]();
  let warnings: string[] = [];
  try {
    for (let isFirst = true; ; isFirst = false) {
      const { why, ...given } = await readNextStep(pieces);
      const { notes, result, ...state } = await observations.ingest({
        id,
        ...(isFirst ? { start: { ...start, bounds: values.bounds } } : {}),
        ...given,
      });
      onIngested(state);
      for (const some of notes) {
        const newWarnings = values.add(some);
        if (newWarnings.length > 0) warnings = newWarnings;
      }
      if (!result) continue;
      const { answer, problem } = result;
      const warned = warnings.length > 0 ? { ...answer, warnings } : answer;
      reports.add(start.source, answer);
      values.addDroppedScores(answer.skipped.no_scale ?? 0);
      const error = why ?? (problem && deserializeError(problem));
      if (!error) return warned;
      if (!(error instanceof SecaggError) || error.code === 'overloaded') throw error as Error;
      throw new SecaggError(error.code, error.message, { ...error.details, ...warned });
    }
  } finally {
    await pieces.return?.();
  }
}

type StepInput = Pick<IngestStep, 'pieces' | 'end'> & { readonly why?: unknown };

/** Reads the next step's bytes. If reading fails, the result contains the error in `why`. */
async function readNextStep(body: AsyncIterator<Uint8Array>): Promise<StepInput> {
  const pieces: Uint8Array[] = [];
  try {
    for (let length = 0; length < STEP_BYTES;) {
      const next = await body.next();
      if (next.done) return { pieces, end: 'whole' };
      length += next.value.length;
      pieces.push(toTransferable(next.value));
    }
    return { pieces };
  } catch (why) {
    return { pieces, end: 'broken', why };
  }
}

/**
 * Returns bytes that can be transferred to another thread. Copying everything would cause a garbage collection pause
 * every second, so only small chunks that share their buffer are copied.
 */
export const toTransferable = (bytes: Uint8Array): Uint8Array =>
  bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
