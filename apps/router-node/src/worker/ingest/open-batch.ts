/** Reads request bodies as they stream in, holding only one chunk of each in memory. */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { IngestResponseBuilder } from '@secagg/gateway-formats/ingest-response';
import { type ParsedRow, type RowReader } from '@secagg/gateway-formats/json/json-rows';
import { LateScopeError } from '@secagg/gateway-formats/json/scoped-rows';
import { type Names } from '@secagg/gateway-formats/names';
import { type SkippedChild } from '@secagg/gateway-formats/nested-spans';
import { Evaluations } from '@secagg/gateway-formats/otlp/evaluations';
import { FailureWithoutModelError, findRejectedPlace, type GenAiSettings } from '@secagg/gateway-formats/otlp/gen-ai';
import { type CallResult } from '@secagg/gateway-formats/outcome-counts';
import { describeRejectedCall } from '@secagg/gateway-formats/rejected-calls';
import { catchRowProblem } from '@secagg/gateway-formats/row-problems';
import {
  type CallAttempt,
  type IncomingRow,
  MAX_BATCH,
  type ReportedRow,
  type Row,
  type RowOutcome,
  type SkippedRow,
  type SkipReason,
} from '@secagg/gateway-formats/rows';
import { type FormatSettings } from '@secagg/gateway-formats/settings';
import { MAPPERS, openReader } from '@secagg/gateway-formats/sources';
import { type ValueBounds, type ValueNotes } from '@secagg/gateway-formats/value-counts';
import { serializeError } from '@secagg/host/threads/errors';
import { type RawReport, type SettledRow } from '@secagg/node-feature/worker';
import { SecaggError } from '@secagg/schema';
import { type ByFeature, WorkerFeatures } from '../../store/observations/worker-features';
import { type IngestProgress, type IngestStart, type IngestStep } from '../messages';
import { orderChildrenFirst } from './children-first';

type Mapper = (value: unknown) => Row | readonly Row[];

export interface IngestStore {
  acceptRows(rows: readonly IncomingRow[]): Promise<readonly RowOutcome[]>;
  /** Returns true if the fleet's catalogue lacks the name of a report. */
  readonly isUnlisted?: (row: ReportedRow) => boolean;
  /** Keeps the earlier failures of these calls out of rounds. */
  withdraw?(attempts: readonly CallAttempt[]): Promise<void>;
  /** Connects the children of these spans to their parents, and skips the parents that these spans override. */
  skipParents?(children: readonly SkippedChild[]): Promise<void>;
  /** Returns the first of these names that a stored report has. */
  findKnownName?(names: readonly string[]): string | undefined;
  /** Receives each report while its prompt is available. */
  readReport?(report: RawReport): void;
  /** Receives the skipped rows that have an unknown operation, once the other rows of their batch are stored. */
  countSkippedNames?(row: Row): void;
  /** Receives the tracer of each failed call that names no model, at the same time. */
  countFailureWithoutModel?(tracer: string | undefined, substitutes: readonly string[]): void;
  /** Receives the tracer of each call that was skipped because its span shows no response, at the same time. */
  countUnansweredCall?(tracer: string | undefined): void;
  /** Receives the number of spans that were skipped for each reason, at the same time. */
  countSkippedSpans?(reason: SkipReason, spans: number): void;
}

export class OpenBatches {
  private readonly open = new Map<number, IngestSession>();
  private readonly settings: GenAiSettings;

  constructor(
    config: FormatSettings,
    names: Names,
    private readonly store: IngestStore,
    private readonly features = new WorkerFeatures(),
  ) {
    this.settings = { ...config, names, evaluations: new Evaluations(config) };
  }

  /** Processes the next chunks of a body. */
  async step({ id, start, pieces, end }: IngestStep): Promise<Omit<IngestProgress, 'stale'>> {
    const session = start ? this.openSession(start) : this.open.get(id);
    if (!session) throw new Error(`no open batch with id ${id}`);
    this.open.set(id, session);
    const progress = await session.take(pieces.length === 1 ? pieces[0] : Buffer.concat(pieces), end);
    if (progress.result) this.open.delete(id);
    const summaries = this.features.summarise(session.settled.splice(0));
    return { ...progress, summaries, failures: this.features.failures.splice(0) };
  }

  abandon(id: number): void {
    this.open.get(id)?.abandon();
  }

  private openSession(start: IngestStart): IngestSession {
    const { settings, store, features } = this;
    const { source, bounds } = start;
    const map: Mapper = (value) => MAPPERS[source](value, settings);
    const readNotes = (value: unknown, row: Row) => {
      const report = { source, value, row, settings };
      store.readReport?.(report);
      return features.readReport(report);
    };
    const read = openReader(start, settings, yieldToEventLoop);
    const describeRejected = (value: unknown) => describeRejectedCall(source, value, settings.names.aliases);
    return new IngestSession(read, map, store, bounds, readNotes, source === 'traces', describeRejected);
  }
}

const ROWS_PER_COMMIT = 1000;
/** An abandoned body is still read if it has at most this many bytes and `MAX_BATCH` rows. */
const MAX_ABANDONED_BYTES = 32 * 1024 * 1024;

/**
 * Ingests one request body. Each row is handled independently, and the response reports the outcome of each. Rows take
 * effect only when the body is complete, or in batches of `MAX_BATCH` if there are more, so that memory is bounded.
 */
export class IngestSession {
  private readonly answer = new IngestResponseBuilder((row) => this.store.isUnlisted?.(row) ?? false);
  readonly settled: SettledRow<ByFeature>[] = [];
  private pending: { readonly row: IncomingRow; readonly note: ByFeature | undefined }[] = [];
  /** The skipped rows on which a feature has a note. */
  private readonly skipped: SettledRow<ByFeature>[] = [];
  private readonly withdrawn: CallAttempt[] = [];
  private readonly skippedChildren: SkippedChild[] = [];
  /** These spans are rejected only if no other span describes their call. */
  private readonly withoutModel: { readonly index: number; readonly error: FailureWithoutModelError }[] = [];
  /** The changes to the status's counters, which wait for the commit because a retry would repeat them. */
  private readonly deferredCounts: (() => void)[] = [];
  private readonly skippedSpans = new Map<SkipReason, number>();
  private notes: ValueNotes[] = [];
  private rowCount = 0;
  private byteCount = 0;
  private isAbandoned = false;

  constructor(
    private readonly read: RowReader,
    private readonly map: Mapper,
    private readonly store: IngestStore,
    private readonly bounds: ValueBounds,
    private readonly readNotes?: (value: unknown, row: Row) => ByFeature | undefined,
    private readonly hasSpans = false,
    private readonly describeRejected?: (value: unknown) => CallResult | undefined,
  ) {}

  /**
   * Processes one chunk. Any error becomes part of the result, because the features must still learn of the rows that
   * were committed before the error. If the gateway sends those rows again, they are only duplicates.
   */
  async take(piece: Uint8Array, end?: IngestStep['end']): Promise<Pick<IngestProgress, 'notes' | 'result'>> {
    if (end === 'broken') return { notes: [], result: { answer: this.answer.build() } };
    const problem = await this.storeRows(piece, end === 'whole').then(() => undefined, serializeError);
    const { notes } = this;
    this.notes = [];
    if (!end && !problem) return { notes };
    const answer = this.answer.build();
    return { notes, result: { answer, ...(problem && { problem }) } };
  }

  /**
   * Stops reading at the next slice, and discards the rows that are not stored yet. An ordinary batch that has arrived
   * whole still counts, because its sender may have exited without waiting for the response.
   */
  abandon(): void {
    this.isAbandoned = true;
  }

  private async storeRows(piece: Uint8Array, isLast: boolean): Promise<void> {
    this.byteCount += piece.length;
    let hasStopped = false;
    try {
      for await (const rows of this.read(piece, isLast)) {
        this.rowCount += rows.length;
        hasStopped = this.isAbandoned && (this.rowCount > MAX_BATCH || this.byteCount > MAX_ABANDONED_BYTES);
        if (hasStopped) break;
        for (const row of rows) this.takeRow(row);
        if (this.countBuffered() > MAX_BATCH) await this.commit();
      }
    } catch (error) {
      // The rows before a syntax error still count.
      if (error instanceof SecaggError && !(error instanceof LateScopeError)) await this.commit();
      throw error;
    }
    if (hasStopped) throw new SecaggError('unavailable', 'the client has disconnected, or the request has timed out');
    if (isLast) await this.commit();
  }

  private countBuffered(): number {
    const lists = [
      this.pending,
      this.skipped,
      this.withdrawn,
      this.skippedChildren,
      this.withoutModel,
      this.deferredCounts,
    ];
    return lists.reduce((sum, { length }) => sum + length, 0);
  }

  private takeRow(parsed: ParsedRow): void {
    if ('problem' in parsed) return this.rejectRow(parsed, parsed.problem);
    const mapped = catchRowProblem(() => this.map(parsed.value));
    if (mapped instanceof SecaggError) return this.rejectRow(parsed, mapped);
    try {
      for (const row of 'kind' in mapped ? [mapped] : mapped) {
        const note = this.readNotes?.(parsed.value, row);
        if (row.kind === 'skip') this.skipRow(row, note);
        else this.pending.push({ row, note });
      }
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      this.rejectRow(parsed, error);
    }
  }

  private rejectRow(parsed: ParsedRow, error: SecaggError): void {
    const { index } = parsed;
    if (error instanceof FailureWithoutModelError) this.withoutModel.push({ index, error });
    else this.answer.reject(index, error, 'value' in parsed ? this.describeRejected?.(parsed.value) : undefined);
    const place = this.hasSpans && 'value' in parsed ? findRejectedPlace(parsed.value) : undefined;
    if (place?.parent !== undefined) this.skippedChildren.push({ reason: 'rejected', place });
  }

  private skipRow(row: SkippedRow, note: ByFeature | undefined): void {
    if (note) this.skipped.push({ row, note });
    if (row.withdraws) this.withdrawn.push(row.withdraws);
    if (row.place) this.skippedChildren.push({ reason: row.reason, place: row.place });
    if (row.unknownOperation !== undefined || row.skippedEvaluations)
      this.deferredCounts.push(() => this.store.countSkippedNames?.(row));
    if (row.unansweredTracer !== undefined)
      this.deferredCounts.push(() => this.store.countUnansweredCall?.(row.unansweredTracer));
    if (this.hasSpans) this.skippedSpans.set(row.reason, (this.skippedSpans.get(row.reason) ?? 0) + 1);
    this.answer.skip(row.reason);
  }

  private async commit(): Promise<void> {
    const start = this.settled.length;
    this.pending = orderChildrenFirst(this.pending, this.skippedChildren);
    // The skipped children come first, so that their parents in this body never count.
    while (this.skippedChildren.length > 0) {
      const children = this.skippedChildren.splice(0, ROWS_PER_COMMIT);
      await this.store.skipParents?.(children);
    }
    while (this.pending.length > 0) {
      const rows = this.pending.splice(0, ROWS_PER_COMMIT);
      const incoming = rows.map(({ row }) => row);
      const outcomes = await this.store.acceptRows(incoming);
      rows.forEach(({ row, note }, i) => this.settled.push({ row, note, outcome: outcomes[i] }));
      this.notes.push(this.answer.settle(rows, outcomes, this.bounds));
      // A round that is waiting for this thread has priority.
      if (this.pending.length > 0) await yieldToEventLoop();
    }
    while (this.withdrawn.length > 0) {
      const attempts = this.withdrawn.splice(0, ROWS_PER_COMMIT);
      await this.store.withdraw?.(attempts);
    }
    await this.settleFailuresWithoutModel();
    if (this.answer.hasUnsettledCalls) this.notes.push(this.answer.settle([], [], this.bounds));
    // Skipped rows settle only if every write succeeded, because the store cannot recognise them in a retry.
    this.settled.splice(start, 0, ...this.skipped.splice(0));
    for (const count of this.deferredCounts.splice(0)) count();
    for (const [reason, spans] of this.skippedSpans) this.store.countSkippedSpans?.(reason, spans);
    this.skippedSpans.clear();
  }

  private async settleFailuresWithoutModel(): Promise<void> {
    // A parent makes up for only one of its children.
    const spanBySubstitute = new Map<string, string>();
    while (this.withoutModel.length > 0) {
      for (const { index, error } of this.withoutModel.splice(0, ROWS_PER_COMMIT)) {
        const [span] = error.substitutes;
        const available = error.substitutes.filter((name) => (spanBySubstitute.get(name) ?? span) === span);
        const substitute = this.store.findKnownName?.(available);
        if (substitute !== undefined) {
          spanBySubstitute.set(substitute, span);
          this.answer.skip('duplicate');
        } else {
          this.answer.reject(index, error);
          this.store.countFailureWithoutModel?.(error.tracer, available);
        }
      }
      if (this.withoutModel.length > 0) await yieldToEventLoop();
    }
  }
}
