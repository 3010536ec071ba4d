/**
 * The coordinator's journal and store, on either SQLite or PostgreSQL. Opening a backend initialises an empty journal,
 * recovers a journal that was restored from a backup, and then replays it.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type Part } from '@secagg/host/parts';
import { ConfigError } from '@secagg/host/settings/read-settings';
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { type Changes } from '@secagg/http/changes';
import { coordinatorRole } from '@secagg/protocol/internal/core/coordinator/role';
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type FleetDocuments, type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type Bytes, SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { type TriggeredCluster } from './cluster-config';
import { type Config, formatSetting } from './config';
import { type MemberLiveness } from './fleet/member-liveness';
import { type RouterActivity } from './fleet/router-activity';
import { type WaitingRouters } from './fleet/waiting-routers';
import { type RoundFinisher } from './rounds/round-finisher';
import { type UnstoredRounds } from './rounds/unstored-rounds';
import { type RuntimeState } from './state/runtime-state';
import { encodeEntry } from './store/journal-entries';
import { CoordinatorJournal } from './journal/journal';
import { type JournalOptions } from './journal/journal-follower';
import { recoverFromBackup, repairJournal } from './journal/journal-recovery';
import { BrokenHistory, type ReplayedJournal, replayJournal } from './journal/journal-replay';
import { type LiveClusters, type OtherReplicas } from './planning/clusters';
import { type ContributionStore } from './state/contributions';
import { type RoundStore } from './store/round-store';
import { type StoreFailures } from './store/store-failures';

export interface StorageBackend {
  readonly journal: CoordinatorJournal;
  readonly contributionStore: ContributionStore;
  readonly store: RoundStore;
  readonly failures: StoreFailures;
  /** Returns the problems with the database's setup that do not prevent rounds. */
  readonly listConditions?: () => Condition[];
  /** Creates the background tasks for a replica. Present only if other coordinators may share the same rounds. */
  readonly replica?: (needs: ReplicaOptions) => ReplicaParts;
  /** The clock used for all decisions, in milliseconds since the Unix epoch. */
  readonly now: () => number;
  /** Flushes pending writes and closes the database. */
  close(): Promise<void>;
}

export interface StorageOptions {
  readonly config: Config;
  /** The Ed25519 public key that must have signed all fleet documents. */
  readonly authorityKey: Bytes;
  /** The documents read from files. Required on the first start; later used only if newer than those in the journal. */
  readonly documents: FleetDocuments | undefined;
  /**
   * Throws if this configuration cannot work under the given documents. Called before they are written to the journal.
   */
  readonly validateFleet: (view: FleetView) => Promise<void>;
  readonly changes: Changes;
  readonly logger: Logger;
  readonly tasks: BackgroundTasks;
  readonly onFailure: (error: unknown) => void;
  readonly now: () => number;
}

interface ReplicaOptions {
  readonly clusters: LiveClusters;
  readonly finisher: RoundFinisher;
  readonly memberLiveness: MemberLiveness;
  readonly routerActivity: RouterActivity;
  readonly unstored: UnstoredRounds;
  readonly waiting: WaitingRouters;
  readonly runtime: RuntimeState;
  /** Applies cluster plans that another replica loaded. Throws if the fleet policy rejects a plan. */
  readonly applyClusters: (clusters: readonly TriggeredCluster[]) => void;
  /** The modification time of the configuration file, in milliseconds since the Unix epoch. */
  readonly changedMs: number | undefined;
}

/** The additional background tasks that a coordinator runs when it is one of several replicas. */
export interface ReplicaParts {
  readonly clusters: Part & OtherReplicas;
  /** Aggregates, opens and finishes rounds, regardless of which replica closed them. */
  readonly tasks: Part;
  /** Tasks that share with the other replicas which nodes have polled recently, and that check the connections. */
  readonly activityTasks: readonly Part[];
}

/** Opens and replays the journal. Throws if there are no fleet documents, or if the authority did not sign them. */
export async function openJournal(
  options: Omit<JournalOptions, 'role'>,
  { config, authorityKey, documents, validateFleet, logger }: StorageOptions,
): Promise<CoordinatorJournal> {
  const { log } = options;
  const role = coordinatorRole(authorityKey);
  await log.runTransaction(0, async (transaction) => {
    if ((await transaction.newer(0)).entries.length > 0) return;
    if (!documents)
      throw new ConfigError(
        `${formatSetting('policyFile')}, ${formatSetting('rosterFile')}: both are required on the first start, ` +
          'and must be signed by the fleet authority',
      );
    await validateFleet(verifyFleet(authorityKey, documents));
    await transaction.append([encodeEntry({ type: 'fleet-updated', documents }, 1)]);
  });
  let replayed: ReplayedJournal;
  try {
    if (config.repairJournal) logRepair(logger, await repairJournal(log, role));
    logRecovery(logger, 'restored from a backup', await recoverFromBackup(log, role));
    replayed = await log.everything((entries, snapshot) => replayJournal(role, entries, snapshot));
  } catch (error) {
    throw explainRecoveryError(error, log.newer !== undefined);
  }
  const onRolledBack = (events: readonly CoordinatorEvent[]): void => logRollback(logger, events);
  const journal = new CoordinatorJournal({ ...options, role, onRolledBack }, replayed);
  if (documents && isNewer(journal.state, documents)) {
    await validateFleet(verifyFleet(authorityKey, documents));
    await journal.record((state) => (isNewer(state, documents) ? updateFleet(state.view, documents) : []));
  }
  return journal;
}

/**
 * Returns whether the documents from files are newer than those in the journal. Returns false if `PUT /v1/fleet` has
 * superseded them, including when they were signed by a previous authority key. The files were already verified against
 * the authority key in this coordinator's configuration.
 */
function isNewer(state: CoordinatorState, documents: FleetDocuments): boolean {
  try {
    return updateFleet(state.view, documents).length > 0;
  } catch (error) {
    if (error instanceof SecaggError && ['policy', 'bad_signature'].includes(error.code)) return false;
    throw error;
  }
}

/**
 * Prevents automatic restarts if only an operator can recover the journal. An old backup only gets older, and a clock
 * that is behind would eventually pass the backup's time and then skip too few numbers.
 */
function explainRecoveryError(error: unknown, isShared: boolean): unknown {
  if (error instanceof BrokenHistory && isShared)
    return new ConfigError(
      `${error.message}; a failover of the database under release 0.11.0 or earlier can cause this; ` +
        `stop every replica, back up the database, and start once with ${formatSetting('repairJournal')} set to true`,
    );
  return error instanceof SecaggError && error.details.restored ? new ConfigError(error.message) : error;
}

function logRollback(logger: Logger, events: readonly CoordinatorEvent[]): void {
  const hasRecovered = events.some(({ type }) => type === 'restored');
  logger.error(
    'database rollback detected: the database has lost its last commits, as in a failover to a lagging standby; ' +
      (hasRecovered ? 'this replica has recovered it' : 'another replica has recovered it'),
  );
  logRecovery(logger, 'recovered from a rollback', events);
}

function logRepair(logger: Logger, events: readonly CoordinatorEvent[]): void {
  if (events.length === 0) logger.warn(`the journal needs no repair; remove ${formatSetting('repairJournal')}`);
  for (const event of events) {
    if (event.type === 'round-released')
      logger.warn(ofRoundKey(event.key), 'removed a damaged round from the journal; any stored result remains');
    if (event.type === 'epochs-released')
      logger.warn({ epochs: event.epochs }, 'removed damaged epochs from the journal');
  }
  logRecovery(logger, 'repaired the journal', events);
}

function logRecovery(logger: Logger, summary: string, events: readonly CoordinatorEvent[]): void {
  for (const event of events) {
    if (event.type === 'restored')
      logger.warn(
        { next_rounds: Object.fromEntries(event.rounds), next_round_elsewhere: event.otherRounds, epoch: event.epochs },
        `${summary}: round and epoch numbering continues above these numbers, because they may already have been used`,
      );
    if (event.type === 'abort-proposed')
      logger.warn(
        { ...ofRoundKey(event.key), reason: event.reason },
        'dropping a round that was open in the recovered database; asking the committee to abort it',
      );
  }
}
