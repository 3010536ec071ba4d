import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { Database, whenUnlocked } from '@secagg/journal/sqlite';
import { type Kysely, sql } from 'kysely';
import { kyselyOn, openPool } from '../src/replicas/connect';
import {
  type ColumnTypes,
  migrate,
  type Migration,
  migrations,
  postgresTypes,
  sqliteTypes,
} from '../src/store/migrations';
import { RoundStore } from '../src/store/round-store';
import { kyselyOn as kyselyOnFile, openSqlite } from '../src/store/sqlite';
import { type Tables } from '../src/store/tables';

interface Opened {
  readonly db: Kysely<Tables>;
  readonly types: ColumnTypes;
  close(): Promise<void>;
}

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the migration tests on it');
afterAll(() => server?.stop());

const newFile = (): Database =>
  Database.open(join(mkdtempSync(join(tmpdir(), 'secagg-migrations-')), 'coordinator.db'), []);
const embedded = async (): Promise<Opened> => {
  const db = kyselyOnFile(newFile());
  return { db, types: sqliteTypes, close: () => db.destroy() };
};
const postgres = async (): Promise<Opened> => {
  const db = kyselyOn(openPool((server as TestPostgres).createDatabase(), 2));
  return { db, types: postgresTypes, close: () => db.destroy() };
};
const databases: [string, () => Promise<Opened>][] = [
  ['the embedded database', embedded],
  ...(server ? [['PostgreSQL', postgres] as [string, typeof postgres]] : []),
];

const bytes = (...values: number[]) => new Uint8Array(values);

/** Inserts one row into each table that a version adds, as that release would have written it. */
const seedByVersion: Record<number, (db: Kysely<Tables>) => Promise<unknown>> = {
  1: async (db) => {
    await db
      .insertInto('journal')
      .values({ id: 7, round_key: 'a/1', type: 'round-closed', body: bytes(1, 0, 255) })
      .execute();
    await db
      .insertInto('contributions')
      .values({ journal_id: 6, round_key: 'a/1', router: 'r1' as never, bytes: bytes(9, 0, 9) })
      .execute();
    await db
      .insertInto('finished_rounds')
      .values({
        round_key: 'a/1',
        cluster: 'a',
        round: 1,
        phase: 'published',
        contributions: 3,
        decision: null,
        finished_at_ms: 1_764_158_400_123,
        signal: '{}',
      })
      .execute();
    await db
      .insertInto('transcripts')
      .values({ round_key: 'a/1', finished_at_ms: 1_764_158_400_123, body: bytes(5) })
      .execute();
    await db
      .insertInto('operator_nonces')
      .values({ operator: 'o', nonce: bytes(1, 2), expires_at_ms: 2 ** 53 - 1 })
      .execute();
    await db.insertInto('snapshots').values({ name: 'released', body: bytes() }).execute();
  },
  3: async (db) => {
    await db.insertInto('suspicion_clusters').values({ cluster: 'a', rounds: 20, latest_round: 21 }).execute();
    await db
      .insertInto('suspicion')
      .values({
        cluster: 'a',
        router: 'r1',
        rounds: 20,
        flagged: 19,
        expected: 4.1,
        named_in_round: 18,
        quarantined_after: null,
      })
      .execute();
  },
  4: async (db) => {
    await db.insertInto('tasks').values({ kind: 'finish', round_key: 'a/1', holder: null }).execute();
    await db
      .insertInto('partial_sums')
      .values({ round_key: 'a/1', part: 0, group_index: 1, words: bytes(3) })
      .execute();
    await db
      .insertInto('waiting_routers')
      .values({ replica: 'x', cluster: 'a', routers: '[]', seen_at_ms: 1 })
      .execute();
  },
  5: async (db) => {
    await db.insertInto('backup_mark').values({ id: 1, made_at_ms: 5, assumed_numbers: null }).execute();
    await db.insertInto('home').values({ id: 1, place: '7/1' }).execute();
  },
  6: async () => undefined,
  7: async () => undefined,
  8: async (db) => {
    await db.insertInto('open_rounds').values({ round_key: 'ab/2', lane: 0, room: 5, taken: 1 }).execute();
  },
  9: async (db) => {
    await db.insertInto('regression_checkpoints').values({ cluster: 'ab', round: 1, body: '{}' }).execute();
  },
  10: async (db) => {
    const part = { round_key: 'a/1', start: 0, framing: bytes(5), ciphertext: null };
    await db.insertInto('transcript_parts').values(part).execute();
  },
  11: async () => undefined,
  12: async () => undefined,
  13: (db) => db.updateTable('finished_rounds').set({ participation: '{}', attestations: 2 }).execute(),
};
const tablesByVersion: Record<number, (keyof Tables)[]> = {
  1: ['journal', 'contributions', 'finished_rounds', 'transcripts', 'operator_nonces', 'snapshots'],
  3: ['suspicion_clusters', 'suspicion'],
  4: ['tasks', 'partial_sums', 'waiting_routers'],
  5: ['backup_mark', 'home'],
  6: [],
  7: [],
  8: ['open_rounds'],
  9: ['regression_checkpoints'],
  10: ['transcript_parts'],
  11: [],
  12: [],
  13: [],
};

describe.each(databases)('migrations on %s', (_name, open) => {
  let opened: Opened;
  beforeEach(async () => {
    opened = await open();
  });
  afterEach(() => opened.close());
  const run = (list: readonly Migration[]) => migrate(opened.db, opened.types, list);
  const versions = async () =>
    (
      await sql<{ version: number }>`SELECT version FROM schema_migrations ORDER BY version`.execute(opened.db)
    ).rows.map(({ version }) => Number(version));

  it.each(migrations.map(({ version }, index) => [version, index]))(
    'upgrades from version %i idempotently and without losing data',
    async (version, index) => {
      await run(migrations.slice(0, index + 1));
      const had = migrations.slice(0, index + 1).map((migration) => migration.version);
      for (const number of had) await seedByVersion[number](opened.db);
      const contents = async () =>
        Object.fromEntries(
          await Promise.all(
            had
              .flatMap((number) => tablesByVersion[number])
              .map(async (table) => [table, await opened.db.selectFrom(table).selectAll().execute()]),
          ),
        );
      const before = await contents();
      expect(Object.values(before).every((rows) => (rows as object[]).length === 1)).toBe(true);
      await run(migrations);
      await run(migrations);
      // Later versions may add columns, and versions 8 and 12 each add an entry that stops earlier releases.
      const after = await contents();
      const isNew = ({ type }: { type?: unknown }) => type === 'contributions-apart' || type === 'transcripts-in-parts';
      const fences = opened.types === postgresTypes ? [8, 12].filter((fence) => fence > version) : [];
      expect(after.journal.filter(isNew)).toHaveLength(fences.length);
      expect({ ...after, journal: after.journal.filter((row: { type?: unknown }) => !isNew(row)) }).toMatchObject(
        before,
      );
      expect(await versions()).toEqual(migrations.map((migration) => migration.version));
      expect(had).toContain(version);
    },
  );

  it('covers every table of every version with test data', async () => {
    expect(Object.keys(seedByVersion).map(Number)).toEqual(migrations.map(({ version }) => version));
    await run(migrations);
    const tables = (await opened.db.introspection.getTables())
      .map(({ name }) => name)
      .filter((name) => name !== 'schema_migrations')
      .sort();
    expect(Object.values(tablesByVersion).flat().sort()).toEqual(tables);
  });

  it('backfills the deletion key of epoch entries', async () => {
    await run(migrations.filter(({ version }) => version < 6));
    const events = [
      { type: 'fleet-updated' },
      { type: 'epoch-started', terms: { epoch: 7 } },
      { type: 'epoch-proposed', epoch: 7, body: bytes(1) },
      { type: 'epoch-signed', epoch: 8, member: 'm', signature: bytes(2) },
    ];
    for (const [i, event] of events.entries())
      await opened.db
        .insertInto('journal')
        .values({ id: i + 1, round_key: null, type: event.type, body: encodeCanonical(event) })
        .execute();
    await run(migrations);
    const rows = await opened.db
      .selectFrom('journal')
      .select('round_key')
      .where('id', '<=', events.length)
      .orderBy('id')
      .execute();
    expect(rows.map(({ round_key }) => round_key)).toEqual([null, 'epoch/7', 'epoch/7', 'epoch/8']);
  });

  const one: Migration = {
    version: 1,
    up: (db, { integer }) => db.schema.createTable('a').addColumn('x', integer).execute(),
  };
  const two: Migration = {
    version: 2,
    up: (db, { integer }) => db.schema.alterTable('a').addColumn('y', integer).execute(),
  };
  const three: Migration = {
    version: 3,
    up: (db, { bytes: type }) => db.schema.createTable('b').addColumn('z', type).execute(),
  };

  it('runs each migration once, including one added out of order', async () => {
    await run([one, three]);
    await run([one, two, three]);
    await sql`INSERT INTO a (x, y) VALUES (1, 2)`.execute(opened.db);
    await run([one, { version: 2, up: () => Promise.reject(new Error('a second time')) }, three]);
    expect(await versions()).toEqual([1, 2, 3]);
    expect((await sql`SELECT z FROM b`.execute(opened.db)).rows).toEqual([]);
  });

  it('rolls back a failed migration', async () => {
    await run([one]);
    const failing: Migration = {
      version: 2,
      up: async (db, types) => {
        await three.up(db, types);
        throw new Error('half-way');
      },
    };
    await expect(run([one, failing])).rejects.toThrow('half-way');
    expect(await versions()).toEqual([1]);
    await run([one, { ...three, version: 2 }]);
    expect(await versions()).toEqual([1, 2]);
  });

  it('rejects a database from a newer release', async () => {
    await run([one, two]);
    await expect(run([one])).rejects.toThrow(
      'schema version 2, which this release does not support (latest known version: 1)',
    );
  });
});

describe('with a database from the SQLite-only schema', () => {
  // The exact types and keys of that schema.
  const schema = `
    CREATE TABLE schema_migrations (version INTEGER PRIMARY KEY) STRICT;
    CREATE TABLE journal (id INTEGER PRIMARY KEY, round_key TEXT, type TEXT NOT NULL, body BLOB NOT NULL);
    CREATE INDEX journal_of_round ON journal (round_key) WHERE round_key IS NOT NULL;
    CREATE TABLE contributions (journal_id INTEGER PRIMARY KEY, round_key TEXT NOT NULL, router TEXT NOT NULL, bytes BLOB NOT NULL);
    CREATE UNIQUE INDEX contribution_of_router ON contributions (round_key, router);
    CREATE TABLE finished_rounds (round_key TEXT PRIMARY KEY, cluster TEXT NOT NULL, round INTEGER NOT NULL, phase TEXT NOT NULL, contributions INTEGER NOT NULL, decision BLOB, finished_at_ms INTEGER NOT NULL, signal TEXT);
    CREATE INDEX finished_round_of_cluster ON finished_rounds (cluster, round);
    CREATE TABLE transcripts (round_key TEXT PRIMARY KEY, finished_at_ms INTEGER NOT NULL, body BLOB NOT NULL);
    CREATE TABLE operator_nonces (operator TEXT NOT NULL, nonce BLOB NOT NULL, expires_at_ms INTEGER NOT NULL, PRIMARY KEY (operator, nonce));
    CREATE TABLE snapshots (name TEXT PRIMARY KEY, body BLOB NOT NULL);
    INSERT INTO schema_migrations VALUES (1);
  `;
  const columns = (db: Database, table: string) =>
    db.rows(`SELECT name, lower(type) AS type, "notnull", pk FROM pragma_table_info('${table}') ORDER BY cid`);

  it('matches the version 1 tables and migrates them', async () => {
    const [old, fresh] = [newFile(), newFile()];
    for (const statement of schema.split(';').slice(0, -1)) old.run(statement);
    await migrate(kyselyOnFile(fresh), sqliteTypes, migrations.slice(0, 1));
    for (const table of tablesByVersion[1]) expect(columns(fresh, table)).toEqual(columns(old, table));
    await seedByVersion[1](kyselyOnFile(old));
    await migrate(kyselyOnFile(old), sqliteTypes, migrations);
    expect(old.rows('SELECT router FROM contributions')).toEqual([{ router: 'r1' }]);
    expect(columns(old, 'tasks')).toHaveLength(7);
    old.close();
    fresh.close();
  });
});

it('adds the score tables without changing existing rounds', async () => {
  const file = join(mkdtempSync(join(tmpdir(), 'secagg-migrations-')), 'coordinator.db');
  const db = Database.open(file, []);
  await migrate(
    kyselyOnFile(db),
    sqliteTypes,
    migrations.filter(({ version }) => version < 3),
  );
  db.run(
    "INSERT INTO finished_rounds (round_key, cluster, round, phase, contributions, finished_at_ms) VALUES ('a/1', 'a', 1, 'published', 2, 3)",
  );
  db.close();
  const { db: opened, close } = await openSqlite(file);
  const store = new RoundStore(opened, { ask: whenUnlocked, byteOrder: 'BINARY', sliceBytes: 1000 });
  expect(await store.finishedRound('a/1')).toEqual({
    key: 'a/1',
    cluster: 'a',
    round: 1,
    phase: 'published',
    contributions: 2,
    finishedAtMs: 3,
  });
  await close();
});
