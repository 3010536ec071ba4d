/** Opens the service's key files, journal and store, and loads the initial state. */
import { join } from 'node:path';
import { findMachineRoot } from '@secagg/host/database-record';
import { exitCodes, isDiskFault, readStoredState, toHostFault } from '@secagg/host/faults';
import { endStoreKeyChange, wipeStoreKey } from '@secagg/host/identity-file';
import { createDataDirectory } from '@secagg/host/key-file';
import { failureFields } from '@secagg/host/logs';
import { checkStoredAuthority } from '@secagg/host/public-files';
import { type ServiceContext } from '@secagg/host/start-service';
import { Changes } from '@secagg/http/changes';
import { whenUnlocked } from '@secagg/journal/sqlite';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { takeFreshness, type VerifiedFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { type FreshnessProof, SecaggError } from '@secagg/schema';
import { freshnessMessage } from '@secagg/schema/internal/messages/freshness';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type StorageBackend, type StorageOptions, openJournal } from '../storage-backend';
import { type Config, formatSetting } from '../config';
import { type RuntimeState, wakeOnEvents } from '../state/runtime-state';
import { DailyBackups } from '../monitoring/daily-backups';
import { checkDocuments, readStartFiles } from './key-files';
import { JournalContributionStore } from '../state/contributions';
import { RoundStore } from '../store/round-store';
import { openSqlite, sqliteLog } from '../store/sqlite';
import { isUnavailable, StoreFailures } from '../store/store-failures';

export type LoadedState = Awaited<ReturnType<typeof loadState>>;

/** Throws if the files, configuration or database are unusable. The service then closes the database. */
export async function loadState(service: ServiceContext<Config>) {
  const { config, logger, tasks, onFailure, now, environment, start } = service;
  const files = await readStartFiles(config, environment, (problem) => logger.warn(problem));
  const { storeKey, authorityKey, documents, freshness } = files;
  const { sealed, ...keys } = files.identity;
  // Also erase the key if the start fails before the key is normally erased below.
  await start({ stop: () => wipeStoreKey(storeKey) });
  if (!sealed)
    logger.warn('the identity key is stored unencrypted; run `secagg identity seal` to seal it under a store key');
  const changes = new Changes();
  const validateFleet = (view: FleetView) => checkDocuments(config, view, keys);
  const backend = await checkStoredAuthority(formatSetting('authorityKeyFile'), 'the database', () =>
    openStorageBackend({ config, authorityKey, documents, validateFleet, changes, logger, tasks, onFailure, now }),
  );
  await start({ stop: () => backend.close() });
  const { journal, contributionStore, store } = backend;
  // Detect a read-only database now, rather than at the first event.
  await store.check();
  const databaseIdentity = await store.identity.ensure(backend.now());
  endStoreKeyChange(storeKey, config, (text) => logger.warn(text));
  wipeStoreKey(storeKey);
  await validateFleet(journal.state.view);
  if (freshness)
    await journal
      .record((state) => takeFreshness(state, freshness, backend.now()))
      .catch((error: unknown) => {
        if (!(error instanceof SecaggError)) throw error;
        // The file is written once, so the maintainer's later statements normally supersede it.
        if (isSuperseded(freshness, journal.state.freshness)) return;
        logger.warn(failureFields(error), 'ignoring the statement in freshnessFile');
      });
  wakeOnEvents(changes, journal);
  const context = { identity: { id: config.id, ...keys }, timings: config.timings };
  const runtime: RuntimeState = { journal, contributionStore, context, store, tasks, changes, now: backend.now };
  const dataDir = config.databaseUrl === undefined ? config.dataDir : undefined;
  const backups = new DailyBackups(findMachineRoot(environment), databaseIdentity, runtime, dataDir);
  return { backend, runtime, backups };
}

/** Does not verify the proof, because a key that has since been replaced may have signed it. */
function isSuperseded(proof: FreshnessProof, stored: VerifiedFreshness | undefined): boolean {
  const statement = unlessRefused(() => freshnessMessage.decode(proof.statement.body));
  if (!statement || !stored) return false;
  return statement.fleet === stored.statement.fleet && statement.issued_at_ms < stored.statement.issued_at_ms;
}

/** Opens the configured backend. The replica code is loaded only if the database is PostgreSQL. */
export async function openStorageBackend(needs: StorageOptions): Promise<StorageBackend> {
  const { databaseUrl } = needs.config;
  return databaseUrl === undefined
    ? openEmbedded(needs)
    : (await import('../replicas')).openReplica(needs, databaseUrl);
}

async function openEmbedded(needs: StorageOptions): Promise<StorageBackend> {
  const { config, onFailure, now } = needs;
  // Validation guarantees that dataDir is set if databaseUrl is not.
  const directory = config.dataDir as string;
  createDataDirectory(formatSetting('dataDir'), directory);
  const path = join(directory, 'coordinator.db');
  const opened = await openSqlite(path, config.groupAccess);
  const { db, close } = opened;
  const failures = new StoreFailures();
  try {
    // A locked database recovers on its own. Any other write failure needs an operator, so the service stops.
    const onStoreError = (error: unknown): void => {
      if (isUnavailable(error)) failures.report('outage');
      else onFailure(error);
    };
    const ask = <T>(query: () => Promise<T>): Promise<T> =>
      whenUnlocked(query).catch((error: unknown) => {
        // The start does not check a database of this size, so any query can be the first to find the damage.
        if (toHostFault(error).exitCode === exitCodes.corrupt) onFailure(error);
        // Any other error reaches the caller unchanged, which counts it as internal.
        if (isUnavailable(error) || isDiskFault(error)) failures.report('outage');
        throw error;
      });
    // A large transcript can fail on a disk that still has space for the journal's small writes.
    const onFinishError = (error: unknown): void => {
      if (toHostFault(error).exitCode === exitCodes.ioError) onFailure(error);
    };
    const journal = await readStoredState(path, () =>
      openJournal({ log: sqliteLog(opened, now), onStoreError }, needs),
    );
    return {
      journal,
      contributionStore: new JournalContributionStore(journal),
      store: new RoundStore(db, { ask, onFinishError, byteOrder: 'BINARY' }),
      failures,
      now,
      async close() {
        await journal.close();
        await close();
      },
    };
  } catch (error) {
    await close();
    throw error;
  }
}
