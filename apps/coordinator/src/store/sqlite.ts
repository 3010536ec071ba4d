/** The embedded SQLite database and journal, for a coordinator without replicas. */
import { Database, whenUnlocked } from '@secagg/journal/sqlite';
import {
  type DatabaseConnection,
  Kysely,
  SqliteAdapter,
  SqliteDriver,
  SqliteIntrospector,
  SqliteQueryCompiler,
  type TransactionSettings,
} from 'kysely';
import {
  readPages,
  type JournalEntry,
  type JournalLog,
  type JournalTransaction,
  createCommonOperations,
} from './journal-log';
import { migrate, migrations, sqliteTypes } from './migrations';
import { type Tables } from './tables';

/** Opens the database, creating it if necessary. Fails if another process has it open. */
export async function openSqlite(path: string, groupAccess = false) {
  const database = Database.open(path, [], { readable: true, groupAccess, isLarge: true });
  try {
    const db = kyselyOn(database);
    await whenUnlocked(() => migrate(db, sqliteTypes, migrations));
    return { db, database, close: () => db.destroy() };
  } catch (error) {
    database.close();
    throw error;
  }
}

export const kyselyOn = (database: Database): Kysely<Tables> =>
  new Kysely({
    dialect: {
      createDriver: () => new Driver(database),
      createQueryCompiler: () => new SqliteQueryCompiler(),
      createAdapter: () => new SqliteAdapter(),
      createIntrospector: (db) => new SqliteIntrospector(db),
    },
  });

class Driver extends SqliteDriver {
  constructor(private readonly database: Database) {
    super({ database: { prepare: (sql) => database.statement(sql), close: () => database.close() } });
  }

  /** Write transactions take the lock immediately, so that they cannot fail to acquire it halfway through. */
  override async beginTransaction(_: DatabaseConnection, settings?: TransactionSettings): Promise<void> {
    this.database.control(settings?.accessMode === 'read only' ? 'BEGIN' : 'BEGIN IMMEDIATE');
  }

  override async commitTransaction(): Promise<void> {
    this.database.control('COMMIT');
  }

  /** SQLite rolls back automatically if the disk is full. A second rollback would fail and hide the original error. */
  override async rollbackTransaction(): Promise<void> {
    if (this.database.inTransaction) this.database.control('ROLLBACK');
  }
}

/** The number of entries per query. Most are a few kilobytes, but each can be up to 17 MB. */
const PAGE = 16;

const ADD_ENTRY = 'INSERT INTO journal (id, round_key, type, body) VALUES (?, ?, ?, ?)';
const ADD_CONTRIBUTION = 'INSERT INTO contributions (journal_id, round_key, router, bytes) VALUES (?, ?, ?, ?)';

type Opened = Pick<Awaited<ReturnType<typeof openSqlite>>, 'db' | 'database'>;

/**
 * Returns the SQLite journal, which stores contributions as entries in arrival order.
 * @param now Returns the time in milliseconds since the Unix epoch.
 */
export function sqliteLog({ db, database }: Opened, now: () => number): JournalLog {
  const { newer, snapshot } = createSqliteTransaction(db, database, now);
  return {
    runTransaction: (_, act) =>
      whenUnlocked(() =>
        db
          .transaction()
          .execute((connection) =>
            act(createSqliteTransaction(connection, database, now), { entries: [], nowMs: now() }),
          ),
      ),
    everything: async (use) => use(readPages(newer), await snapshot()),
  };
}

const createSqliteTransaction = (db: Kysely<Tables>, database: Database, now: () => number): JournalTransaction => {
  const common = createCommonOperations(db);
  return {
    ...common,
    newer: async (after) => ({ entries: await entriesAfter(db, after), nowMs: now() }),
    /**
     * Inserts one row at a time, because each batch size would need its own prepared statement, and every statement
     * retains its last parameters. Bypasses the query builder for speed, which is safe because the only connection is
     * already in this transaction.
     */
    async append(entries) {
      for (const { id, roundKey = null, type, body, contribution } of entries) {
        database.run(ADD_ENTRY, id, roundKey, type, body);
        if (contribution) database.run(ADD_CONTRIBUTION, id, roundKey, contribution.router, contribution.bytes);
      }
    },
    async removeEntries(keys) {
      await common.removeEntries(keys);
      await db.deleteFrom('contributions').where('round_key', 'in', keys).execute();
    },
  };
};

async function entriesAfter(db: Kysely<Tables>, after: number): Promise<JournalEntry[]> {
  const rows = await db
    .selectFrom('journal')
    .leftJoin('contributions', 'contributions.journal_id', 'journal.id')
    .select(['journal.id', 'journal.type', 'journal.round_key', 'journal.body', 'router', 'bytes'])
    .where('journal.id', '>', after)
    .orderBy('journal.id')
    .limit(PAGE)
    .execute();
  return rows.map(({ id, type, round_key, body, router, bytes }) => ({
    id,
    type,
    body,
    ...(round_key === null ? {} : { roundKey: round_key }),
    ...(router === null || bytes === null ? {} : { contribution: { router, bytes } }),
  }));
}
