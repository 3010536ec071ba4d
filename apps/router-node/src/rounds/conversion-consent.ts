/**
 * Makes a node wait for its owner if `secagg fleet upgrade` has converted a cluster that shared less: one with sampled
 * rounds, or with the privacy unit `router`. The owner consents by setting `privacyUnit` to `request`.
 */
import { type Condition } from '@secagg/conditions/condition';
import { hadSampledRounds } from '@secagg/host/sampled-clusters';
import { ensure } from '@secagg/protocol/internal/core/checks/check';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type RouterState } from '@secagg/protocol/internal/core/router/state';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { consentNeeded, type EarlierMode } from '../conditions/policy-conditions';
import { type Config } from '../config';
import { type SampledClusterTable } from '../store/router/sampled-clusters';

type Settings = Pick<Config, 'cluster' | 'privacyUnit' | 'chosenPrivacyUnit'>;

/**
 * Returns true if the cluster's latest policy without signed pairs allowed sampled rounds, and they needed converting.
 *
 * Earlier releases converted a cluster whose plan disabled sampling, and left that permission in the policy. Its
 * members share no more than before, so a node that has already joined its rounds continues.
 */
function wasLastSampled(latest: FleetView | undefined, hash: string, hasJoined: boolean): boolean {
  let converted: FleetView | undefined;
  for (let view = latest; view; converted = view, view = view.previous) {
    const cluster = view.policy.clusters.find((entry) => entry.cluster === hash);
    if (!cluster || cluster.layout?.pairs) continue;
    if (hasJoined && converted && hadSampledRounds(converted.policy, cluster)) return false;
    return hadSampledRounds(view.policy, cluster);
  }
  return false;
}

const hasJoinedPairs = ({ participations }: RouterState, hash: string): boolean =>
  [...participations.values()].some(
    ({ cluster, announcement }) =>
      cluster === hash && roundConfigMessage.decode(announcement.body).layout.max_requests_per_pair !== undefined,
  );

export class ConversionConsent {
  private wasSampled: boolean;
  /** Whether the node had joined a round with signed pairs before it started. */
  private readonly hasJoined: boolean;

  /** @param stored the router's state at startup, if its journal has begun */
  constructor(
    private readonly settings: Settings,
    private readonly table: Pick<SampledClusterTable, 'has' | 'add'>,
    stored: RouterState | undefined,
  ) {
    this.wasSampled = table.has(settings.cluster);
    this.hasJoined = stored !== undefined && hasJoinedPairs(stored, settings.cluster);
    this.observe(stored?.view);
  }

  /** Call this with every new version of the documents. It writes only for a sampled cluster. */
  observe(view: FleetView | undefined): void {
    const { cluster } = this.settings;
    if (!this.wasSampled && !wasLastSampled(view, cluster, this.hasJoined)) return;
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
    return this.wasSampled || wasLastSampled(view, cluster, this.hasJoined) ? 'sampled' : undefined;
  }
}
