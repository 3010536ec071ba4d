/** Stores observations durably. Requests that arrive while the disk is busy share the next commit. */
import { type Aliases } from '@secagg/gateway-formats/aliases';
import { IngestResponseBuilder } from '@secagg/gateway-formats/ingest-response';
import { parseBatch, requireAllValid, toIncomingRow } from '@secagg/gateway-formats/observations';
import { type CallAttempt, type IncomingRow, type RowOutcome } from '@secagg/gateway-formats/rows';
import { countValues } from '@secagg/gateway-formats/value-counts';
import { SecaggError } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type BatchOutcome, type RawBatch } from './messages';
import { type RowAdderLimits, type RowAdderTables, RowAdder } from './row-adder';

/** The size limit of one commit, which bounds how long other jobs wait behind it. */
const BYTES_PER_COMMIT = 2 * 1024 * 1024;
/** The assumed size of a row that has already been parsed. */
const ROW_BYTES = 256;

interface Pending {
  /** The approximate size, which counts towards the commit's limit. */
  readonly bytes: number;
  /** Runs inside a transaction. It must change nothing if it throws a SecaggError. */
  add(): unknown;
  resolve(added: unknown): void;
  reject(error: unknown): void;
}

export class GroupCommit {
  readonly rows: RowAdder;
  private pending: Pending[] = [];

  constructor(
    private readonly tables: RowAdderTables & Pick<ObservationTables, 'batches' | 'durably'>,
    limits: RowAdderLimits,
    private readonly now: () => number,
    private readonly aliases?: Aliases,
  ) {
    this.rows = new RowAdder(tables, limits, now);
  }

  /**
   * Resolves when the batch is on disk.
   * @throws SecaggError if the body cannot be parsed, or `duplicate` if the idempotency key belongs to another batch
   */
  async accept(batch: RawBatch): Promise<BatchOutcome> {
    const { settled = [], ...outcome } = await this.enqueue(batch.body.length, () => this.addBatch(batch));
    return { ...outcome, summaries: this.tables.features.summarise(settled) };
  }

  acceptRows(rows: readonly IncomingRow[]): Promise<RowOutcome[]> {
    return this.enqueue(rows.length * ROW_BYTES, () => this.rows.add(rows));
  }

  withdraw(attempts: readonly CallAttempt[]): Promise<void> {
    return this.enqueue(attempts.length * ROW_BYTES, () => this.rows.withdraw(attempts));
  }

  private enqueue<T>(bytes: number, add: () => T): Promise<T> {
    return new Promise((resolve, reject) => this.pending.push({ bytes, add, resolve: resolve, reject }));
  }

  /**
   * Commits pending requests, up to the size limit.
   * @returns true if none remain
   */
  flush(): boolean {
    const group: Pending[] = [];
    const replies: (() => void)[] = [];
    const restoreCounts = this.rows.saveCounts();
    try {
      this.tables.requests.trimIndex();
      this.tables.durably('observations-accepted', () => {
        for (let bytes = 0; bytes < BYTES_PER_COMMIT;) {
          const next = this.pending.shift();
          if (!next) break;
          group.push(next);
          bytes += next.bytes;
          try {
            const added = next.add();
            replies.push(() => next.resolve(added));
          } catch (error) {
            if (!(error instanceof SecaggError)) throw error;
            replies.push(() => next.reject(error));
          }
        }
      });
      this.tables.features.notify({ kind: 'committed' });
      for (const reply of replies) reply();
    } catch (error) {
      restoreCounts();
      this.rows.resetSample();
      this.tables.features.notify({ kind: 'rolledBack' });
      // If the transaction could not begin, reject everything pending. Otherwise the caller would retry forever.
      for (const { reject } of group.length > 0 ? group : this.pending.splice(0)) reject(error);
    }
    return this.pending.length === 0;
  }

  private addBatch({ contentType, body, idempotencyKey, atomic = false, bounds }: RawBatch) {
    const { observations, batches } = this.tables;
    const answer = new IngestResponseBuilder();
    const parsed = parseBatch(contentType, body, this.aliases, this.tables.buckets.signed && GENERAL_TASK);
    if (atomic) rejectWholeBatch(parsed.length, () => requireAllValid(parsed));
    const good = parsed.flatMap((row, index) => {
      if ('observation' in row) return [{ index, row: toIncomingRow(row.observation) }];
      answer.reject(index, row.problem);
      return [];
    });

    const rows = idempotencyKey === undefined ? [] : good.map(({ row }) => observations.rowOf(row.observation));
    const before =
      idempotencyKey === undefined
        ? undefined
        : rejectWholeBatch(parsed.length, () => batches.find(idempotencyKey, rows));
    if (before) {
      answer.accepted = before.accepted;
      answer.skip('unlisted', before.unlisted);
      answer.skip('duplicate', good.length - before.accepted - before.unlisted);
      return { answer: answer.build(), notes: countValues([], bounds), isReplay: true };
    }

    const added = good.map(({ row }) => row);
    const outcomes = this.rows.add(added);
    const notes = answer.settle(good, outcomes, bounds);
    const unlisted = outcomes.filter((outcome) => outcome === 'unlisted').length;
    if (idempotencyKey !== undefined)
      batches.put(idempotencyKey, rows, { accepted: answer.accepted, unlisted }, this.now());
    return { answer: answer.build(), notes, settled: added.map((row, i) => ({ row, outcome: outcomes[i] })) };
  }
}

/** Runs a check, and adds the size of the batch to its error, so that the status counts every report as rejected. */
function rejectWholeBatch<T>(reports: number, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    throw new SecaggError(error.code, error.message, { ...error.details, reports });
  }
}
