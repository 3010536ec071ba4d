/**
 * Stores round data on either database. Each write is durable when its promise resolves.
 *
 * Dashboards, scrapes and retention repeat their queries for as long as the service runs, so a query must read only the
 * rounds that it returns. Partial indexes ensure this, because a cache would need invalidation between replicas.
 */
import { randomBytes } from 'node:crypto';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type Bytes, type PartyId, type RoundPhase } from '@secagg/schema';
import { type Kysely, sql } from 'kysely';
import { failpoint } from '../failpoint';
import { type AttendanceHistory, readAttendance, type UpdateAttendance, updateAttendance } from './attendance-store';
import { ContactStore } from './contact-store';
import { IdentityStore } from './identity-store';
import { type StoredContribution, yieldAfterLargePage } from './journal-log';
import { ParticipationStore } from './participation-store';
import { SessionStore } from './session-store';
import { SummaryStore } from './summary-store';
import { type Tables } from './tables';
import { fillOutline, type TranscriptOutline } from './transcript-parts';
import { insertTranscript, pruneOldestTranscript, TranscriptStore } from './transcript-store';

export interface FinishedRound {
  readonly key: string;
  readonly cluster: string;
  readonly round: number;
  readonly phase: RoundPhase;
  readonly contributions: number;
  /** The encoded abort decision. Present only if the round was aborted. */
  readonly decision?: Bytes;
  readonly finishedAtMs: number;
}

/** The output of a decided round, written in the same transaction as its record. */
export interface RoundOutput extends TranscriptOutline {
  /** The aggregated signal as JSON. Present only if the round was published. */
  readonly signal?: string;
  /** Whether every key in the signal is withheld. */
  readonly isEmpty?: boolean;
  /** The round's input to the regression report. */
  readonly summary?: string;
  /** Adds the round to its cluster's attendance. */
  readonly addAttendance?: UpdateAttendance;
}

/** The number of contributions per query. Most are a few kilobytes, but each can be up to 17 MB. */
const PAGE = 16;
/** The number of records that one transaction deletes. A signal can take megabytes. */
export const PRUNE_RECORDS = 32;

type Stored = Omit<FinishedRound, 'decision'> & { readonly decision: Bytes | null };
const toFinishedRound = ({ decision, ...row }: Stored): FinishedRound => ({ ...row, decision: decision ?? undefined });

interface RoundStoreOptions {
  /** Runs a query, and throws `unavailable` if the database is temporarily unusable. */
  readonly ask: <T>(query: () => Promise<T>) => Promise<T>;
  /** Receives the error if a round's outcome cannot be written. The caller receives it too. */
  readonly onFinishError?: (error: unknown) => void;
  /** The collation that compares bytewise, which matches how ids are sorted elsewhere. */
  readonly byteOrder: 'BINARY' | 'C';
  /** The number of bytes per query for a transcript that an earlier release stored. */
  readonly sliceBytes?: number;
}

export class RoundStore {
  readonly summaries: SummaryStore;
  readonly contacts: ContactStore;
  readonly identity: IdentityStore;
  readonly participation: ParticipationStore;
  readonly endedSessions: SessionStore;
  readonly transcripts: TranscriptStore;
  protected readonly ask: RoundStoreOptions['ask'];

  constructor(
    protected readonly db: Kysely<Tables>,
    private readonly options: RoundStoreOptions,
  ) {
    this.ask = options.ask;
    this.contacts = new ContactStore(db, options.ask);
    this.identity = new IdentityStore(db, options.ask);
    this.participation = new ParticipationStore(db, options.ask);
    this.endedSessions = new SessionStore(db, options.ask);
    this.summaries = new SummaryStore(db, options.ask);
    this.transcripts = new TranscriptStore(db, options.ask, options.sliceBytes);
  }

  /** Yields a round's stored contributions, optionally only those from the given routers. Skips missing ones. */
  async *contributions(
    roundKey: string,
    routers?: readonly PartyId[],
    db: Kysely<Tables> = this.db,
  ): AsyncIterable<StoredContribution> {
    const all = db.selectFrom('contributions').select(['router', 'bytes']).where('round_key', '=', roundKey);
    for (let at = 0; routers && at < routers.length; at += PAGE) {
      const wanted = routers.slice(at, at + PAGE);
      const rows = new Map(
        (await this.ask(() => all.where('router', 'in', wanted).execute())).map((row) => [row.router, row]),
      );
      for (const router of wanted) {
        const row = rows.get(router);
        if (row) yield row;
      }
      await yieldAfterLargePage([...rows.values()]);
    }
    if (routers) return;
    const router = sql<string>`router COLLATE ${sql.id(this.options.byteOrder)}`;
    for (let after = ''; ;) {
      const page = await this.ask(() => all.where(router, '>', after).orderBy(router).limit(PAGE).execute());
      yield* page;
      await yieldAfterLargePage(page);
      if (page.length < PAGE) return;
      after = page[page.length - 1].router;
    }
  }

  /**
   * Writes a round's record, replacing any earlier one. If two replicas write the same round, the records differ only
   * in their timestamps.
   */
  async finishRound(
    { key, cluster, round, phase, contributions, decision, finishedAtMs }: FinishedRound,
    output?: RoundOutput,
  ): Promise<void> {
    const outcome = {
      phase,
      contributions,
      decision: decision ?? null,
      finished_at_ms: finishedAtMs,
      signal: output?.signal ?? null,
      summary: output?.summary ?? null,
      is_empty: output?.isEmpty ? 1 : 0,
    };
    const writing = this.write('finish-round', async (transaction) => {
      // Upsert the row first, which locks the round for the rest of this transaction.
      await transaction
        .insertInto('finished_rounds')
        .values({ round_key: key, cluster, round, ...outcome })
        .onConflict((conflict) => conflict.column('round_key').doUpdateSet(outcome))
        .execute();
      if (output) {
        const parts = fillOutline(output, (routers) => this.contributions(key, routers, transaction));
        await insertTranscript(transaction, key, finishedAtMs, parts);
      }
      if (output?.addAttendance) await updateAttendance(transaction, cluster, output.addAttendance);
    });
    try {
      await writing;
    } catch (error) {
      this.options.onFinishError?.(error);
      throw error;
    }
  }

  attendance(cluster: string): Promise<AttendanceHistory> {
    return this.ask(() => readAttendance(this.db, cluster));
  }

  async finishedRound(roundKey: string): Promise<FinishedRound | undefined> {
    const found = this.records().where('round_key', '=', roundKey);
    const row = await this.ask(() => found.executeTakeFirst());
    return row && toFinishedRound(row);
  }

  /** Returns the records of a cluster's rounds numbered below `before`, latest first. */
  async finishedRounds(cluster: string, before: number, limit: number): Promise<FinishedRound[]> {
    const found = this.records().where('cluster', '=', cluster).where('round', '<', before);
    return (await this.ask(() => found.orderBy('round', 'desc').limit(limit).execute())).map(toFinishedRound);
  }

  /** Returns a round's signal as JSON. */
  async signal(roundKey: string): Promise<string | undefined> {
    const found = this.db.selectFrom('finished_rounds').select('signal').where('round_key', '=', roundKey);
    return (await this.ask(() => found.executeTakeFirst()))?.signal ?? undefined;
  }

  /** Returns the cluster's latest non-empty signal, or its latest signal if they are all empty. */
  async latestSignal(cluster: string): Promise<string | undefined> {
    const newest = this.selectSignals(cluster)
      .orderBy(sql`coalesce(is_empty, 0)`)
      .orderBy('round', 'desc');
    return (await this.ask(() => newest.executeTakeFirst()))?.signal ?? undefined;
  }

  /** Returns the cluster's latest signal after the given round in which every key is withheld. */
  async latestEmptySignal(cluster: string, afterRound: number): Promise<string | undefined> {
    const newest = this.selectSignals(cluster)
      .where(sql<boolean>`coalesce(is_empty, 0) = 1`)
      .where('round', '>', afterRound)
      .orderBy('round', 'desc');
    return (await this.ask(() => newest.executeTakeFirst()))?.signal ?? undefined;
  }

  /**
   * Deletes the transcripts of rounds that finished before `beforeMs` and returns the count. Records and signals
   * remain.
   */
  pruneTranscripts(beforeMs: number, shouldStop?: () => boolean): Promise<number> {
    return this.prune('prune-transcripts', (transaction) => pruneOldestTranscript(transaction, beforeMs), shouldStop);
  }

  /**
   * Deletes the records of rounds that finished before `beforeMs`, except the one with each cluster's served signal.
   * Returns the number deleted.
   */
  pruneRecords(beforeMs: number, shouldStop?: () => boolean): Promise<number> {
    return this.prune('prune-records', (transaction) => pruneOldestRecords(transaction, beforeMs), shouldStop);
  }

  /** Throws if the store is unusable. Performs a write, because reads still succeed on a standby or a full disk. */
  check(): Promise<void> {
    const body = new Uint8Array(randomBytes(8));
    return this.write('check', async (transaction) => {
      await transaction
        .insertInto('snapshots')
        .values({ name: 'checked', body })
        .onConflict((conflict) => conflict.column('name').doUpdateSet({ body }))
        .execute();
    });
  }

  /**
   * Deletes in short transactions, because one statement for a whole backlog would block SQLite's thread, or exceed
   * PostgreSQL's statement timeout on every attempt.
   * @param step Returns the number of deleted items, or undefined if there was nothing to delete.
   * @param shouldStop Checked after each step. A later call deletes the remainder.
   */
  private async prune(
    name: string,
    step: (transaction: Kysely<Tables>) => Promise<number | undefined>,
    shouldStop?: () => boolean,
  ): Promise<number> {
    let total = 0;
    do {
      const deleted = await this.write(name, step);
      if (deleted === undefined) break;
      total += deleted;
      await yieldToEventLoop();
    } while (!shouldStop?.());
    return total;
  }

  private write<T>(name: string, work: (transaction: Kysely<Tables>) => Promise<T>): Promise<T> {
    return this.ask(async () => {
      failpoint(`before-durable:${name}`);
      const result = await this.db.transaction().execute(async (transaction) => {
        const made = await work(transaction);
        failpoint(`in-durable:${name}`);
        return made;
      });
      failpoint(`after-durable:${name}`);
      return result;
    });
  }

  /** Selects every column except the signal, which may be large. */
  private readonly records = () =>
    this.db
      .selectFrom('finished_rounds')
      .select(['round_key as key', 'cluster', 'round', 'phase', 'contributions', 'decision'])
      .select('finished_at_ms as finishedAtMs');

  private readonly selectSignals = (cluster: string) =>
    this.db
      .selectFrom('finished_rounds')
      .select('signal')
      .where('cluster', '=', cluster)
      .where('signal', 'is not', null)
      .limit(1);
}

async function pruneOldestRecords(transaction: Kysely<Tables>, beforeMs: number): Promise<number | undefined> {
  const { numAffectedRows } = await sql`
    DELETE FROM finished_rounds WHERE round_key IN (
      SELECT round_key FROM finished_rounds AS expired WHERE finished_at_ms < ${beforeMs} AND round <> coalesce(
        (SELECT newest.round FROM finished_rounds AS newest
          WHERE newest.cluster = expired.cluster AND newest.signal IS NOT NULL
          ORDER BY coalesce(newest.is_empty, 0), newest.round DESC LIMIT 1), 0)
      ORDER BY finished_at_ms LIMIT ${sql.lit(PRUNE_RECORDS)})`.execute(transaction);
  return numAffectedRows ? Number(numAffectedRows) : undefined;
}
