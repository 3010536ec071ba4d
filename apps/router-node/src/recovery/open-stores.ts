/** Opens the node's databases and recovers the state that the previous run left. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { exitCodes, HostFault, readStoredState } from '@secagg/host/faults';
import { endStoreKeyChange, type StoreKey } from '@secagg/host/identity-file';
import { createDataDirectory } from '@secagg/host/key-file';
import { closeAll } from '@secagg/host/parts';
import { checkStoredAuthority } from '@secagg/host/public-files';
import { startStoreThread, type ThreadHost } from '@secagg/host/threads/store-thread';
import { type Participation } from '@secagg/protocol/internal/core/router/state';
import { SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { type Config, named } from '../config';
import { type FleetTracker } from '../connection/fleet-tracker';
import { type StartFiles } from '../secrets/key-files';
import { KeyBackup } from './key-backup';
import { detectLostLedger, maintainLedgerMarker } from './lost-ledger';
import { type Node } from '../node';
import { RetainedRounds } from '../rounds/retained-rounds';
import { type ObservationStore } from '../worker/observation-store';
import { observationSettings, type ObservationStoreOptions } from '../worker/messages';
import { OBSERVATIONS_FILE } from '../store/observations/observation-migrations';
import { ClaimSettler } from '../store/router/claim-outcomes';
import { type CommitteeStore, eraseCommitteeStore, openCommitteeStore } from '../store/committee/committee-store';
import { type RestoreFlag, openRouterStore, type RouterStore } from '../store/router/router-store';

export interface WorkerOptions {
  /** The bundle of observations-worker.ts. By default, it is next to this module. */
  readonly workerScript?: URL | string;
  /** Starts only the core, to test that it is independent of the features. */
  readonly withoutFeatures?: boolean;
}

export type Stores = Awaited<ReturnType<typeof openStores>>;

type StoreOpeningParts = Pick<Node, 'config' | 'context' | 'fleet' | 'identity' | 'log' | 'now' | 'tasks'>;

/**
 * Opens all stores. `seats` is undefined without a store key.
 * @throws HostFault if the data directory is unusable, after closing anything that was opened
 */
export async function openStores(
  node: StoreOpeningParts,
  { authorityKey, storeKey, aliases }: StartFiles,
  worker: WorkerOptions,
  host: ThreadHost,
) {
  const { config, log } = node;
  const { onFailure } = host;
  /** Stores are closed in reverse order of opening. */
  const closers: (() => unknown)[] = [];
  const close = () => closeAll(closers);
  try {
    createDataDirectory(named('dataDir'), config.dataDir);
    // Open the committee store first, because its secrets detect a wrong store key before anything is sealed under it.
    const open = <T>(read: () => Promise<T>) => checkStoredAuthority(named('authorityKeyFile'), config.dataDir, read);
    let seats = storeKey && (await open(() => openSeats(node, authorityKey, storeKey, onFailure)));
    closers.unshift(() => seats?.close());
    const store = await open(() =>
      readStoredState(join(config.dataDir, 'router.db'), () => openRouterStore(config, authorityKey, onFailure)),
    );
    closers.unshift(() => store.close());
    // Detect an unwritable database now, rather than at the first event.
    store.check();
    // A standalone node has no certificate, and its key is sealed for another id when it joins a fleet.
    const keyBackup = config.standalone
      ? undefined
      : new KeyBackup(store.signingKeys, config, storeKey?.sealing, (text) => log.warn(text));
    if (keyBackup) node.identity.restoreFrom(keyBackup, store.journal.hasBegun ? store.journal.state.view : undefined);
    const wasStoreLost = detectLostObservations(config, store);
    const observations = await openObservations(node, { storeKey, aliases }, worker, host);
    closers.unshift(() => observations.close());
    if (wasStoreLost) await observations.recordLostStore();
    // The other stores have now rejected a wrong store key, under which this would seal the signing key.
    if (keyBackup) node.identity.backUpTo(keyBackup);
    endStoreKeyChange(storeKey, config, (text) => log.warn(text));
    const restoreFlag = store.restoreFlag ?? detectLostLedger(node, store);
    if (restoreFlag && seats && storeKey) {
      dropSeats(config, node.fleet, log, seats);
      seats = await openSeats(node, authorityKey, storeKey, onFailure);
    }
    if (restoreFlag) await recoverFromBackup(node, restoreFlag, store, observations);
    maintainLedgerMarker(config, log, store);
    const claims = new ClaimSettler(store.claimOutcomes, store.history, observations, node.tasks);
    await recoverClaims(store, observations, claims);
    const retained = new RetainedRounds(node, store.journal, await observations.listRetainedRounds());
    claims.onSettled.push((roundKey, outcome) => retained.settle(roundKey, outcome));
    return { store, observations, claims, retained, seats, close };
  } catch (error) {
    // Report the original error, not an error from closing.
    await close().catch(() => undefined);
    throw error;
  }
}

/** A node creates its observation store before its journal begins, and only a backup omits that store. */
function detectLostObservations(config: Config, { journal, restoreFlag }: RouterStore): boolean {
  if (config.standalone || restoreFlag || !journal.hasBegun) return false;
  return !statSync(join(config.dataDir, OBSERVATIONS_FILE), { throwIfNoEntry: false })?.size;
}

function openObservations(
  { config, context, log }: Pick<Node, 'config' | 'context' | 'log'>,
  { storeKey, aliases }: Pick<StartFiles, 'storeKey' | 'aliases'>,
  { workerScript = new URL('./observations-worker.js', import.meta.url), withoutFeatures }: WorkerOptions,
  host: ThreadHost,
): Promise<ObservationStore> {
  if (!storeKey) log.warn(`observations are stored unencrypted because ${named('storeKeyFile')} is not set`);
  const { id, secretKey } = context.identity;
  return startStoreThread<ObservationStore>(
    workerScript,
    {
      config: observationSettings(config),
      identity: { id, secretKey },
      storeKey: storeKey?.bytes,
      previousStoreKey: storeKey?.previous?.bytes,
      aliases,
      withoutFeatures,
      ownsProcess: host.ownsProcess,
    } satisfies ObservationStoreOptions,
    host,
    {
      accept: ({ body }) => [body],
      acceptExport: ({ body }) => [body],
      ingest: ({ pieces }) => pieces,
      parseVectorBody: ({ body }) => [body],
    },
  );
}

/** Settles the claims of ended rounds, and cancels those whose contribution never reached the journal. */
async function recoverClaims(store: RouterStore, observations: ObservationStore, claims: ClaimSettler): Promise<void> {
  await claims.settlePending();
  const participations = store.journal.hasBegun ? store.journal.state.participations : new Map<string, Participation>();
  await observations.cancelClaimsExcept([...participations].flatMap(([key, { outcome }]) => (outcome ? [] : [key])));
}

/** Opens the committee store. A node without a store key cannot protect epoch secrets, so it takes no seats. */
async function openSeats(
  node: Pick<Node, 'config' | 'fleet'>,
  authorityKey: Uint8Array,
  storeKey: StoreKey,
  onFailure: (error: unknown) => void,
): Promise<CommitteeStore> {
  const { config, fleet } = node;
  try {
    const store = await readStoredState(join(config.dataDir, 'committee.db'), () =>
      openCommitteeStore(config, authorityKey, storeKey, onFailure),
    );
    fleet.add(store.journal);
    return store;
  } catch (error) {
    if (error instanceof SecaggError && error.code === 'cannot_open')
      throw new HostFault(exitCodes.config, 'the epoch secrets of this node are sealed under another store key');
    throw error;
  }
}

/** Discards the seats after a restore from backup, because the member cannot know how it has voted since. */
function dropSeats(config: Config, fleet: FleetTracker, log: Logger, seats: CommitteeStore): void {
  seats.close();
  fleet.remove(seats.journal);
  eraseCommitteeStore(config.dataDir);
  log.warn('restored from a backup: this node has lost its seats until a later epoch');
}

async function recoverFromBackup(
  { context, log, now }: Pick<Node, 'context' | 'log' | 'now'>,
  restoreFlag: RestoreFlag,
  store: RouterStore,
  observations: ObservationStore,
) {
  // Clear the observations before removing the restore flag, so that an interrupted recovery is repeated.
  await observations.clear();
  const assumedUnits = store.compensateForRestore(restoreFlag, context.limits.budget.units, now());
  log.warn(
    {
      made: restoreFlag.madeAtMs && new Date(restoreFlag.madeAtMs).toISOString(),
      assumed_spent_rho: unitsToRho(assumedUnits),
    },
    'restored from a backup: this node skips the rounds announced so far, treats the budget it may have used as ' +
      'spent, and has deleted its observations',
  );
}
