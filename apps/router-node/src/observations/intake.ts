/** Stores observations durably. Requests that arrive while the disk is busy share the next commit. */
import { parseObservation, type RewardObservation, SecaggError } from '@secagg/schema';
import { FeedbackCollector } from '../routing/feedback';
import { type ObservationTables } from '../store/observation-tables';
import { IngestResponseBuilder } from './ingest-response';
import { type ParsedRow, readJsonRows } from './json-rows';
import { type Aliases } from '../aliases';
import { type BatchOutcome, MAX_BATCH, type RawBatch } from './messages';
import { type IntakeLimits, type IntakeTables, RowAdder } from './row-adder';
import { idsOfPlain, type IncomingRow, type RowOutcome } from './rows';
import { readObservationUsage } from './token-usage';
import { countValues } from './values';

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

export class Intake {
  readonly rows: RowAdder;
  private pending: Pending[] = [];

  constructor(
    private readonly tables: IntakeTables & Pick<ObservationTables, 'batches' | 'durably'>,
    limits: IntakeLimits,
    private readonly now: () => number,
    private readonly aliases?: Aliases,
  ) {
    this.rows = new RowAdder(tables, limits, now);
  }

  /**
   * Resolves when the batch is on disk.
   * @throws SecaggError if the body cannot be parsed, or `duplicate` if the idempotency key belongs to another batch
   */
  accept(batch: RawBatch): Promise<BatchOutcome> {
    return this.enqueue(batch.body.length, () => this.addBatch(batch));
  }

  acceptRows(rows: readonly IncomingRow[]): Promise<RowOutcome[]> {
    return this.enqueue(rows.length * ROW_BYTES, () => this.rows.add(rows));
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
    try {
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
      for (const reply of replies) reply();
    } catch (error) {
      this.rows.recount();
      this.tables.ownKeyLimit.reset();
      this.tables.compared.drain();
      // If the transaction could not begin, reject everything pending. Otherwise the caller would retry forever.
      for (const { reject } of group.length > 0 ? group : this.pending.splice(0)) reject(error);
    }
    return this.pending.length === 0;
  }

  private addBatch({ contentType, body, idempotencyKey, atomic = false, bounds }: RawBatch): BatchOutcome {
    const { observations, batches } = this.tables;
    const answer = new IngestResponseBuilder();
    const parsed = parseBatch(contentType, body, this.aliases);
    if (atomic) requireAllValid(parsed);
    const good = parsed.flatMap((row, index) => {
      if ('observation' in row) return [{ index, row: toIncomingRow(row.observation) }];
      answer.reject(index, row.problem);
      return [];
    });

    const rows = idempotencyKey === undefined ? [] : good.map(({ row }) => observations.rowOf(row.observation));
    const before = idempotencyKey === undefined ? undefined : batches.find(idempotencyKey, rows);
    if (before) {
      answer.accepted = before.accepted;
      answer.skip('unlisted', before.unlisted);
      answer.skip('duplicate', good.length - before.accepted - before.unlisted);
      return { answer: answer.build(), notes: countValues([], bounds) };
    }

    const added = good.map(({ row }) => row);
    const outcomes = this.rows.add(added);
    const notes = answer.settle(good, outcomes, bounds);
    const unlisted = outcomes.filter((outcome) => outcome === 'unlisted').length;
    if (idempotencyKey !== undefined)
      batches.put(idempotencyKey, rows, { accepted: answer.accepted, unlisted }, this.now());
    const feedback = new FeedbackCollector();
    feedback.addRows(added, outcomes);
    return { answer: answer.build(), notes, ...feedback.drain() };
  }
}

const toIncomingRow = (observation: RewardObservation) =>
  ({
    kind: 'observation',
    // A fallback was routed, so it must stay out of rounds.
    observation: observation.fallback_of === undefined ? observation : { ...observation, ranking_id: 'private' },
    call: { usage: readObservationUsage(observation) },
    ...(observation.id === undefined ? {} : { ids: idsOfPlain(observation.id) }),
  }) as const satisfies IncomingRow;

type ParsedObservation = { readonly observation: RewardObservation } | { readonly problem: SecaggError };

/**
 * Parses one observation, an array of them, or one per line. Each row is validated independently, and blank lines are
 * ignored.
 * @throws SecaggError `malformed` if the body is not valid JSON, or `too_large` for more than {@link MAX_BATCH} rows
 */
export function parseBatch(contentType: string, body: Uint8Array, aliases?: Aliases): ParsedObservation[] {
  const rows: ParsedRow[] = [];
  for (const slice of readJsonRows(body, { lines: contentType === 'application/x-ndjson', strict: true })) {
    if (rows.length + slice.length > MAX_BATCH)
      throw new SecaggError('too_large', `too many observations in one request (limit: ${MAX_BATCH}); split the batch`);
    rows.push(...slice);
  }
  return rows.map((row) => ('problem' in row ? row : tryParse(() => parseAliasedObservation(row.value, aliases))));
}

/** Returns all observations, or throws the error of the first invalid row with its zero-based `details.index`. */
export function requireAllValid(rows: readonly ParsedObservation[]): RewardObservation[] {
  return rows.map((row, index) => {
    if ('observation' in row) return row.observation;
    const { code, message, details } = row.problem;
    throw new SecaggError(code, `observation ${index}: ${message}`, { ...details, index });
  });
}

function tryParse(act: () => RewardObservation): ParsedObservation {
  try {
    return { observation: act() };
  } catch (error) {
    if (error instanceof SecaggError) return { problem: error };
    throw error;
  }
}

function parseAliasedObservation(value: unknown, aliases: Aliases | undefined): RewardObservation {
  if (!aliases || typeof value !== 'object' || value === null) return parseObservation(value);
  const { model, task } = value as { model?: unknown; task?: unknown };
  return parseObservation({
    ...value,
    ...(typeof model === 'string' ? { model: aliases.model(model) } : {}),
    ...(typeof task === 'string' ? { task: aliases.task(task) } : {}),
  });
}
