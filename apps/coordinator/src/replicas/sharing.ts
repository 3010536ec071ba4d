/** The information that replicas exchange: cluster configuration, node activity and suspicion scores. */
import { createHash } from 'node:crypto';
import { ConfigError, every, type Part, PeriodicTask } from '@secagg/host';
import { type TriggeredCluster } from '../cluster-config';
import { type RuntimeState } from '../runtime-state';
import { type MemberLiveness } from '../fleet/member-liveness';
import { type RouterActivity } from '../fleet/router-activity';
import { type WaitingRouters } from '../fleet/waiting-routers';
import { type LiveClusters, type OtherReplicas } from '../rounds/clusters';
import { type ReplicaStore } from './replica-store';
import { type RoundFinisher } from '../rounds/round-finisher';

/** How many superseded configurations are remembered. A replica that starts with an even older one keeps it. */
const MAX_REPLACED = 100;

type Clusters = readonly TriggeredCluster[];

interface Shared {
  readonly clusters: Clusters;
  /** The hashes of the configurations that this one supersedes. */
  readonly replaced: readonly string[];
  /** The time of the change, in milliseconds since the Unix epoch. */
  readonly atMs: number;
}

/**
 * Propagates a reloaded cluster configuration to every replica that had the same previous configuration, so that rounds
 * are identical regardless of which replica announces them. A replica with a different configuration keeps its own.
 * After a replica adopts a propagated configuration, it rejects reloads of its own outdated file until the file
 * matches.
 */
export class ClusterShare extends PeriodicTask implements OtherReplicas {
  /** The hashes of configurations that this replica has replaced but not yet announced. */
  private unannounced: string[] = [];
  /** Whether the active configuration came from another replica and differs from the local file. */
  private isFromOthers = false;

  /**
   * @param applyClusters Applies a configuration. Throws if the fleet policy rejects it.
   * @param fileChangedMs The modification time of the local configuration file.
   */
  constructor(
    private readonly store: Pick<ReplicaStore, 'sharedClusters' | 'shareClusters'>,
    private readonly live: Pick<LiveClusters, 'all'>,
    private readonly applyClusters: (clusters: Clusters) => void,
    private readonly now: () => number,
    private readonly onError: (error: unknown) => void,
    private readonly fileChangedMs = 0,
  ) {
    super(1000);
  }

  /**
   * Synchronises the configuration before this replica starts any round. If the local file holds a superseded
   * configuration but was modified later, it is treated as a deliberate rollback and applied to all replicas.
   */
  override async start(onFailure?: (error: unknown) => void): Promise<void> {
    const shared = await this.store.sharedClusters().then(parseShared, () => undefined);
    if (shared?.replaced.includes(hashClusters(this.live.all)) && this.fileChangedMs > shared.atMs)
      this.unannounced.push(hashClusters(shared.clusters));
    await this.check();
    super.start(onFailure);
  }

  /** Throws a ConfigError if the local file is older than the configuration received from another replica. */
  admit(next: Clusters): void {
    if (this.isFromOthers && hashClusters(next) !== hashClusters(this.live.all))
      throw new ConfigError(
        'clusters: this replica is using a newer configuration from another replica; ' +
          'make the change there, or copy its file here first',
      );
  }

  /** Announces a reload to the other replicas. If the database is unavailable, a later poll retries. */
  async reloaded(before: Clusters): Promise<void> {
    this.isFromOthers = false;
    if (hashClusters(before) !== hashClusters(this.live.all)) this.unannounced.push(hashClusters(before));
    await this.check();
  }

  async check(): Promise<void> {
    try {
      if (this.unannounced.length > 0) await this.announce();
      const shared = parseShared(await this.store.sharedClusters());
      if (!shared?.replaced.includes(hashClusters(this.live.all)) || this.unannounced.length > 0) return;
      this.applyClusters(shared.clusters);
      this.isFromOthers = true;
    } catch (error) {
      this.onError(error);
    }
  }

  private async announce(): Promise<void> {
    const announcedCount = this.unannounced.length;
    await this.store.shareClusters((before) => {
      const clusters = [...this.live.all];
      const replaced = new Set([...(parseShared(before)?.replaced ?? []), ...this.unannounced]);
      replaced.delete(hashClusters(clusters));
      return JSON.stringify({
        clusters,
        replaced: [...replaced].slice(-MAX_REPLACED),
        atMs: this.now(),
      } satisfies Shared);
    });
    this.unannounced = this.unannounced.slice(announcedCount);
  }
}

const parseShared = (text: string | undefined): Shared | undefined =>
  text === undefined ? undefined : (JSON.parse(text) as Shared);

const hashClusters = (clusters: Clusters): string =>
  createHash('sha256').update(JSON.stringify(clusters)).digest('hex');

/** Older entries are ignored, because the replica that wrote them may have died. */
const WAITING_WINDOW_MS = 2000;

/** Nodes poll at least every 30 seconds and count as active for two minutes, so this interval is short enough. */
const ACTIVITY_INTERVAL_MS = 5000;
/** Shorter than the age at which other replicas delete entries that have not been refreshed. */
const ACTIVITY_WINDOW_MS = 15_000;

/** Shares node activity between replicas. Each node polls only one replica, but every replica reports totals. */
export function shareActivity(
  store: Pick<ReplicaStore, 'shareWaiting' | 'hasOlderReplica'>,
  members: MemberLiveness,
  routers: RouterActivity,
  now: () => number,
  onError: (error: unknown) => void,
): Part {
  const share = async (): Promise<void> => {
    try {
      // These names cannot collide with cluster names, which are hashes.
      members.merge(await store.shareWaiting('members', members.serialize(), ACTIVITY_WINDOW_MS));
      routers.merge(await store.shareWaiting('routers', routers.serialize(now()), ACTIVITY_WINDOW_MS));
      if (await store.hasOlderReplica(ACTIVITY_WINDOW_MS)) members.restartWindow(now());
    } catch (error) {
      members.restartWindow(now());
      onError(error);
    }
  };
  return every(ACTIVITY_INTERVAL_MS, share, true);
}

export function shareWaiting(
  store: ReplicaStore,
  waiting: WaitingRouters,
  clusters: Clusters,
  onError: (error: unknown) => void,
): Part {
  const before = new Map<string, readonly string[]>();
  /** Includes the routers from the previous interval, because a node may be between two long polls. */
  const waitingLately = (cluster: string): string[] => {
    const here = waiting.waitingHere(cluster);
    const recentIds = [...new Set([...(before.get(cluster) ?? []), ...here])];
    before.set(cluster, here);
    return recentIds;
  };
  const share = async (): Promise<void> => {
    const triggered = clusters.flatMap(({ plan, trigger }) => (trigger.kind === 'manual' ? [] : [plan.cluster]));
    try {
      for (const cluster of triggered)
        waiting.setElsewhere(cluster, await store.shareWaiting(cluster, waitingLately(cluster), WAITING_WINDOW_MS));
    } catch (error) {
      onError(error);
      for (const cluster of triggered) waiting.setElsewhere(cluster, []);
    }
  };
  return every(300, share);
}

/** The interval for a full refresh, which catches updates missed during a database outage or a state rebuild. */
const SCORES_EVERY_MS = 15_000;

/**
 * Reloads the stored scores after each published round, which is scored by whichever replica finishes it. Until a
 * replica has reloaded them, a newly quarantined router can still contribute there. A single coordinator has the same
 * window while it writes the round's record.
 */
export function followScores(
  { journal }: Pick<RuntimeState, 'journal'>,
  finisher: Pick<RoundFinisher, 'waitUntilWritten'>,
  refresh: (cluster: string) => Promise<void>,
  onError: (error: unknown) => void,
): Part {
  const refreshAll = async (): Promise<void> => {
    for (const { cluster } of journal.state.view.policy.clusters) await refresh(cluster);
  };
  const again = every(SCORES_EVERY_MS, () => refreshAll().catch(onError));
  return {
    ...again,
    start: (onFailure) => {
      journal.onEvent((event) => {
        if (event.type !== 'round-published') return;
        const cluster = journal.state.rounds.get(event.key)?.verified.config.cluster;
        if (cluster !== undefined)
          finisher
            .waitUntilWritten(event.key)
            .then(() => refresh(cluster))
            .catch(onError);
      });
      again.start?.(onFailure);
    },
  };
}
