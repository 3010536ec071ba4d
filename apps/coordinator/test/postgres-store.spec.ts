import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { type Bytes, type PartyId } from '@secagg/schema';
import { type Kysely, sql } from 'kysely';
import { freePort } from '@secagg/test-support/ports';
import { kyselyOn, openPool } from '../src/replicas/connect';
import { PostgresLog } from '../src/replicas/postgres-log';
import { ReplicaStore, type Task } from '../src/replicas/replica-store';
import { queueSums, queueTask, removeTasks } from '../src/replicas/tasks';
import { type JournalEntry, type TaskChange } from '../src/store/journal-log';
import { migrate, migrations, postgresTypes } from '../src/store/migrations';
import { type Tables } from '../src/store/tables';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the PostgreSQL store tests');
const bytes = (length: number): Bytes => new Uint8Array(randomBytes(length));
const all = async <T>(items: AsyncIterable<T>): Promise<T[]> => {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
};
const LEASE_MS = 60_000;

(server ? describe : describe.skip)('PostgreSQL store', () => {
  let log: PostgresLog;
  let db: Kysely<Tables>;
  let stores: ReplicaStore[];
  let end: () => Promise<unknown>;
  const trouble: unknown[] = [];

  beforeEach(async () => {
    const url = (server as TestPostgres).createDatabase();
    const pools = [0, 1, 2].map(() => openPool(url, 4));
    await migrate(kyselyOn(pools[0]), postgresTypes, migrations);
    log = new PostgresLog(pools[0]);
    db = kyselyOn(pools[0]);
    stores = [1, 2].map(
      (i) => new ReplicaStore(kyselyOn(pools[i]), `replica-${i}`, (error) => trouble.push(error), 1000),
    );
    end = () => Promise.all([pools[0].end(), pools[1].end(), pools[2].end()]);
  });
  afterEach(() => end());
  afterAll(() => server?.stop());

  const append = (rows: readonly JournalEntry[], changes: readonly TaskChange[] = []) =>
    log.runTransaction(0, async (transaction) => {
      if (rows.length > 0) await transaction.append(rows);
      await transaction.shared?.changeTasks(changes);
    });
  const entry = (id: number): JournalEntry => ({ id, type: 'round-closed', roundKey: 'a/1', body: bytes(3) });
  const contribution = (id: number, router: string, roundKey = 'a/1') => ({
    journal_id: id,
    round_key: roundKey,
    router: router as PartyId,
    bytes: bytes(100),
  });
  const contribute = async (rows: readonly ReturnType<typeof contribution>[]) => {
    await db.insertInto('contributions').values(rows).execute();
  };
  const claimAll = async (store: ReplicaStore): Promise<Task[]> => {
    const tasks: Task[] = [];
    for (let task = await store.claimTask(LEASE_MS); task; task = await store.claimTask(LEASE_MS)) tasks.push(task);
    return tasks;
  };
  const names = (tasks: readonly Task[]) => tasks.map(({ kind, roundKey, part }) => `${kind} ${roundKey} ${part}`);

  it('replays a journal without hitting the idle timeout', async () => {
    const url = (server as TestPostgres).createDatabase();
    // Prepare the database with the default timeout, because migrations can pause between two statements.
    const setupPool = openPool(url, 2);
    await migrate(kyselyOn(setupPool), postgresTypes, migrations);
    await new PostgresLog(setupPool).runTransaction(0, (transaction) => transaction.append([entry(1)]));
    await setupPool.end();
    const pool = openPool(url, 2, { idle_in_transaction_session_timeout: 3500 });
    const impatient = new PostgresLog(pool);
    const slowly = async (entries: AsyncIterable<JournalEntry>) => {
      await pause(4000);
      return all(entries);
    };
    expect(await impatient.everything(slowly)).toHaveLength(1);
    const resumed = await impatient.runTransaction(0, async (transaction) => {
      await transaction.shared?.disableIdleTimeout();
      await pause(4000);
      return transaction.newer(0);
    });
    expect(resumed.entries).toHaveLength(1);
    await pool.end();
  });

  it("reads a round's contributions in byte order or by router", async () => {
    // An alphabetical collation would sort `r-B` after `r-a`.
    const routers = ['r-a', 'r-B', ...Array.from({ length: 40 }, (_, i) => `r${i + 10}`)];
    const rows = routers.map((router, i) => contribution(i + 1, router));
    await contribute([...rows, contribution(100, 'r-a', 'b/1')]);
    const stored = rows.map(({ router, bytes: of }) => ({ router, bytes: of }));
    expect(await all(stores[0].contributions('a/1'))).toEqual(
      [...stored].sort((a, b) => (a.router < b.router ? -1 : 1)),
    );
    expect(await all(stores[0].contributions('a/1', ['r-B', 'absent', 'r-a'] as PartyId[]))).toEqual([
      stored[1],
      stored[0],
    ]);
    expect(await all(stores[0].contributions('a/1', []))).toEqual([]);
  });

  it('replaces sessions that a failover has made read-only', async () => {
    const postgres = server as TestPostgres;
    const url = postgres.createDatabase();
    const [rounds, journal] = [openPool(url, 4), openPool(url, 2)];
    const witness = await rounds.connect();
    const isReadOnly = async () =>
      (await witness.query<{ transaction_read_only: string }>('SHOW transaction_read_only')).rows[0]
        .transaction_read_only === 'on';
    try {
      await migrate(kyselyOn(journal), postgresTypes, migrations);
      const [store, entries] = [
        new ReplicaStore(kyselyOn(rounds), 'replica-1', () => undefined),
        new PostgresLog(journal),
      ];
      const fill = () => Promise.allSettled([store.check(), store.check(), store.check()]);
      const append = (id: number) => entries.runTransaction(0, (transaction) => transaction.append([entry(id)]));
      await fill();
      await append(1);
      postgres.failOver(url);
      while (!(await isReadOnly()));
      // Each session may fail once, but not twice.
      await fill();
      await Promise.allSettled([append(2), append(3)]);
      await store.check();
      await append(4);
    } finally {
      witness.release();
      postgres.endFailover(url);
      await Promise.all([rounds.end(), journal.end()]);
    }
  });

  it('rejects a duplicate entry id', async () => {
    await append([entry(1)]);
    await expect(append([entry(1)])).rejects.toThrow('journal_pkey');
    expect((await log.newer(0)).entries.map(({ id }) => id)).toEqual([1]);
  });

  it('stores one record if both replicas finish a round concurrently', async () => {
    const record = { key: 'a/1', cluster: 'a', round: 1, contributions: 3, finishedAtMs: 1 };
    await stores[0].finishRound({ ...record, phase: 'undecided' });
    const published = { ...record, phase: 'published' } as const;
    await Promise.all(stores.map((store) => store.finishRound(published, { transcript: bytes(10) })));
    for (const store of stores) expect(await store.finishedRound('a/1')).toEqual(published);
  });

  it('assigns each part of a closed round to exactly one replica', async () => {
    await contribute(Array.from({ length: 150 }, (_, i) => contribution(2 * i + 1, `r${i}`)));
    await append([], [queueSums('a/1')]);
    const [first, second] = await Promise.all(stores.map(claimAll));
    expect(names([...first, ...second]).sort()).toEqual(['sum a/1 0', 'sum a/1 1', 'sum a/1 2']);
    const parts = await Promise.all([...first, ...second].map((task) => all(stores[0].readTaskContributions(task))));
    expect(parts.map((part) => part.length).sort()).toEqual([22, 64, 64]);
    expect(new Set(parts.flat().map(({ router }) => router)).size).toBe(150);
  });

  it('offers the publish task only after all sums are stored', async () => {
    await contribute([contribution(1, 'r1'), contribution(2, 'r1', 'b/1')]);
    await append([], [queueSums('a/1'), queueTask('publish', 'a/1'), queueTask('publish', 'b/1')]);
    const [one, two] = stores;
    expect(names(await claimAll(one))).toEqual(['publish b/1 0', 'sum a/1 0']);
    const words = bytes(60);
    await two.endSum({ kind: 'sum', roundKey: 'a/1', part: 0, firstId: 1, lastId: 1, holder: 'one' }, [
      { group: 2, words },
    ]);
    await one.endSum({ kind: 'sum', roundKey: 'a/1', part: 0, firstId: 1, lastId: 1, holder: 'one' }, [
      { group: 2, words },
    ]);
    expect(await one.partialSums('a/1')).toEqual([{ group: 2, words }]);
    expect(names(await claimAll(two))).toEqual(['publish a/1 0']);
  });

  it('reassigns a task only after its lease expires', async () => {
    await append([], [queueTask('finish', 'a/1')]);
    const [dying, other] = stores;
    const task = (await dying.claimTask(LEASE_MS)) as Task;
    expect(await other.claimTask(LEASE_MS)).toBeUndefined();
    // Backdate the lease instead of waiting for it to expire.
    await sql`UPDATE tasks SET leased_until_ms = leased_until_ms - ${LEASE_MS + 1}::bigint`.execute(db);
    const taken = (await other.claimTask(LEASE_MS)) as Task;
    expect({ ...taken, holder: task.holder }).toEqual(task);
    // The previous holder finishes late, which has no effect because it has lost the lease.
    await dying.endTask(task);
    expect(await claimAll(dying)).toEqual([]);
    await other.endTask(taken);
    await append([], [queueTask('finish', 'a/2')]);
    expect(names(await claimAll(dying))).toEqual(['finish a/2 0']);
  });

  it('reruns a task that was requeued while running', async () => {
    await append([], [queueTask('finish', 'a/1')]);
    const task = (await stores[0].claimTask(LEASE_MS)) as Task;
    await append([], [queueTask('finish', 'a/1')]);
    // The same replica can claim it again while the first run is still in progress.
    const again = (await stores[0].claimTask(LEASE_MS)) as Task;
    await stores[0].endTask(task);
    expect(await db.selectFrom('tasks').select('holder').execute()).toEqual([{ holder: again.holder }]);
    await append([], [removeTasks(['finish'], 'a/1')]);
    await new Promise((resolve) => setTimeout(resolve, 10));
    expect(await stores[0].claimTask(LEASE_MS)).toBeUndefined();
  });

  it("prunes only the given round's contributions and partial sums", async () => {
    await contribute([contribution(1, 'r1'), contribution(2, 'r1', 'b/1')]);
    await stores[0].endSum({ kind: 'sum', roundKey: 'a/1', part: 0, firstId: 1, lastId: 1, holder: 'one' }, [
      { group: 0, words: bytes(1) },
    ]);
    await stores[0].pruneRound('a/1');
    expect(await all(stores[0].contributions('a/1'))).toEqual([]);
    expect(await stores[0].partialSums('a/1')).toEqual([]);
    expect(await all(stores[0].contributions('b/1'))).toHaveLength(1);
  });

  it("prunes a large round's contributions in several statements", async () => {
    await contribute(Array.from({ length: 40 }, (_, i) => contribution(i + 1, `r${i}`)));
    const counts: number[] = [];
    const observed = db.withPlugin({
      transformQuery: ({ node }) => node,
      transformResult: async ({ result }) => {
        counts.push(Number(result.numAffectedRows));
        return result;
      },
    });
    await new ReplicaStore(observed, 'observed', jest.fn()).pruneRound('a/1');
    expect(counts.filter((count) => count > 0)).toEqual([16, 16, 8]);
  });

  it('returns the routers waiting at other live replicas', async () => {
    const [one, two] = stores;
    const windowMs = 60_000;
    expect(await one.shareWaiting('a', ['r1', 'r2'], windowMs)).toEqual([]);
    expect(await two.shareWaiting('a', ['r3'], windowMs)).toEqual(['r1', 'r2']);
    expect(await two.shareWaiting('b', ['r4'], windowMs)).toEqual([]);
    await one.shareWaiting('a', ['r2'], windowMs);
    expect(await two.shareWaiting('a', ['r3'], windowMs)).toEqual(['r2']);
    // Backdate the rows instead of waiting for the window to pass.
    await sql`UPDATE waiting_routers SET seen_at_ms = seen_at_ms - ${windowMs + 1}::bigint`.execute(db);
    expect(await two.shareWaiting('a', ['r3'], windowMs)).toEqual([]);
  });

  it('rewrites the list of waiting routers only when it changes', async () => {
    const [one, two] = stores;
    await one.shareWaiting('a', ['r1', 'r2'], 60_000);
    await sql`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'written'; END $$`.execute(
      db,
    );
    await sql`CREATE TRIGGER refuse BEFORE UPDATE OF routers ON waiting_routers EXECUTE FUNCTION refuse()`.execute(db);
    expect(await one.shareWaiting('a', ['r2', 'r1'], 60_000)).toEqual([]);
    await expect(one.shareWaiting('a', ['r2'], 60_000)).rejects.toMatchObject({ code: 'unavailable' });
    // The replica cannot know whether the failed write took effect, so it writes the list again.
    await expect(one.shareWaiting('a', ['r2', 'r1'], 60_000)).rejects.toMatchObject({ code: 'unavailable' });
    await sql`DROP TRIGGER refuse ON waiting_routers`.execute(db);
    await one.shareWaiting('a', ['r3'], 60_000);
    // Simulate another replica deleting the row as expired.
    await db.deleteFrom('waiting_routers').execute();
    await one.shareWaiting('a', ['r3'], 60_000);
    expect(await two.shareWaiting('a', [], 60_000)).toEqual(['r3']);
    trouble.length = 0;
  });

  it('throws `unavailable` and reports the cause only to its owner', async () => {
    const pool = openPool(`postgres://nobody:a-secret@127.0.0.1:${await freePort()}/none`, 1);
    const lost = new ReplicaStore(kyselyOn(pool), 'x', (error) => trouble.push(error));
    await expect(lost.check()).rejects.toMatchObject({
      code: 'unavailable',
      message: 'the database is unavailable',
    });
    expect(String(trouble.at(-1))).toMatch(/ECONNREFUSED/);
    expect(String(trouble.at(-1))).not.toMatch(/a-secret/);
    await pool.end();
  });
});
