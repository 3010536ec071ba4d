/**
 * The journal on PostgreSQL. Replicas append one at a time under an advisory lock. Even if the lock fails, the primary
 * key rejects a second entry with the same id.
 */
import { type Bytes, SecaggError } from '@secagg/schema';
import pg, { type Pool, type PoolClient, type QueryResult } from 'pg';
import { type Checkpoint, DIGESTED_BYTES, RolledBack } from '../store/checkpoint';
import {
  readPages,
  JOURNAL_LOCK,
  type JournalEntry,
  type JournalLog,
  type Newer,
  type JournalTransaction,
  createCommonOperations,
} from '../store/journal-log';
import { kyselyOnClient } from './connect';
import { createRoundOperations } from './open-rounds';
import { NOW_MS } from './replica-store';
import { getTaskChanges } from './tasks';

export const JOURNAL_CHANNEL = 'secagg_journal';
/** The number of entries per query. Most are about a kilobyte, but a member's answer can be many megabytes. */
const PAGE = 100;

export class PostgresLog implements JournalLog {
  constructor(private readonly pool: Pool) {}

  async runTransaction<T>(
    afterId: number,
    act: (transaction: JournalTransaction, newer: Newer) => Promise<T>,
    checkpoint?: Checkpoint,
  ): Promise<T> {
    return this.session(async (client) => {
      // Send everything in one round trip. Under READ COMMITTED each statement takes a new snapshot, so the read sees
      // everything that other replicas committed before freeing the lock.
      const results = (await client.query(
        `BEGIN ISOLATION LEVEL READ COMMITTED; SELECT pg_advisory_xact_lock(${JOURNAL_LOCK}); ${newerThan(afterId, checkpoint)}`,
      )) as unknown as QueryResult[];
      const transaction = createPostgresTransaction(client);
      let appends = 0;
      const append: JournalTransaction['append'] = (entries) => {
        appends += 1;
        return transaction.append(entries);
      };
      const result = await act({ ...transaction, append }, parseNewer(results.slice(2)));
      const notify = appends > 0 ? `SELECT pg_notify('${JOURNAL_CHANNEL}', '')` : 'SELECT 1';
      const ended = (await client.query(`${notify}; COMMIT`)) as unknown as QueryResult[];
      if (ended[1].command !== 'COMMIT') throw new Error('the transaction was rolled back');
      return result;
    });
  }

  newer(afterId: number, checkpoint?: Checkpoint): Promise<Newer> {
    return newerIn(this.pool, afterId, checkpoint);
  }

  everything<T>(
    use: (entries: AsyncIterable<JournalEntry>, snapshot: Bytes | undefined) => Promise<T>,
    checkpoint?: Checkpoint,
  ): Promise<T> {
    return this.session(async (client) => {
      // Disable the idle timeout, because replaying can be slow and a read-only transaction blocks no other replica.
      await client.query(`BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; ${NO_IDLE_LIMIT}`);
      if (checkpoint) assertIntact(await client.query(`SELECT ${hasCommits(checkpoint)} AS is_intact`));
      const { newer, snapshot } = createPostgresTransaction(client);
      const result = await use(readPages(newer), await snapshot());
      await client.query('COMMIT');
      return result;
    });
  }

  private async session<T>(act: (client: PoolClient) => Promise<T>): Promise<T> {
    const client = await this.pool.connect();
    let failure: Error | undefined;
    try {
      return await act(client);
    } catch (error) {
      failure = error as Error;
      throw error;
    } finally {
      // After a failure, destroy the connection. That ends the transaction regardless of its state.
      client.release(failure);
    }
  }
}

const NO_IDLE_LIMIT = 'SET LOCAL idle_in_transaction_session_timeout = 0';

/** @param afterId A trusted integer. It is interpolated because a parameter would need extra protocol messages. */
const newerThan = (afterId: number, checkpoint?: Checkpoint): string =>
  `SELECT id, type, body FROM journal WHERE id > ${Math.trunc(afterId)} ORDER BY id LIMIT ${PAGE};
  SELECT ${NOW_MS} AS now_ms, ${checkpoint ? hasCommits(checkpoint) : 'true'} AS is_intact`;

/**
 * Returns the SQL condition that the database has every commit in a checkpoint. Retention may have deleted the latest
 * known entry, but never lowers the highest id, and deletes a round's contributions only after its entries.
 */
function hasCommits({ id, digest, restoredId, contributions }: Checkpoint): string {
  const stored = `octet_length(body) || '/' || encode(sha256(substr(body, 1, ${DIGESTED_BYTES})), 'hex')`;
  const isSame = digest === undefined ? 'true' : `${stored} = '${digest}'`;
  // If another replica has recovered since the entry was lost, its `restored` entry can have a lower id.
  const wasDeleted = `SELECT max(id) > ${id}
    AND coalesce(max(id) FILTER (WHERE type = 'restored' AND id < ${id}), 0) = ${restoredId} FROM journal`;
  const hasContributions = contributions.map(({ roundKey, router }) => {
    const inRound = `round_key = ${pg.escapeLiteral(roundKey)}`;
    return `(EXISTS (SELECT FROM contributions WHERE ${inRound} AND router = ${pg.escapeLiteral(router)})
      OR NOT EXISTS (SELECT FROM journal WHERE ${inRound}))`;
  });
  const hasEntry = `coalesce((SELECT ${isSame} FROM journal WHERE id = ${id}), (${wasDeleted}), false)`;
  return [hasEntry, ...hasContributions].join(' AND ');
}

function assertIntact({ rows }: QueryResult): void {
  if (!(rows[0] as { is_intact: boolean }).is_intact) throw new RolledBack();
}

function parseNewer([rows, status]: readonly QueryResult[]): Newer {
  assertIntact(status);
  return { entries: rows.rows as JournalEntry[], nowMs: (status.rows[0] as { now_ms: number }).now_ms };
}

const newerIn = async (client: Pool | PoolClient, afterId: number, checkpoint?: Checkpoint): Promise<Newer> =>
  parseNewer((await client.query(newerThan(afterId, checkpoint))) as unknown as QueryResult[]);

/**
 * Identifies the server and table that hold the journal. Restoring a dump always creates a table with a new identity,
 * but a physical copy (base backup or disk image) is indistinguishable from the original. If the user may not read the
 * server's identifier, only the table's OID is used.
 */
async function identifyJournal(client: PoolClient): Promise<string> {
  const may = "SELECT has_function_privilege('pg_control_system()', 'EXECUTE') AS may";
  const [{ may: readable }] = (await client.query<{ may: boolean }>(may)).rows;
  const server = readable ? '(SELECT system_identifier::text FROM pg_control_system())' : "''";
  const place = `SELECT ${server} || '/' || 'journal'::regclass::oid AS place`;
  return (await client.query<{ place: string }>(place)).rows[0].place;
}

function createPostgresTransaction(client: PoolClient): JournalTransaction {
  const db = kyselyOnClient(client);
  const common = createCommonOperations(db);
  return {
    ...common,
    newer: (after) => newerIn(client, after),

    async append(entries) {
      if (entries.some(({ contribution }) => contribution))
        throw new SecaggError('internal', 'contributions cannot be appended to a shared journal');
      const rows = entries.map(({ id, roundKey = null, type, body }) => ({ id, round_key: roundKey, type, body }));
      await db.insertInto('journal').values(rows).execute();
    },

    async findRestoredBackup() {
      const home = await db.selectFrom('home').select('place').executeTakeFirst();
      const isMoved = home !== undefined && home.place !== (await identifyJournal(client));
      return (await common.findRestoredBackup()) ?? (isMoved ? {} : undefined);
    },

    async settle() {
      const place = await identifyJournal(client);
      await db
        .insertInto('home')
        .values({ id: 1, place })
        .onConflict((conflict) => conflict.column('id').doUpdateSet({ place }))
        .execute();
      await common.settle();
    },

    shared: {
      ...createRoundOperations(client),
      tasksAfter: getTaskChanges,
      async changeTasks(changes) {
        for (const change of changes) await change.execute(db);
      },
      async disableIdleTimeout() {
        await client.query(NO_IDLE_LIMIT);
      },
    },
  };
}
