/** Reads request bodies as they stream in, holding only one chunk of each in memory. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SecaggError } from '@secagg/schema';
import { annotatePayload, annotateSpan } from '../routing/call-details';
import { FeedbackCollector } from '../routing/feedback';
import { addPayloadRankingId, addSpanRankingId } from '../routing/reported-ranking';
import { IngestResponseBuilder } from './ingest-response';
import { jsonReader, type ParsedRow, type RowReader } from './json-rows';
import { mapPayload } from './litellm';
import { type Names } from './names';
import {
  serializeError,
  type IngestProgress,
  type IngestStart,
  type IngestStep,
  MAX_BATCH,
  type ObservationStoreOptions,
} from './messages';
import { Evaluations } from './otlp/evaluations';
import { LOGS, type Signal, TRACES } from './otlp/format';
import { mapLogRecord, mapSpan } from './otlp/gen-ai';
import { withSpanContext } from './otlp/span-context';
import { type IncomingRow, type IngestStore, mapScore, type Row, type SkippedRow } from './rows';
import { type ValueBounds, type ValueNotes } from './values';

type Mapper = (value: unknown) => Row | readonly Row[];

export class OpenBatches {
  private readonly open = new Map<number, IngestSession>();
  /** The row mapper for each source. Plain observations are not streamed, because `Intake` reads them in one piece. */
  private readonly mappers: Readonly<Record<IngestStart['source'], Mapper>>;
  private readonly contextNames: readonly string[];

  constructor(
    config: ObservationStoreOptions['config'],
    names: Names,
    private readonly store: IngestStore,
  ) {
    const settings = { ...config, names, evaluations: new Evaluations(config) };
    this.contextNames = [config.taskAttribute, 'secagg.ranking_id', config.requesterAttribute ?? []].flat();
    this.mappers = {
      litellm: (value) => addPayloadRankingId(annotatePayload(mapPayload(value, settings), value, names), value),
      traces: (value) =>
        mapSpan(value, settings).map((row) => addSpanRankingId(annotateSpan(row, value, settings), value)),
      logs: (value) => mapLogRecord(value, settings),
      scores: mapScore,
    };
  }

  /** Processes the next chunks of a body. Storage errors propagate to the caller. */
  async step({ id, start, pieces, end }: IngestStep): Promise<Omit<IngestProgress, 'isFullOfUnlisted'>> {
    const session = start
      ? new IngestSession(this.openReader(start), this.mappers[start.source], this.store, start.bounds)
      : this.open.get(id);
    if (!session) throw new Error(`no open batch with id ${id}`);
    this.open.delete(id);
    const progress = await session.take(pieces.length === 1 ? pieces[0] : Buffer.concat(pieces), end);
    if (!progress.result) this.open.set(id, session);
    return { ...progress, ...session.feedback.drain() };
  }

  private openReader(start: IngestStart): RowReader {
    const read = createRowReader(start);
    return start.source === 'traces' ? withSpanContext(read, this.contextNames) : read;
  }
}

const SIGNALS: Readonly<Partial<Record<IngestStart['source'], Signal>>> = { traces: TRACES, logs: LOGS };

export function createRowReader({ source, format }: Pick<IngestStart, 'source' | 'format'>): RowReader {
  const signal = SIGNALS[source];
  if (format === 'protobuf' && signal) return protobufReader(signal);
  return jsonReader({ path: signal?.path, lines: format === 'lines', strict: source === 'scores' });
}

/** Buffers the whole body, because the protobuf decoder cannot read a partial message. */
function protobufReader(signal: Signal): RowReader {
  const all: Uint8Array[] = [];
  return async function* (piece, isLast) {
    all.push(piece);
    if (!isLast) return;
    // Load the decoder lazily, because it is large and few clients send protobuf.
    const { protobufRows } = await import('./otlp/decode-protobuf');
    yield* protobufRows(all.length === 1 ? all[0] : Buffer.concat(all), signal);
  };
}

const ROWS_PER_COMMIT = 1000;

/**
 * Ingests one request body. Each row is handled independently, and the response reports the outcome of each. Rows take
 * effect only when the body is complete, or in batches of `MAX_BATCH` if there are more, so that memory is bounded.
 */
export class IngestSession {
  private readonly answer = new IngestResponseBuilder();
  readonly feedback = new FeedbackCollector();
  private readonly pending: { readonly index: number; readonly row: IncomingRow }[] = [];
  /** The skipped rows that routing needs. */
  private readonly skipped: SkippedRow[] = [];
  private notes: ValueNotes[] = [];

  constructor(
    private readonly read: RowReader,
    private readonly map: Mapper,
    private readonly store: IngestStore,
    private readonly bounds: ValueBounds,
  ) {}

  /** Processes one chunk. A SecaggError from the reader becomes part of the result, and other errors propagate. */
  async take(piece: Uint8Array, end?: IngestStep['end']): Promise<Omit<IngestProgress, 'isFullOfUnlisted'>> {
    if (end === 'broken') return { notes: [], result: { answer: this.answer.build() } };
    let problem: SecaggError | undefined;
    try {
      for await (const rows of this.read(piece, end === 'whole')) {
        for (const row of rows) this.takeRow(row);
        if (this.pending.length + this.skipped.length > MAX_BATCH) await this.commit();
      }
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      problem = error;
    }
    const isOver = end !== undefined || problem !== undefined;
    if (isOver) await this.commit();
    const { notes } = this;
    this.notes = [];
    if (!isOver) return { notes };
    const answer = this.answer.build();
    return { notes, result: { answer, ...(problem ? { problem: serializeError(problem) } : {}) } };
  }

  private takeRow(parsed: ParsedRow): void {
    const { index } = parsed;
    try {
      if ('problem' in parsed) throw parsed.problem;
      for (const row of [this.map(parsed.value)].flat()) {
        if (row.kind === 'skip' && (row.localFailure || row.billedCall)) this.skipped.push(row);
        if (row.kind === 'skip') this.answer.skip(row.reason);
        else this.pending.push({ index, row });
      }
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      this.answer.reject(index, error);
    }
  }

  private async commit(): Promise<void> {
    for (const row of this.skipped.splice(0)) this.feedback.addSkipped(row);
    while (this.pending.length > 0) {
      const rows = this.pending.splice(0, ROWS_PER_COMMIT);
      const incoming = rows.map(({ row }) => row);
      const outcomes = await this.store.acceptRows(incoming);
      this.feedback.addRows(incoming, outcomes);
      this.notes.push(this.answer.settle(rows, outcomes, this.bounds));
      // A round that is waiting for this thread has priority.
      if (this.pending.length > 0) await nextTurn();
    }
  }
}
