/** The clusters that this coordinator runs rounds for. Their configuration can be reloaded at run time. */
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { SecaggError } from '@secagg/schema';
import { type RoundOverrides } from '@secagg/schema/internal/messages/operator';
import { type Logger } from 'pino';
import { type ClusterPlan, type TriggeredCluster } from '../cluster-config';
import { type Config } from '../config';
import { type CoordinatorJournal } from '../journal/journal';
import { checkPlans } from './plan-problems';
import { withActiveFields } from './active-fields';

export class LiveClusters {
  /** Updated in place, so that code holding a reference always sees the current clusters. */
  readonly all: TriggeredCluster[];

  constructor(clusters: readonly TriggeredCluster[]) {
    this.all = [...clusters];
  }

  get = (cluster: string): TriggeredCluster | undefined => this.all.find(({ plan }) => plan.cluster === cluster);

  /** Returns a cluster's configured name, or its hash if it has none. */
  getName = (cluster: string): string => this.get(cluster)?.plan.name ?? cluster;

  /** Replaces the cluster hashes in a record's keys with display names. */
  named = (numbers: Readonly<Record<string, number>>): Record<string, number> =>
    Object.fromEntries(Object.entries(numbers).map(([cluster, number]) => [this.getName(cluster), number]));

  /** Replaces the configuration. Rounds in progress continue as announced. */
  replace(clusters: readonly TriggeredCluster[]): void {
    this.all.splice(0, Infinity, ...clusters);
  }
}

/** The other coordinators on the same database, which should share this one's cluster configuration. */
export interface OtherReplicas {
  /** Throws a ConfigError if the configuration is older than one received from another replica. */
  admit(next: readonly TriggeredCluster[]): void;
  /** Notifies the other replicas that the local configuration has changed. */
  reloaded(before: readonly TriggeredCluster[]): Promise<void>;
}

/** Changes the clusters. Each method throws a ConfigError and changes nothing if they violate the fleet policy. */
export class ClusterReloader {
  /** @param config The configuration at startup. Only its clusters can be reloaded. */
  constructor(
    private readonly config: Config,
    private readonly journal: Pick<CoordinatorJournal, 'state'>,
    private readonly clusters: LiveClusters,
    private readonly log: Logger,
    private readonly onChanged: () => void,
  ) {}

  /** Applies the clusters of a local configuration, and passes them on to the other replicas. */
  async reload(next: Config, replicas: OtherReplicas | undefined): Promise<void> {
    const before = [...this.clusters.all];
    replicas?.admit(next.clusters);
    this.apply(next.clusters, 'the configuration');
    await replicas?.reloaded(before);
    const fields = (Object.keys(this.config) as (keyof Config)[]).filter(
      (field) => field !== 'clusters' && JSON.stringify(this.config[field]) !== JSON.stringify(next[field]),
    );
    if (fields.length > 0)
      this.log.warn({ fields }, 'these settings have also changed, but take effect only after a restart');
  }

  apply(next: readonly TriggeredCluster[], from: string): void {
    checkPlans(this.journal.state.view, next);
    this.clusters.replace(next);
    this.onChanged();
    const plans = next.map(({ plan }) => withActiveFields(this.journal.state.view, plan));
    const keys = this.clusters.named(Object.fromEntries(plans.map((plan) => [plan.cluster, plan.keys.length])));
    this.log.info({ keys }, `loaded clusters from ${from}; they apply from the next round`);
  }
}

/** Returns a cluster's plan and trigger. Throws `not_found` if the cluster is not configured. */
export function plannedCluster(clusters: LiveClusters, cluster: string): TriggeredCluster {
  const found = clusters.get(cluster);
  if (!found) throw new SecaggError('not_found', `no rounds are configured for cluster ${cluster}`);
  return found;
}

/** @throws SecaggError `policy` if the operator requests several groups */
export function withOverrides(plan: ClusterPlan, overrides: RoundOverrides): ClusterPlan {
  const { send_delay_ms, duration_ms, groups = 1, min_participants_per_group, max_participants, rho_units } = overrides;
  if (groups > 1) throw new SecaggError('policy', `a round has one group, got ${groups}; omit overrides.groups`);
  return {
    ...plan,
    sendDelayMs: send_delay_ms ?? plan.sendDelayMs,
    durationMs: duration_ms ?? plan.durationMs,
    minParticipantsPerGroup: min_participants_per_group ?? plan.minParticipantsPerGroup,
    ...(min_participants_per_group !== undefined && { adaptiveMinimum: false }),
    maxParticipants: max_participants ?? plan.maxParticipants,
    ...(max_participants !== undefined && { followsRoster: false }),
    ...(rho_units !== undefined && {
      privacy: { ...plan.privacy, rho: unitsToRho(rho_units), givenAs: 'rho', isRequested: true },
    }),
  };
}
