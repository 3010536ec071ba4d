/**
 * Makes a node wait for its owner if `secagg fleet upgrade` has converted a cluster that shared less: one with sampled
 * rounds, or with the privacy unit `router`. The owner consents by setting `privacyUnit` to `request`.
 */
import { type Condition } from '@secagg/conditions';
import { hadSampledRounds } from '@secagg/host';
import { ensure, type FleetView, type VerifiedRound } from '@secagg/protocol/internal';
import { consentNeeded, type EarlierMode } from '../conditions/policy-conditions';
import { type Config } from '../config';
import { type SampledClusterTable } from '../store/router/sampled-clusters';

type Settings = Pick<Config, 'cluster' | 'privacyUnit' | 'chosenPrivacyUnit'>;

/** Returns true if the cluster's latest policy without signed pairs allowed sampled rounds. */
function wasLastSampled(latest: FleetView | undefined, hash: string): boolean {
  for (let view = latest; view; view = view.previous) {
    const cluster = view.policy.clusters.find((entry) => entry.cluster === hash);
    if (cluster && !cluster.layout?.pairs) return hadSampledRounds(view.policy, cluster);
  }
  return false;
}

export class ConversionConsent {
  private wasSampled: boolean;

  constructor(
    private readonly settings: Settings,
    private readonly table: Pick<SampledClusterTable, 'has' | 'add'>,
  ) {
    this.wasSampled = table.has(settings.cluster);
  }

  /** Call this with the stored documents, and with every later version. It writes only for a sampled cluster. */
  observe(view: FleetView | undefined): void {
    const { cluster } = this.settings;
    if (!this.wasSampled && !wasLastSampled(view, cluster)) return;
    this.wasSampled = true;
    if (!this.table.has(cluster)) this.table.add(cluster);
  }

  /** Throws `policy` if the owner of a formerly sampled node has not consented. `checkRound` covers the unit `router`. */
  check({ view, config, at }: VerifiedRound): void {
    const problem = `round ${config.round} counts all requests, but this node's owner has accepted only sampled rounds`;
    ensure('limits.privacy_unit', this.findEarlierMode(view) === undefined, 'policy', problem, at);
  }

  listConditions(view: FleetView | undefined): Condition[] {
    const mode = view && this.findEarlierMode(view);
    return mode ? [consentNeeded({ mode })] : [];
  }

  /** Returns undefined unless the cluster has signed pairs to which the owner has not consented. */
  private findEarlierMode(view: FleetView): EarlierMode | undefined {
    const { cluster, privacyUnit, chosenPrivacyUnit } = this.settings;
    const hasPairs = view.policy.clusters.some((entry) => entry.cluster === cluster && entry.layout?.pairs);
    if (!hasPairs || chosenPrivacyUnit === 'request') return undefined;
    if (privacyUnit === 'router') return 'router';
    return this.wasSampled || wasLastSampled(view, cluster) ? 'sampled' : undefined;
  }
}
