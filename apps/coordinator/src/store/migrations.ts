/** Schema migrations for both databases. Never change a released migration; add a new one instead. */
import { ConfigError } from '@secagg/host/settings/read-settings';
import { type CoordinatorEvent } from '@secagg/protocol/internal/core/coordinator/state';
import { type Bytes } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { type Kysely, sql } from 'kysely';
import { getEntryKey } from './journal-entries';
import { failpoint } from '../failpoint';
import { SEPARATE_CONTRIBUTIONS, JOURNAL_LOCK, TRANSCRIPTS_IN_PARTS } from './journal-log';
import { type Tables } from './tables';

/** The names of the two column types that differ between SQLite and PostgreSQL. */
export interface ColumnTypes {
  /** Integers up to 2^53. */
  readonly integer: 'integer' | 'bigint';
  readonly bytes: 'blob' | 'bytea';
}

export const sqliteTypes: ColumnTypes = { integer: 'integer', bytes: 'blob' };
export const postgresTypes: ColumnTypes = { integer: 'bigint', bytes: 'bytea' };

export interface Migration {
  /** A positive integer. Gaps between versions are allowed. */
  readonly version: number;
  /** Runs inside a transaction, on either database. */
  up(db: Kysely<unknown>, types: ColumnTypes): Promise<void>;
}

interface MigrationTable {
  schema_migrations: { version: number };
}

/** Builds an `up` function from statements that differ between the databases only in their column types. */
const statements =
  (of: (types: ColumnTypes) => readonly string[]): Migration['up'] =>
  async (db, types) => {
    for (const text of of(types)) await sql.raw(text).execute(db);
  };

/**
 * Applies all pending migrations in version order. That includes versions below the latest applied one, so that two
 * branches can each add a migration. The caller must lock out other processes. Throws if the database was migrated by a
 * newer release, whose data this release may not understand.
 */
export async function migrate(db: Kysely<Tables>, types: ColumnTypes, migrations: readonly Migration[]): Promise<void> {
  const records = db as unknown as Kysely<MigrationTable>;
  await sql.raw(`CREATE TABLE IF NOT EXISTS schema_migrations (version ${types.integer} PRIMARY KEY)`).execute(records);
  const had = new Set(
    (await records.selectFrom('schema_migrations').select('version').execute()).map(({ version }) => Number(version)),
  );
  rejectUnknownVersions(had, migrations);
  for (const { version, up } of [...migrations].sort((a, b) => a.version - b.version)) {
    if (had.has(version)) continue;
    failpoint('before-durable:migration');
    await records.transaction().execute(async (transaction) => {
      await up(transaction as unknown as Kysely<unknown>, types);
      await transaction.insertInto('schema_migrations').values({ version }).execute();
      failpoint('in-durable:migration');
    });
    failpoint('after-durable:migration');
  }
}

/** @throws ConfigError if a database with these versions was migrated by a newer release */
export function rejectUnknownVersions(applied: ReadonlySet<number>, migrations: readonly Migration[]): void {
  const known = new Set(migrations.map(({ version }) => version));
  const unknown = [...applied].filter((version) => !known.has(version));
  if (unknown.length > 0)
    throw new ConfigError(
      `the database has schema version ${Math.max(...unknown)}, which this release does not support ` +
        `(latest known version: ${Math.max(0, ...known)}); run a newer release`,
    );
}

const journal: Migration = {
  version: 1,
  up: statements(({ integer, bytes }) => [
    `CREATE TABLE journal (id ${integer} PRIMARY KEY, round_key text, type text NOT NULL, body ${bytes} NOT NULL)`,
    'CREATE INDEX journal_of_round ON journal (round_key) WHERE round_key IS NOT NULL',
    `CREATE TABLE contributions (
      journal_id ${integer} PRIMARY KEY,
      round_key text NOT NULL,
      router text NOT NULL,
      bytes ${bytes} NOT NULL)`,
    'CREATE UNIQUE INDEX contribution_of_router ON contributions (round_key, router)',
    `CREATE TABLE finished_rounds (
      round_key text PRIMARY KEY,
      cluster text NOT NULL,
      round ${integer} NOT NULL,
      phase text NOT NULL,
      contributions ${integer} NOT NULL,
      decision ${bytes},
      finished_at_ms ${integer} NOT NULL,
      signal text)`,
    'CREATE INDEX finished_round_of_cluster ON finished_rounds (cluster, round)',
    `CREATE TABLE transcripts (
      round_key text PRIMARY KEY,
      finished_at_ms ${integer} NOT NULL,
      body ${bytes} NOT NULL)`,
    `CREATE TABLE operator_nonces (
      operator text NOT NULL,
      nonce ${bytes} NOT NULL,
      expires_at_ms ${integer} NOT NULL,
      CONSTRAINT operator_nonces_key PRIMARY KEY (operator, nonce))`,
    `CREATE TABLE snapshots (name text PRIMARY KEY, body ${bytes} NOT NULL)`,
  ]),
};

/** Adds two tables that the service no longer uses. Depends only on the first migration. */
const suspicion: Migration = {
  version: 3,
  up: statements(({ integer }) => [
    `CREATE TABLE suspicion_clusters (
      cluster text PRIMARY KEY,
      rounds ${integer} NOT NULL,
      latest_round ${integer} NOT NULL)`,
    `CREATE TABLE suspicion (
      cluster text NOT NULL,
      router text NOT NULL,
      rounds ${integer} NOT NULL,
      flagged ${integer} NOT NULL,
      expected double precision NOT NULL,
      named_in_round ${integer},
      quarantined_after ${integer},
      CONSTRAINT suspicion_key PRIMARY KEY (cluster, router))`,
  ]),
};

/** Adds the tables that replicas need. They also exist in SQLite, where they stay empty. */
const replicas: Migration = {
  version: 4,
  up: statements(({ integer, bytes }) => [
    `CREATE TABLE tasks (
      kind text NOT NULL,
      round_key text NOT NULL,
      part ${integer} DEFAULT 0 NOT NULL,
      first_id ${integer} DEFAULT 0 NOT NULL,
      last_id ${integer} DEFAULT 0 NOT NULL,
      holder text,
      leased_until_ms ${integer} DEFAULT 0 NOT NULL,
      CONSTRAINT tasks_key PRIMARY KEY (kind, round_key, part))`,
    `CREATE TABLE partial_sums (
      round_key text NOT NULL,
      part ${integer} NOT NULL,
      group_index ${integer} NOT NULL,
      words ${bytes} NOT NULL,
      CONSTRAINT partial_sums_key PRIMARY KEY (round_key, part, group_index))`,
    `CREATE TABLE waiting_routers (
      replica text NOT NULL,
      cluster text NOT NULL,
      routers text NOT NULL,
      seen_at_ms ${integer} NOT NULL,
      CONSTRAINT waiting_routers_key PRIMARY KEY (replica, cluster))`,
    // Disable compression, because ciphertexts are incompressible and uncompressed values can be read in slices.
    ...(bytes === 'bytea'
      ? [
          'ALTER TABLE contributions ALTER COLUMN bytes SET STORAGE EXTERNAL',
          'ALTER TABLE transcripts ALTER COLUMN body SET STORAGE EXTERNAL',
        ]
      : []),
  ]),
};

/** Adds the tables that let a coordinator detect that its database was restored from a backup. */
const restored: Migration = {
  version: 5,
  up: statements(({ integer }) => [
    // `secagg restore` creates this table if the backup predates this migration.
    `CREATE TABLE IF NOT EXISTS backup_mark (
      id ${integer} PRIMARY KEY,
      made_at_ms ${integer},
      assumed_numbers ${integer})`,
    `CREATE TABLE home (id ${integer} PRIMARY KEY, place text NOT NULL)`,
  ]),
};

interface Journal {
  journal: { id: number; round_key: string | null; type: string; body: Bytes };
}

const PAGE = 500;

/** Backfills the deletion key for epoch entries, which earlier releases did not write. */
const epochEntries: Migration = {
  version: 6,
  async up(db) {
    const journal = db as unknown as Kysely<Journal>;
    for (let after = 0; ;) {
      const page = await journal
        .selectFrom('journal')
        .select(['id', 'body'])
        .where('id', '>', after)
        .where('type', 'in', ['epoch-started', 'seat-taken', 'epoch-proposed', 'epoch-signed'])
        .where('round_key', 'is', null)
        .orderBy('id')
        .limit(PAGE)
        .execute();
      for (const { id, body } of page) {
        const key = getEntryKey(decodeCanonical(new Uint8Array(body)) as CoordinatorEvent) ?? null;
        await journal.updateTable('journal').set({ round_key: key }).where('id', '=', id).execute();
      }
      if (page.length < PAGE) return;
      after = page[page.length - 1].id;
    }
  },
};

/** Adds `is_empty`, which is 1 if every key is withheld. An empty signal is served only if there is no other. */
const emptySignals: Migration = {
  version: 7,
  up: statements(({ integer }) => [`ALTER TABLE finished_rounds ADD COLUMN is_empty ${integer}`]),
};

/**
 * Moves contributions outside the journal (docs/design/adr/0035), so that replicas can insert them in parallel. They
 * are listed in the journal when their round closes. A replica running an older release would close a round without
 * them, so this migration appends an entry that such a replica does not recognise, which stops it.
 */
const openRounds: Migration = {
  version: 8,
  async up(db, types) {
    const isShared = types.bytes === 'bytea';
    // Take the journal lock before any table lock. Running replicas lock in that order, so this avoids a deadlock.
    if (isShared) await sql`SELECT pg_advisory_xact_lock(${sql.lit(JOURNAL_LOCK)})`.execute(db);
    const tables = statements(({ integer, bytes }) => [
      `CREATE TABLE open_rounds (
        round_key text NOT NULL,
        lane ${integer} NOT NULL,
        room ${integer} NOT NULL,
        taken ${integer} DEFAULT 0 NOT NULL,
        CONSTRAINT open_rounds_key PRIMARY KEY (round_key, lane))`,
      `ALTER TABLE contributions ADD COLUMN header ${bytes}`,
    ]);
    await tables(db, types);
    if (!isShared) return;
    await sql`CREATE SEQUENCE contribution_ids OWNED BY contributions.journal_id`.execute(db);
    await sql`SELECT setval('contribution_ids', 1 + greatest(
      (SELECT coalesce(max(journal_id), 0) FROM contributions), (SELECT coalesce(max(id), 0) FROM journal)), false)`.execute(
      db,
    );
    await sql`ALTER TABLE contributions ALTER COLUMN journal_id SET DEFAULT nextval('contribution_ids')`.execute(db);
    await sql`INSERT INTO journal (id, type, body)
      SELECT max(id) + 1, ${SEPARATE_CONTRIBUTIONS}, ${encodeCanonical({ type: SEPARATE_CONTRIBUTIONS })}::bytea FROM journal
      HAVING max(id) IS NOT NULL`.execute(db);
  },
};

/** Adds the history for regression reports. The summaries of earlier rounds are recovered from their transcripts. */
const regressions: Migration = {
  version: 9,
  up: statements(({ integer }) => [
    'ALTER TABLE finished_rounds ADD COLUMN summary text',
    `CREATE TABLE regression_checkpoints (cluster text PRIMARY KEY, round ${integer} NOT NULL, body text NOT NULL)`,
  ]),
};

/** Stores new transcripts as one row per ciphertext. Existing ones remain in `transcripts.body` until they expire. */
const transcriptParts: Migration = {
  version: 10,
  up: statements(({ integer, bytes }) => [
    `CREATE TABLE transcript_parts (
      round_key text NOT NULL REFERENCES transcripts (round_key) ON DELETE CASCADE,
      start ${integer} NOT NULL,
      framing ${bytes} NOT NULL,
      ciphertext ${bytes},
      CONSTRAINT transcript_parts_key PRIMARY KEY (round_key, start))`,
    ...(bytes === 'bytea' ? ['ALTER TABLE transcript_parts ALTER COLUMN ciphertext SET STORAGE EXTERNAL'] : []),
  ]),
};

/** Lets polls and retention find their rounds without reading the others. Queries must repeat these expressions. */
const historyIndexes: Migration = {
  version: 11,
  up: statements(() => [
    `CREATE INDEX finished_round_with_signal ON finished_rounds (cluster, coalesce(is_empty, 0), round DESC)
      WHERE signal IS NOT NULL`,
    `CREATE INDEX finished_round_with_summary ON finished_rounds (cluster, phase, round)
      WHERE coalesce(summary <> '', phase = 'published')`,
    'CREATE INDEX finished_round_by_age ON finished_rounds (finished_at_ms)',
    'CREATE INDEX transcript_by_age ON transcripts (finished_at_ms)',
  ]),
};

/**
 * Appends an entry that stops the replicas of earlier releases. They still run during a rolling update, and would serve
 * a transcript that is stored in parts as an empty response.
 */
const transcriptFence: Migration = {
  version: 12,
  async up(db, types) {
    if (types.bytes !== 'bytea') return;
    const type = TRANSCRIPTS_IN_PARTS;
    await sql`SELECT pg_advisory_xact_lock(${sql.lit(JOURNAL_LOCK)})`.execute(db);
    await sql`INSERT INTO journal (id, type, body)
      SELECT max(id) + 1, ${type}, ${encodeCanonical({ type })}::bytea FROM journal
      HAVING max(id) IS NOT NULL`.execute(db);
  },
};

/** Records who took part in a round, and who attested its result. Both columns stay null for earlier rounds. */
const participation: Migration = {
  version: 13,
  up: statements(({ integer }) => [
    'ALTER TABLE finished_rounds ADD COLUMN participation text',
    `ALTER TABLE finished_rounds ADD COLUMN attestations ${integer}`,
  ]),
};

/** All migrations, in version order. */
export const migrations = [
  journal,
  suspicion,
  replicas,
  restored,
  epochEntries,
  emptySignals,
  openRounds,
  regressions,
  transcriptParts,
  historyIndexes,
  transcriptFence,
  participation,
];
