/** The data that replicas share in PostgreSQL: rounds, leased tasks, and the routers waiting at each replica. */
import { type Bytes } from '@secagg/schema';
import { type Kysely, type RawBuilder, sql } from 'kysely';
import { type StoredContribution, type TaskKind } from '../store/journal-log';
import { RoundStore } from '../store/round-store';
import { createUnavailableError } from '../store/store-failures';
import { type Tables } from '../store/tables';

/**
 * SQL for the database's time in milliseconds since the Unix epoch. Leases use this clock, so that replicas do not need
 * synchronised clocks.
 */
export const NOW_MS = '(extract(epoch FROM clock_timestamp()) * 1000)::bigint';

export interface Task {
  readonly kind: TaskKind;
  readonly roundKey: string;
  readonly part: number;
  /** For a `sum` task, the ids of its first and last contributions. */
  readonly firstId: number;
  readonly lastId: number;
  /** Identifies the lease. Every claim gets a new value, even from the same replica. */
  readonly holder: string;
}

/** A packed sum of ciphertexts from one group. */
export interface PartialSum {
  readonly group: number;
  readonly words: Bytes;
}

/** The number of contributions per query. Most are a few kilobytes, but each can be up to 17 MB. */
const PAGE = 16;
const nowMs = sql<number>`${sql.raw(NOW_MS)}`;

export class ReplicaStore extends RoundStore {
  private claims = 0;
  /** The waiting routers that this replica last wrote, by cluster. */
  private readonly written = new Map<string, ReadonlySet<string>>();

  /**
   * @param replica Identifies this process in leases.
   * @param onStoreError Called for every database failure. The failed call throws `unavailable`.
   * @param sliceBytes The number of bytes per query for a transcript that an earlier release stored.
   */
  constructor(
    db: Kysely<Tables>,
    private readonly replica: string,
    onStoreError: (error: unknown) => void,
    sliceBytes?: number,
  ) {
    const ask = async <T>(query: () => Promise<T>): Promise<T> => {
      try {
        return await query();
      } catch (error) {
        onStoreError(error);
        throw createUnavailableError('the database is unavailable', error);
      }
    };
    super(db, { ask, byteOrder: 'C', sliceBytes });
  }

  /** Yields the contributions that a `sum` task covers, in the order that they were accepted. */
  async *readTaskContributions({ roundKey, firstId, lastId }: Task): AsyncIterable<StoredContribution> {
    for (let from = firstId; ;) {
      const page = await this.rows(sql<StoredContribution & { readonly journal_id: number }>`
        SELECT journal_id, router, bytes FROM contributions
        WHERE round_key = ${roundKey} AND journal_id BETWEEN ${from} AND ${lastId} ORDER BY journal_id LIMIT ${PAGE}`);
      for (const { router, bytes } of page) yield { router, bytes };
      if (page.length < PAGE) return;
      from = page[page.length - 1].journal_id + 1;
    }
  }

  /**
   * Leases the next unclaimed task for `leaseMs`, measured by the database's clock. If its holder dies, the task
   * becomes available again when the lease expires. A round's `publish` task is not offered until all of its `sum`
   * tasks are done.
   */
  async claimTask(leaseMs: number): Promise<Task | undefined> {
    const found = await this.rows(sql<Task>`
      UPDATE tasks SET holder = ${`${this.replica}/${++this.claims}`}, leased_until_ms = ${nowMs} + ${leaseMs}::bigint
      WHERE (kind, round_key, part) = (
        SELECT kind, round_key, part FROM tasks AS free
        WHERE leased_until_ms < ${nowMs}
          AND (kind <> 'publish' OR NOT EXISTS (SELECT 1 FROM tasks AS sums WHERE sums.kind = 'sum' AND sums.round_key = free.round_key))
        ORDER BY CASE kind WHEN 'publish' THEN 0 WHEN 'sum' THEN 1 WHEN 'finish' THEN 2 ELSE 3 END, round_key, part
        LIMIT 1
        FOR UPDATE SKIP LOCKED
      )
      RETURNING kind, round_key AS "roundKey", part, first_id AS "firstId", last_id AS "lastId", holder`);
    return found.at(0);
  }

  /** Returns whether a task is still in the queue, whichever replica has claimed it. */
  async hasTask({ kind, roundKey, part }: Task): Promise<boolean> {
    const found = sql`SELECT 1 FROM tasks WHERE kind = ${kind} AND round_key = ${roundKey} AND part = ${part}`;
    return (await this.rows(found)).length > 0;
  }

  /** Queues the task that stores a round's outcome. Leaves an existing task and its lease unchanged. */
  async ensureFinishTask(roundKey: string): Promise<void> {
    await this.rows(sql`INSERT INTO tasks (kind, round_key) VALUES ('finish', ${roundKey}) ON CONFLICT DO NOTHING`);
  }

  /** Extends a lease by `leaseMs`, unless the task has been claimed again. */
  async renewTask(task: Task, leaseMs: number): Promise<void> {
    await this.rows(sql`UPDATE tasks SET leased_until_ms = ${nowMs} + ${leaseMs}::bigint WHERE ${isClaimed(task)}`);
  }

  /** Deletes a completed task, unless it was requeued or claimed again in the meantime. */
  async endTask(task: Task): Promise<void> {
    await this.rows(sql`DELETE FROM tasks WHERE ${isClaimed(task)}`);
  }

  /** Atomically stores the partial sums and completes their task. Idempotent, so two replicas may both run it. */
  async endSum({ roundKey, part }: Task, sums: readonly PartialSum[]): Promise<void> {
    const rows = sums.map(({ group, words }) => ({ round_key: roundKey, part, group_index: group, words }));
    await this.inTransaction(async (transaction) => {
      const adding = transaction.insertInto('partial_sums').onConflict((conflict) => conflict.doNothing());
      if (rows.length > 0) await adding.values(rows).execute();
      await sql`DELETE FROM tasks WHERE kind = 'sum' AND round_key = ${roundKey} AND part = ${part}`.execute(
        transaction,
      );
    });
  }

  async partialSums(roundKey: string): Promise<readonly PartialSum[]> {
    return this.rows(sql`SELECT group_index AS "group", words FROM partial_sums WHERE round_key = ${roundKey}`);
  }

  /** Deletes in pages, because a gigabyte of contributions could exceed the statement timeout on every attempt. */
  async pruneRound(roundKey: string): Promise<void> {
    for (const name of ['contributions', 'partial_sums', 'open_rounds']) {
      const table = sql.table(name);
      const deletePage = sql`DELETE FROM ${table} WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM ${table} WHERE round_key = ${roundKey} LIMIT ${PAGE})) RETURNING 1`;
      let deleted: number;
      do deleted = (await this.rows(deletePage)).length;
      while (deleted > 0);
    }
  }

  /**
   * Publishes the routers waiting at this replica, and returns those that other replicas published within `windowMs`.
   * The list can hold thousands of names, so only its timestamp is updated if it has not changed.
   */
  async shareWaiting(cluster: string, routers: readonly string[], windowMs: number): Promise<string[]> {
    if (!(await this.refreshWaiting(cluster, routers))) {
      await this.rows(sql`
        INSERT INTO waiting_routers (replica, cluster, routers, seen_at_ms)
        VALUES (${this.replica}, ${cluster}, ${JSON.stringify(routers)}, ${nowMs})
        ON CONFLICT (replica, cluster) DO UPDATE SET routers = excluded.routers, seen_at_ms = excluded.seen_at_ms`);
      this.written.set(cluster, new Set(routers));
    }
    // Delete the rows of replicas that have stopped.
    await this.rows(sql`DELETE FROM waiting_routers WHERE NOT ${isSeen(10 * windowMs)}`);
    const others = await this.rows(sql<{ routers: string }>`
      SELECT routers FROM waiting_routers
      WHERE cluster = ${cluster} AND replica <> ${this.replica} AND ${isSeen(windowMs)}`);
    return others.flatMap((row) => JSON.parse(row.routers) as string[]);
  }

  /** Returns the value last stored by {@link shareClusters}. */
  async sharedClusters(): Promise<string | undefined> {
    return decodeText(await this.rows(CLUSTERS));
  }

  /** Updates the shared cluster configuration under a lock, so that replicas change it one at a time. */
  async shareClusters(change: (before: string | undefined) => string): Promise<void> {
    await this.inTransaction(async (transaction) => {
      await sql`LOCK TABLE snapshots IN SHARE ROW EXCLUSIVE MODE`.execute(transaction);
      const body = new Uint8Array(Buffer.from(change(decodeText((await CLUSTERS.execute(transaction)).rows))));
      await sql`
        INSERT INTO snapshots (name, body) VALUES ('clusters', ${body})
        ON CONFLICT (name) DO UPDATE SET body = excluded.body`.execute(transaction);
    });
  }

  /** Refreshes this replica's row. Returns false if the row is missing or lists different routers. */
  private async refreshWaiting(cluster: string, routers: readonly string[]): Promise<boolean> {
    const before = this.written.get(cluster);
    // Clear the cache first, because a failed write leaves the row's contents unknown.
    this.written.delete(cluster);
    if (before?.size !== routers.length || !routers.every((router) => before.has(router))) return false;
    const own = await this.rows(sql`
      UPDATE waiting_routers SET seen_at_ms = ${nowMs} WHERE replica = ${this.replica} AND cluster = ${cluster}
      RETURNING replica`);
    if (own.length > 0) this.written.set(cluster, before);
    return own.length > 0;
  }

  private rows<Row>(statement: RawBuilder<Row>): Promise<readonly Row[]> {
    return this.ask(async () => (await statement.execute(this.db)).rows);
  }

  private inTransaction(act: (transaction: Kysely<Tables>) => Promise<void>): Promise<void> {
    return this.ask(() => this.db.transaction().execute(act));
  }
}

const isClaimed = ({ kind, roundKey, part, holder }: Task) =>
  sql`kind = ${kind} AND round_key = ${roundKey} AND part = ${part} AND holder = ${holder}`;

const isSeen = (windowMs: number) => sql`seen_at_ms >= ${nowMs} - ${windowMs}::bigint`;

/** Selects the snapshot that holds the shared cluster configuration. */
const CLUSTERS = sql<{ readonly body: Bytes }>`SELECT body FROM snapshots WHERE name = 'clusters'`;
const decodeText = ([row]: readonly { readonly body: Bytes }[]): string | undefined =>
  row && Buffer.from(row.body).toString();
