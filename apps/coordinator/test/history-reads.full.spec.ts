/** Tests that the queries behind routes, scrapes and retention do not scan a year of rounds. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { countColdReads } from '@secagg/fixtures/sqlite-reads';
import { type Kysely, sql } from 'kysely';
import { kyselyOn, openPool } from '../src/replicas/connect';
import { migrate, migrations, postgresTypes } from '../src/store/migrations';
import { RoundStore } from '../src/store/round-store';
import { openSqlite } from '../src/store/sqlite';
import { type Tables } from '../src/store/tables';

const QUERIES = Object.entries<(store: RoundStore) => Promise<unknown>>({
  'the served signal': (store) => store.latestSignal('pairs'),
  'the served signal if all are empty': (store) => store.latestSignal('vectors'),
  'a later empty signal': (store) => store.latestEmptySignal('pairs', 1460),
  'one round': (store) => store.finishedRound('pairs/700'),
  'a page of rounds': (store) => store.finishedRounds('pairs', 700, 10),
  'the rounds with summaries': (store) => store.summaries.listRounds('pairs'),
  'the absence of summaries': (store) => store.summaries.listRounds('vectors'),
  'expired records': (store) => store.pruneRecords(2),
  'expired transcripts': (store) => store.pruneTranscripts(2),
});

async function storeYear(db: Kysely<Tables>, byteOrder: 'BINARY' | 'C'): Promise<RoundStore> {
  const text = 'x'.repeat(5000);
  for (const cluster of ['pairs', 'vectors'])
    await sql`WITH RECURSIVE copies(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM copies WHERE n < 1460)
      INSERT INTO finished_rounds (round_key, cluster, round, phase, contributions, finished_at_ms, signal, is_empty, summary)
      SELECT ${cluster} || '/' || n, ${cluster}, n, 'published', 2, n, ${text},
        ${cluster === 'pairs' ? sql`0, '{}'` : sql`1, ''`} FROM copies`.execute(db);
  await sql`INSERT INTO transcripts (round_key, finished_at_ms, body)
    SELECT round_key, finished_at_ms, ${new Uint8Array(500)} FROM finished_rounds`.execute(db);
  return new RoundStore(db, { ask: (query) => query(), byteOrder });
}

(process.platform === 'linux' ? describe : describe.skip)('on SQLite', () => {
  let directory: string;
  let opened: Awaited<ReturnType<typeof openSqlite>>;
  let store: RoundStore;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-history-'));
    opened = await openSqlite(join(directory, 'coordinator.db'));
    store = await storeYear(opened.db, 'BINARY');
    opened.database.checkpoint();
  });
  afterAll(async () => {
    await opened.close();
    rmSync(directory, { recursive: true });
  });

  it.each(QUERIES)('finds %s within 200 KB', async (_, query) => {
    const bytes = await countColdReads(opened.database, () => query(store));
    expect(bytes).toBeGreaterThan(4096);
    expect(bytes).toBeLessThan(200_000);
  });
});

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the history tests on it');
afterAll(() => server?.stop());

(server ? describe : describe.skip)('on PostgreSQL', () => {
  let db: Kysely<Tables>;
  let store: RoundStore;
  beforeAll(async () => {
    db = kyselyOn(openPool((server as TestPostgres).createDatabase(), 1));
    await migrate(db, postgresTypes, migrations);
    store = await storeYear(db, 'C');
    await sql`ANALYZE finished_rounds, transcripts`.execute(db);
  });
  afterAll(() => db.destroy());

  async function countReadRows(): Promise<number> {
    await sql`SELECT pg_stat_force_next_flush()`.execute(db);
    const query = sql<{ total: string }>`SELECT sum(seq_tup_read + idx_tup_fetch) AS total FROM pg_stat_user_tables`;
    return Number((await query.execute(db)).rows[0].total);
  }

  it.each(QUERIES)('finds %s within 100 rows', async (_, query) => {
    const before = await countReadRows();
    expect(before).toBeGreaterThan(0);
    await query(store);
    expect((await countReadRows()) - before).toBeLessThan(100);
  });
});
