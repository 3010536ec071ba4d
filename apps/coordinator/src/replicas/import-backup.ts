/**
 * Copies a backup of the embedded database into PostgreSQL, for `secagg restore --postgres`. The two databases share
 * their tables, but a replica lists contributions by their headers and finishes rounds through its task queue.
 */
import { type DatabaseSync } from 'node:sqlite';
import { openSqlite, selectColumn } from '@secagg/journal/sqlite';
import { acceptedContribution } from '@secagg/protocol/internal/core/coordinator/round-helpers';
import { type Kysely, sql } from 'kysely';
import { encodeEntry } from '../store/journal-entries';
import { type Migration, migrate, migrations, postgresTypes, rejectUnknownVersions } from '../store/migrations';
import { type Tables } from '../store/tables';
import { kyselyOn, NO_LIMITS, openPool } from './connect';
import { queueSums, queueTask } from './tasks';

type Row = Record<string, unknown>;

/** The number of rows per query. Most are a few kilobytes, but a contribution can have 17 MB. */
const PAGE = 16;
const MARK_TABLE = 'backup_mark';

/**
 * Copies the backup into an empty database in one transaction, so a failure leaves the database empty.
 * @param file an intact backup of a coordinator
 * @param assumedRounds the operator's bound on the rounds since the backup
 * @returns the number of tables
 * @throws ConfigError if a newer release wrote the backup
 */
export async function importBackup(url: string, file: string, assumedRounds?: number): Promise<number> {
  using backup = openSqlite(file);
  // Read one snapshot, in case the file is not a backup but the database of a running coordinator.
  backup.exec('BEGIN');
  return await copyDatabase(url, backup, assumedRounds);
}

async function copyDatabase(url: string, backup: DatabaseSync, assumedRounds?: number): Promise<number> {
  const tables = selectColumn(backup, "SELECT name FROM sqlite_master WHERE type = 'table'");
  const versions = new Set(selectColumn<number>(backup, 'SELECT version FROM schema_migrations'));
  rejectUnknownVersions(versions, migrations);
  const isApplied = ({ version }: Migration): boolean => versions.has(version);
  const pool = openPool(url, 1, NO_LIMITS);
  try {
    return await kyselyOn(pool)
      .transaction()
      .execute(async (db) => {
        const untyped = db as unknown as Kysely<unknown>;
        // Create the backup's schema first, so that later migrations convert its rows as they do in an upgrade.
        await migrate(db, postgresTypes, []);
        for (const migration of migrations.filter(isApplied)) await migration.up(untyped, postgresTypes);
        for (const table of await listTables(db))
          if (table !== MARK_TABLE && tables.includes(table)) await copyTable(db, backup, table);
        for (const migration of migrations.filter((other) => !isApplied(other))) {
          await migration.up(untyped, postgresTypes);
          await sql`INSERT INTO schema_migrations (version) VALUES (${migration.version})`.execute(db);
        }
        await listContributions(db);
        await queueRemainingWork(db);
        // `secagg backup` adds this table even if the backup's schema predates it.
        if (tables.includes(MARK_TABLE)) await copyTable(db, backup, MARK_TABLE);
        await markAsRestored(db, assumedRounds);
        return (await listTables(db)).length;
      });
  } finally {
    await pool.end();
  }
}

/** Lists the tables in the order of their creation, in which a table follows those that it refers to. */
async function listTables(db: Kysely<Tables>): Promise<string[]> {
  const { rows } = await sql<{ name: string }>`
    SELECT relname AS name FROM pg_class
    WHERE relkind = 'r' AND relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = current_schema())
      AND NOT EXISTS (SELECT 1 FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = pg_class.oid AND deptype = 'e')
    ORDER BY oid`.execute(db);
  return rows.map(({ name }) => name);
}

async function copyTable(db: Kysely<Tables>, backup: DatabaseSync, table: string): Promise<void> {
  const target = db as unknown as Kysely<Record<string, Row>>;
  const select = backup.prepare(
    `SELECT rowid AS position, * FROM ${table} WHERE rowid > ? ORDER BY rowid LIMIT ${PAGE}`,
    { readBigInts: true },
  );
  for (let page = select.all(-1); page.length > 0; page = select.all(page[page.length - 1].position))
    await target
      .insertInto(table)
      .values(page.map(({ position: _position, ...row }) => row))
      .execute();
}

/** Replaces each journal entry that refers to a contribution's bytes with an entry that contains its header. */
async function listContributions(db: Kysely<Tables>): Promise<void> {
  const entries = await db.selectFrom('journal').select('id').where('type', '=', 'contribution-accepted').execute();
  for (const { id } of entries) {
    const { round_key: key, bytes } = await db
      .selectFrom('contributions')
      .select(['round_key', 'bytes'])
      .where('journal_id', '=', id)
      .executeTakeFirstOrThrow(() => new Error(`the backup is damaged: journal entry ${id} has no contribution`));
    const headers = [acceptedContribution(bytes).checked.signed];
    const { type, body } = encodeEntry({ type: 'contributions-listed', key, headers }, id);
    await db.updateTable('journal').set({ type, body }).where('id', '=', id).execute();
  }
  await sql`SELECT setval('contribution_ids', (SELECT coalesce(max(id), 0) + 1 FROM journal), false)`.execute(db);
}

/**
 * Queues the tasks that a replica would have queued for the rounds without a final record. A `publish` or `finish` task
 * has no effect if its round is not ready for it, and a later event then queues it again.
 */
async function queueRemainingWork(db: Kysely<Tables>): Promise<void> {
  const { rows } = await sql<{ key: string; type: string }>`
    SELECT DISTINCT round_key AS key, type FROM journal
    WHERE type IN ('round-announced', 'round-closed', 'answer-received')
      AND round_key NOT IN (SELECT round_key FROM finished_rounds WHERE phase <> 'undecided')`.execute(db);
  for (const { key, type } of rows) {
    const task =
      type === 'round-closed' ? queueSums(key) : queueTask(type === 'answer-received' ? 'publish' : 'finish', key);
    await task.execute(db);
  }
}

/** Retains the backup's time. Without a marker, the coordinator uses the latest time in its journal instead. */
async function markAsRestored(db: Kysely<Tables>, assumedRounds: number | undefined): Promise<void> {
  await db
    .insertInto(MARK_TABLE)
    .values({ id: 1 })
    .onConflict((conflict) => conflict.doNothing())
    .execute();
  if (assumedRounds !== undefined) await db.updateTable(MARK_TABLE).set({ assumed_numbers: assumedRounds }).execute();
}
