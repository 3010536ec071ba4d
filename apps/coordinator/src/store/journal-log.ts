/**
 * The journal's storage interface: entries with consecutive ids, plus a snapshot of what remains from deleted rounds.
 * Only one process at a time can have a write transaction. It first reads what others have appended, and then appends
 * its own entries.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type RestoredFrom } from '@secagg/protocol/internal/core/coordinator/numbering';
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type Bytes, type PartyId, type Signed } from '@secagg/schema';
import { type Kysely, type RawBuilder, sql } from 'kysely';
import { RETAINED_OBSOLETE_ENTRIES } from '../retention-limits';
import { type Checkpoint } from './checkpoint';
import { type Tables } from './tables';

/** One stored event. Applying the entries in id order rebuilds the state. */
export interface JournalEntry {
  readonly id: number;
  readonly type: string;
  /** The round (`cluster/round`) or epoch (`epoch/number`) that the entry is deleted with. */
  readonly roundKey?: string;
  readonly body: Bytes;
  /** For an accepted contribution, the bytes as received. They are stored in a separate table. */
  readonly contribution?: StoredContribution;
}

export interface StoredContribution {
  readonly router: PartyId;
  readonly bytes: Bytes;
}

/** An operator's nonce, retained until the request would be rejected as too old. */
export interface UsedNonce {
  readonly operator: string;
  readonly nonce: Bytes;
  readonly expiresAtMs: number;
}

export interface Newer {
  readonly entries: readonly JournalEntry[];
  /** The time on the clock used for decisions, in milliseconds since the Unix epoch. */
  readonly nowMs: number;
}

/** The operations available within a write transaction. They all commit atomically. */
export interface JournalTransaction {
  newer(afterId: number): Promise<Newer>;
  /** Returns the nonces that have already been used. */
  used(nonces: readonly UsedNonce[]): Promise<UsedNonce[]>;
  append(entries: readonly JournalEntry[]): Promise<void>;
  useNonces(nonces: readonly UsedNonce[], nowMs: number): Promise<void>;
  /** Deletes the entries with these keys, along with old freshness entries and old records of deletions. */
  removeEntries(keys: readonly string[]): Promise<void>;
  /**
   * Deletes superseded fleet documents, except the last few and those that remaining rounds depend on. Also deletes
   * certificate requests whose entry bodies are not in `waiting`.
   */
  removeReplaced(waiting: readonly Bytes[]): Promise<void>;
  putSnapshot(body: Bytes): Promise<void>;
  snapshot(): Promise<Bytes | undefined>;
  /** Returns details of the backup that the database was restored from by any method, or undefined if it was not. */
  findRestoredBackup(): Promise<RestoredFrom | undefined>;
  /** Records that this database is live, so that it no longer counts as restored. */
  settle(): Promise<void>;
  /** Present only if several coordinators can share the database. */
  readonly shared?: SharedTransaction;
}

/** Additional operations for a shared database, which stores contributions outside the journal and queues tasks. */
export interface SharedTransaction {
  /** Opens a round with capacity for the given number of contributions. Has no effect if it is already open. */
  openRound(roundKey: string, contributions: number): Promise<void>;
  /**
   * Waits for batches in progress and blocks new ones. Returns the headers of all contributions stored outside the
   * journal, in pages.
   */
  closeRound(roundKey: string): Promise<Signed[][]>;
  /** Returns the task changes that an event causes, given the state after the event. */
  tasksAfter(event: CoordinatorEvent, state: CoordinatorState): TaskChange[];
  changeTasks(changes: readonly TaskChange[]): Promise<void>;
  /** Lets the transaction stay idle for as long as a replay of the whole journal takes. */
  disableIdleTimeout(): Promise<void>;
}

/**
 * The background tasks that any replica can run:
 * - `sum` adds up the ciphertexts in one part of a closed round.
 * - `publish` opens a round once all of its sums and pieces are available.
 * - `finish` writes the record, transcript and signal of a finished round.
 * - `prune` deletes the contributions and partial sums of a round that has left the journal.
 */
export type TaskKind = 'sum' | 'publish' | 'finish' | 'prune';

/** A statement that queues or removes tasks. */
export type TaskChange = RawBuilder<unknown>;

/** If a shared database lacks a commit in the checkpoint, each method throws `RolledBack` and does nothing else. */
export interface JournalLog {
  /**
   * Acquires the journal lock, runs `act` and commits. It never calls `act` twice. If this throws after `act` was called,
   * the outcome of the commit is unknown. Throws `unavailable` if acquiring the lock times out.
   */
  runTransaction<T>(
    afterId: number,
    act: (transaction: JournalTransaction, newer: Newer) => Promise<T>,
    checkpoint?: Checkpoint,
  ): Promise<T>;
  /** Reads the entries that other replicas have appended. Absent if the database is not shared. */
  newer?(afterId: number, checkpoint?: Checkpoint): Promise<Newer>;
  /** Reads a consistent view of the whole journal and its snapshot. */
  everything<T>(
    use: (entries: AsyncIterable<JournalEntry>, snapshot: Bytes | undefined) => Promise<T>,
    checkpoint?: Checkpoint,
  ): Promise<T>;
}

/** The number of fleet document versions to retain. With thousands of routers, each takes megabytes. */
const RETAINED_DOCUMENTS = 4;

const idBeforeLatest = (entries: number) => sql<number>`(SELECT max(id) - ${sql.lit(entries)} FROM journal)`;

/** Implements a transaction's operations that are the same on both databases. */
export const createCommonOperations = (
  db: Kysely<Tables>,
): Omit<JournalTransaction, 'newer' | 'shared' | 'append'> => ({
  async used(nonces) {
    const found: UsedNonce[] = [];
    for (const nonce of nonces) {
      const query = db.selectFrom('operator_nonces').select('operator').where('operator', '=', nonce.operator);
      if (await query.where('nonce', '=', nonce.nonce).executeTakeFirst()) found.push(nonce);
    }
    return found;
  },

  async useNonces(nonces, nowMs) {
    // Always retain the latest nonces, so that a temporary clock jump does not allow those requests to be replayed.
    const newest = db.selectFrom('operator_nonces').select('expires_at_ms').orderBy('expires_at_ms', 'desc').limit(16);
    await db
      .deleteFrom('operator_nonces')
      .where('expires_at_ms', '<', nowMs)
      .where('expires_at_ms', 'not in', newest)
      .execute();
    const rows = nonces.map(({ operator, nonce, expiresAtMs }) => ({ operator, nonce, expires_at_ms: expiresAtMs }));
    await db.insertInto('operator_nonces').values(rows).execute();
  },

  async removeEntries(keys) {
    if (keys.length > 0) await db.deleteFrom('journal').where('round_key', 'in', keys).execute();
    const old = idBeforeLatest(RETAINED_OBSOLETE_ENTRIES);
    const deletionTypes = ['round-released', 'epochs-released'];
    await db.deleteFrom('journal').where('type', 'in', deletionTypes).where('id', '<', old).execute();
    await db
      .deleteFrom('journal')
      .where('type', '=', 'freshness-taken')
      .where('id', '<', old)
      .where('id', '<', sql<number>`(SELECT max(id) FROM journal WHERE type = 'freshness-taken')`)
      .execute();
  },

  async removeReplaced(waiting) {
    const rows = await db
      .selectFrom('journal')
      .select(['id', 'type'])
      .where('type', 'in', ['fleet-updated', 'round-announced', 'misbehaviour-proven'])
      .orderBy('id')
      .execute();
    const documents = rows.flatMap(({ id, type }, i) =>
      type === 'fleet-updated' ? [{ id, isNeeded: rows.length > i + 1 && rows[i + 1].type !== 'fleet-updated' }] : [],
    );
    // Retain documents that later entries are verified against during a replay.
    const isKept = ({ isNeeded }: { isNeeded: boolean }, i: number): boolean =>
      isNeeded || i >= documents.length - RETAINED_DOCUMENTS;
    const oldest = documents.find(isKept);
    const replaced = documents.filter((document, i) => i > 0 && !isKept(document, i)).map(({ id }) => id);
    if (oldest && replaced.length > 0) {
      await db.deleteFrom('journal').where('id', 'in', replaced).execute();
      // A journal must begin with fleet documents, so overwrite the first entry with the oldest retained version.
      await db
        .updateTable('journal')
        .set(({ selectFrom }) => ({ body: selectFrom('journal').select('body').where('id', '=', oldest.id) }))
        .where('id', '=', documents[0].id)
        .execute();
    }
    const wanted = new Set(waiting.map((body) => Buffer.from(body).toString('latin1')));
    const requests = await db
      .selectFrom('journal')
      .select(['id', 'body'])
      .where('type', '=', 'enrolment-asked')
      .where('id', '<', idBeforeLatest(RETAINED_OBSOLETE_ENTRIES))
      .execute();
    const answered = requests.filter(({ body }) => !wanted.has(Buffer.from(body).toString('latin1')));
    const ids = answered.map(({ id }) => id);
    if (ids.length > 0) await db.deleteFrom('journal').where('id', 'in', ids).execute();
  },

  async putSnapshot(body) {
    await db
      .insertInto('snapshots')
      .values({ name: 'released', body })
      .onConflict((conflict) => conflict.column('name').doUpdateSet({ body }))
      .execute();
  },

  async snapshot() {
    return (await db.selectFrom('snapshots').select('body').where('name', '=', 'released').executeTakeFirst())?.body;
  },

  async findRestoredBackup() {
    const backup = await db.selectFrom('backup_mark').select(['made_at_ms', 'assumed_numbers']).executeTakeFirst();
    return (
      backup && {
        ...(backup.made_at_ms === null ? {} : { madeAtMs: backup.made_at_ms }),
        ...(backup.assumed_numbers === null ? {} : { assumedNumbers: backup.assumed_numbers }),
      }
    );
  },

  async settle() {
    await db.deleteFrom('backup_mark').execute();
  },
});

/** Yields entries in order, reading one page at a time. */
export async function* readPages(read: JournalTransaction['newer']): AsyncIterable<JournalEntry> {
  for (let page = await read(0); page.entries.length > 0; page = await read(page.entries.at(-1)!.id)) {
    yield* page.entries;
    await yieldAfterLargePage(page.entries.flatMap(({ contribution }) => contribution ?? []));
  }
}

const LARGE_PAGE_BYTES = 512 * 1024;

/**
 * Lets the event loop run after a page of large contributions. SQLite is synchronous, so a long read would otherwise
 * block other requests.
 */
export async function yieldAfterLargePage(page: readonly StoredContribution[]): Promise<void> {
  if (page.reduce((sum, { bytes }) => sum + bytes.length, 0) >= LARGE_PAGE_BYTES) await yieldToEventLoop();
}

/** An arbitrary advisory lock id that identifies the journal within the database. */
export const JOURNAL_LOCK = 0x5ecac66;

/**
 * The type of a no-op entry that records the point from which contributions are stored outside the journal. Earlier
 * releases do not recognise it and stop.
 */
export const SEPARATE_CONTRIBUTIONS = 'contributions-apart';

/** A no-op entry like {@link SEPARATE_CONTRIBUTIONS}, for the point from which transcripts are stored in parts. */
export const TRANSCRIPTS_IN_PARTS = 'transcripts-in-parts';
