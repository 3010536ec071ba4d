/** The information that replicas exchange: cluster configuration and node activity. */
import { createHash } from 'node:crypto';
import { type Part } from '@secagg/host/parts';
import { ConfigError } from '@secagg/host/settings/read-settings';
import { type TriggeredCluster } from '../cluster-config';
import { type RuntimeState } from '../state/runtime-state';
import { type MemberLiveness } from '../fleet/member-liveness';
import { type RouterActivity } from '../fleet/router-activity';
import { type WaitingRouters } from '../fleet/waiting-routers';
import { type LiveClusters, type OtherReplicas } from '../planning/clusters';
import { TASKS } from '../tasks';
import { type ReplicaStore } from './replica-store';

/** How many superseded configurations are remembered. A replica that starts with an even older one keeps it. */
const MAX_REPLACED = 100;
const CLUSTERS_INTERVAL_MS = 1000;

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
export class ClusterShare implements Part, OtherReplicas {
  /** The hashes of configurations that this replica has replaced but not yet announced. */
  private unannounced: string[] = [];
  /** Whether the active configuration came from another replica and differs from the local file. */
  private isFromOthers = false;
  private readonly timer: Part;

  /**
   * @param applyClusters Applies a configuration. Throws if the fleet policy rejects it.
   * @param fileChangedMs The modification time of the local configuration file.
   */
  constructor(
    private readonly runtime: Pick<RuntimeState, 'tasks' | 'now'>,
    private readonly store: Pick<ReplicaStore, 'sharedClusters' | 'shareClusters'>,
    private readonly live: Pick<LiveClusters, 'all'>,
    private readonly applyClusters: (clusters: Clusters) => void,
    private readonly fileChangedMs = 0,
  ) {
    this.timer = runtime.tasks.every(TASKS.sharedClusters, CLUSTERS_INTERVAL_MS, () => this.synchronise());
  }

  /**
   * Synchronises the configuration before this replica starts any round. If the local file holds a superseded
   * configuration but was modified later, it is treated as a deliberate rollback and applied to all replicas.
   */
  async start(): Promise<void> {
    const shared = await this.store.sharedClusters().then(parseShared, () => undefined);
    if (shared?.replaced.includes(hashClusters(this.live.all)) && this.fileChangedMs > shared.atMs)
      this.unannounced.push(hashClusters(shared.clusters));
    await this.synchroniseNow();
    this.timer.start?.();
  }

  stop(): unknown {
    return this.timer.stop?.();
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
    await this.synchroniseNow();
  }

  private synchroniseNow(): Promise<void> {
    return this.runtime.tasks.runUntilDone(TASKS.sharedClusters, () => this.synchronise());
  }

  private async synchronise(): Promise<void> {
    if (this.unannounced.length > 0) await this.announce();
    const shared = parseShared(await this.store.sharedClusters());
    if (!shared?.replaced.includes(hashClusters(this.live.all)) || this.unannounced.length > 0) return;
    this.applyClusters(shared.clusters);
    this.isFromOthers = true;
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
        atMs: this.runtime.now(),
      } satisfies Shared);
    });
    this.unannounced = this.unannounced.slice(announcedCount);
  }
}

const parseShared = (text: string | undefined): Shared | undefined =>
  text === undefined ? undefined : (JSON.parse(text) as Shared);

const hashClusters = (clusters: Clusters): string =>
  createHash('sha256').update(JSON.stringify(clusters)).digest('hex');

const WAITING_INTERVAL_MS = 300;
/** Older entries are ignored, because the replica that wrote them may have died. */
const WAITING_WINDOW_MS = 2000;

/** Nodes poll at least every 30 seconds and count as active for two minutes, so this interval is short enough. */
const ACTIVITY_INTERVAL_MS = 5000;
/** Shorter than the age at which other replicas delete entries that have not been refreshed. */
const ACTIVITY_WINDOW_MS = 15_000;

/** Shares node activity between replicas. Each node polls only one replica, but every replica reports totals. */
export function shareActivity(
  { tasks, now }: Pick<RuntimeState, 'tasks' | 'now'>,
  store: Pick<ReplicaStore, 'shareWaiting'>,
  members: MemberLiveness,
  routers: RouterActivity,
): Part {
  const share = async (): Promise<void> => {
    try {
      // These names cannot collide with cluster names, which are hashes.
      members.merge(await store.shareWaiting('members', members.serialize(), ACTIVITY_WINDOW_MS));
      routers.merge(await store.shareWaiting('routers', routers.serialize(now()), ACTIVITY_WINDOW_MS));
    } catch (error) {
      members.restartWindow(now());
      throw error;
    }
  };
  return tasks.every(TASKS.sharedActivity, ACTIVITY_INTERVAL_MS, share);
}

export function shareWaiting(
  { tasks }: Pick<RuntimeState, 'tasks'>,
  store: ReplicaStore,
  waiting: WaitingRouters,
  clusters: Clusters,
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
      for (const cluster of triggered) waiting.setElsewhere(cluster, []);
      throw error;
    }
  };
  return tasks.every(TASKS.sharedPolls, WAITING_INTERVAL_MS, share);
}
