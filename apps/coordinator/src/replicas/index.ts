/**
 * Runs the coordinator as a replica on a PostgreSQL database that others may share: migrates the schema, rebuilds the
 * state from the journal, and shares the work. This file is the service's only way into the directory.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { listIgnoredVariables } from '@secagg/postgres';
import { sql } from 'kysely';
import type pg from 'pg';
import { type StorageBackend, type StorageOptions, openJournal } from '../storage-backend';
import { migrate, migrations, postgresTypes } from '../store/migrations';
import { StoreFailures } from '../store/store-failures';
import { TASKS } from '../tasks';
import { kyselyOn, NO_LIMITS, openPool, parseUrl } from './connect';
import { DatabaseErrorLog, withoutRowValues } from './database-errors';
import { checkEncoding } from './encoding';
import { followJournal } from './follow-journal';
import { OpenRounds } from './open-rounds';
import { PostgresLog } from './postgres-log';
import { ReplicaStore } from './replica-store';
import { SessionCheck } from './session-check';
import { SharedContributionStore } from './shared-contributions';
import { ClusterShare, shareActivity, shareWaiting } from './sharing';
import { isTransient, toConnectionFault, toDatabaseFault } from './startup-errors';
import { TaskRunner } from './tasks';

export { checkDatabaseUrl } from '@secagg/postgres';

/** Connections for journal transactions and reads. */
const JOURNAL_CONNECTIONS = 2;
const STORE_CONNECTIONS = 6;
/** Connections for contributions: batches from two concurrent rounds, plus queries about them. */
const CONTRIBUTION_CONNECTIONS = 3;
/** How long startup waits for a database that is unreachable or read-only. */
const START_TIMEOUT_MS = 30_000;
const SESSION_CHECK_MS = 2000;
const MIGRATION_LOCK = 0x5ecac67;
/** Replicas that start together wait briefly for each other, which needs no warning. */
const LOCK_WARNING_MS = 3000;
const LOCK_WARNING =
  "waiting for PostgreSQL's migration lock. Unless another replica is migrating, the likely cause is transaction " +
  'pooling, which leaves the lock on a pooled connection; switch the pooler to session mode and restart it';

/** Throws a HostFault if the database rejects the connection or is unreachable or read-only for 30 seconds. */
export async function openReplica(
  needs: StorageOptions,
  url: string,
): Promise<StorageBackend & { contributionStore: SharedContributionStore }> {
  const { changes, logger, now } = needs;
  // The driver reads the process's variables, even if the coordinator is embedded.
  for (const warning of listIgnoredVariables(parseUrl(url), process.env)) logger.warn(warning);
  const journalPool = openPool(url, JOURNAL_CONNECTIONS);
  const storePool = openPool(url, STORE_CONNECTIONS);
  const contributionPool = openPool(url, CONTRIBUTION_CONNECTIONS);
  const pools = [journalPool, storePool, contributionPool];
  const end = () => Promise.all(pools.map((pool) => pool.end()));
  const failures = new StoreFailures();
  const failureLog = new DatabaseErrorLog(logger, failures);
  let offsetMs = 0;
  const onClock = (databaseMs: number): void => {
    offsetMs = databaseMs - now();
    failureLog.endOutage();
  };
  try {
    await retryUntilWritable(() => migrateWithLock(url, logger));
    const log = new PostgresLog(journalPool);
    const onRestored = () => changes.notify();
    const journal = await openJournal({ log, onStoreError: failureLog.report, onClock, onRestored }, needs);
    const contributionStore = new SharedContributionStore(journal, new OpenRounds(contributionPool), failureLog.report);
    const unfollow = followJournal(journal, contributionStore, url, needs.tasks);
    const store = new ReplicaStore(kyselyOn(storePool), randomUUID(), failureLog.report);
    const sessionCheck = new SessionCheck(pools, logger);
    return {
      journal,
      contributionStore,
      store,
      failures,
      listConditions: () => sessionCheck.listConditions(),
      replica: ({ runtime, finisher, clusters, waiting, routerActivity, memberLiveness, ...rest }) => ({
        clusters: new ClusterShare(runtime, store, clusters, rest.applyClusters, rest.changedMs),
        tasks: new TaskRunner(runtime, store, finisher, rest.unstored, needs.config.leaseMs),
        activityTasks: [
          shareWaiting(runtime, store, waiting, clusters.all),
          shareActivity(runtime, store, memberLiveness, routerActivity),
          needs.tasks.every(TASKS.sessionCheck, SESSION_CHECK_MS, () => sessionCheck.run()),
        ],
      }),
      now: () => now() + offsetMs,
      async close() {
        await unfollow();
        await contributionStore.idle();
        await journal.close();
        failureLog.close();
        await end();
      },
    };
  } catch (error) {
    await end();
    throw toDatabaseFault(error, url) ?? withoutRowValues(error);
  }
}

/** Migrates under an advisory lock. Other replicas wait for the lock and then find nothing to do. */
async function migrateWithLock(url: string, logger: StorageOptions['logger']): Promise<void> {
  // Disable timeouts, because both the migration and the wait for the lock can take a long time.
  const pool = openPool(url, 1, NO_LIMITS);
  const all = kyselyOn(pool);
  try {
    await checkConnection(pool, url);
    await all.connection().execute(async (db) => {
      // The lock is freed when the session ends below.
      const timer = setTimeout(() => logger.warn(LOCK_WARNING), LOCK_WARNING_MS);
      await sql`SELECT pg_advisory_lock(${MIGRATION_LOCK})`.execute(db).finally(() => clearTimeout(timer));
      await checkEncoding(db, logger);
      await migrate(db, postgresTypes, migrations);
    });
  } finally {
    await pool.end();
  }
}

async function checkConnection(pool: pg.Pool, url: string): Promise<void> {
  try {
    const client = await pool.connect();
    client.release();
  } catch (error) {
    throw isTransient(error) ? error : toConnectionFault(error, url);
  }
}

async function retryUntilWritable(act: () => Promise<void>): Promise<void> {
  for (const until = performance.now() + START_TIMEOUT_MS; ;) {
    try {
      return await act();
    } catch (error) {
      if (!isTransient(error) || performance.now() > until) throw error;
      await pause(500);
    }
  }
}
