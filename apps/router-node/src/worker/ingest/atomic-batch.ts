/**
 * Parses and stores the body of `POST /v1/observations`. The batch's rows and its idempotency key commit in one
 * transaction, so a client can safely retry the whole batch. The other routes stream their bodies instead, and commit
 * them in parts (open-batch.ts).
 *
 * An invalid row is normally rejected alone. With the request's `atomic` flag, it rejects the whole batch.
 */
import { type Aliases } from '@secagg/gateway-formats/aliases';
import { IngestResponseBuilder } from '@secagg/gateway-formats/ingest-response';
import { parseBatch, requireAllValid, toIncomingRow } from '@secagg/gateway-formats/observations';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { countValues } from '@secagg/gateway-formats/value-counts';
import { type SettledRow } from '@secagg/node-feature/worker';
import { SecaggError } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type Accepted } from '../../store/observations/links/accepted-batches';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type StoredRow } from '../../store/observations/rows/observations';
import { type ByFeature } from '../../store/observations/worker-features';
import { type BatchOutcome, type RawBatch } from '../messages';
import { type ReportWriter } from './report-writer';
import { type RowAdder } from './row-adder';

interface ParsedBatch {
  readonly validRows: readonly ReportedRow[];
  /** The number of reports in the body, including the invalid ones. */
  readonly reports: number;
  /** The response so far, which lists the invalid reports. */
  readonly response: IngestResponseBuilder;
}

interface Idempotency {
  readonly key: string;
  /** A retry must have the same stored fields and requesters as these rows. Their ids are not compared. */
  readonly digestRows: readonly StoredRow[];
  /** Present if the batch was accepted before. */
  readonly earlier: Accepted | undefined;
}

interface CheckedBatch extends ParsedBatch {
  readonly idempotency: Idempotency | undefined;
}

interface StoredBatch extends Omit<BatchOutcome, 'summaries'> {
  /** The rows that the features may summarise after the commit. */
  readonly settled: readonly SettledRow<ByFeature>[];
}

export class AtomicBatches {
  constructor(
    private readonly tables: Pick<ObservationTables, 'batches' | 'buckets' | 'features' | 'observations'>,
    private readonly writer: Pick<ReportWriter, 'write'>,
    private readonly now: () => number,
    private readonly aliases?: Aliases,
    private readonly isUnlisted?: (row: ReportedRow) => boolean,
  ) {}

  /**
   * Queues a batch for the next group commit, and resolves when the batch is on disk.
   * @throws SecaggError if the body cannot be parsed, or `duplicate` if the idempotency key belongs to another batch
   */
  async accept(batch: RawBatch): Promise<BatchOutcome> {
    // Parsing is part of the queued write, so that it never delays a round that is already waiting.
    const result = await this.writer.write(batch.body.length, (rows) => {
      const checked = this.check(batch);
      return checked instanceof SecaggError ? checked : this.store(rows, checked, batch.bounds);
    });
    if (result instanceof SecaggError) throw result;
    const { settled, ...outcome } = result;
    return { ...outcome, summaries: this.tables.features.summarise(settled) };
  }

  /** Changes nothing. It returns a rejection instead of throwing it, which would roll back the group's transaction. */
  private check(batch: RawBatch): CheckedBatch | SecaggError {
    try {
      const parsed = this.parse(batch);
      const { idempotencyKey: key } = batch;
      return { ...parsed, idempotency: key === undefined ? undefined : this.findEarlier(key, parsed) };
    } catch (error) {
      if (error instanceof SecaggError) return error;
      throw error;
    }
  }

  private parse({ contentType, body, atomic }: RawBatch): ParsedBatch {
    const defaultTask = this.tables.buckets.signed && GENERAL_TASK;
    const parsed = parseBatch(contentType, body, this.aliases, defaultTask);
    if (atomic) checkWholeBatch(parsed.length, () => requireAllValid(parsed));
    const response = new IngestResponseBuilder(this.isUnlisted);
    const validRows: ReportedRow[] = [];
    for (const [index, report] of parsed.entries()) {
      if ('observation' in report) validRows.push(toIncomingRow(report.observation));
      else response.reject(index, report.problem, report.call);
    }
    return { validRows, reports: parsed.length, response };
  }

  private findEarlier(key: string, { validRows, reports }: ParsedBatch): Idempotency {
    const { observations, batches } = this.tables;
    const digestRows = validRows.map(({ observation }) => observations.buildRow(observation));
    return { key, digestRows, earlier: checkWholeBatch(reports, () => batches.find(key, digestRows)) };
  }

  private store(rows: RowAdder, batch: CheckedBatch, bounds: RawBatch['bounds']): StoredBatch {
    const { idempotency } = batch;
    if (idempotency?.earlier) return repeatResponse(batch, idempotency.earlier, bounds);
    const stored = addRows(rows, batch, bounds);
    const { accepted, skipped } = stored.answer;
    const outcome = { accepted, unlisted: skipped.unlisted ?? 0 };
    if (idempotency) this.tables.batches.put(idempotency.key, idempotency.digestRows, outcome, this.now());
    return stored;
  }
}

function repeatResponse(
  { validRows, response }: ParsedBatch,
  earlier: Accepted,
  bounds: RawBatch['bounds'],
): StoredBatch {
  for (const row of validRows) response.checkName(row);
  response.accepted = earlier.accepted;
  response.skip('unlisted', earlier.unlisted);
  response.skip('duplicate', validRows.length - earlier.accepted - earlier.unlisted);
  return { answer: response.build(), notes: countValues([], bounds), settled: [], isReplay: true };
}

function addRows(rows: RowAdder, { validRows, response }: ParsedBatch, bounds: RawBatch['bounds']): StoredBatch {
  const outcomes = rows.add(validRows);
  const settled = validRows.map((row, index) => ({ row, outcome: outcomes[index] }));
  const notes = response.settle(settled, outcomes, bounds);
  return { answer: response.build(), notes, settled };
}

/** Runs a check, and adds the size of the batch to its error, so that the status counts every report as rejected. */
function checkWholeBatch<T>(reports: number, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    throw new SecaggError(error.code, error.message, { ...error.details, reports });
  }
}
