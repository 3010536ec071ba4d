/** Announces a valid round, and checks it again after changes to the announcement, the policy or the router. */
import { type ClusterPolicy, type FleetPolicy, type RoundConfig } from '@secagg/schema';
import { getRoundVersion, roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type RoundPlan } from '../../src/core/coordinator/announce-round';
import { signDocument } from '../../src/core/wire/documents';
import { type LocalFleetOptions } from '../../src/local/local-fleet';
import { type FleetView } from '../../src/core/fleet/fleet-view';
import { verifyAnnouncement } from '../../src/core/round/verified-round';
import { checkRound } from '../../src/core/router/check-round';
import { type RouterState } from '../../src/core/router/state';
import { now, plan, quietFleet, Scenario } from './scenario';

export interface Changes {
  readonly round?: Partial<RoundConfig>;
  readonly layout?: Partial<RoundConfig['layout']>;
  readonly privacy?: Partial<RoundConfig['privacy']>;
  readonly cluster?: Partial<ClusterPolicy>;
  readonly policy?: Partial<FleetPolicy>;
  readonly state?: Partial<RouterState>;
  readonly limits?: LocalFleetOptions['limits'];
  readonly nowMs?: number;
}

type Terms = Partial<Omit<RoundPlan, 'privacy'>> & { readonly privacy?: Partial<RoundPlan['privacy']> };

export function createRound(cluster: Partial<ClusterPolicy>, terms: Terms = {}, limits: Changes['limits'] = {}) {
  const privacy = { ...plan.privacy, rho: 1, assumedColluders: 1, ...terms.privacy };
  const policy = { protocol_versions: [1, 3, 4, 5] };
  const fleet = quietFleet(3, 2, 5, { policy, cluster, limits: { privacyUnit: privacy.unit, ...limits } });
  const { verified } = new Scenario(fleet, { suite: 'pad', minParticipantsPerGroup: 4, ...terms, privacy }).round;
  const { config, epoch, view } = verified;

  function announce({ round, layout, privacy }: Changes) {
    const body = {
      ...config,
      ...round,
      layout: { ...config.layout, ...layout },
      privacy: { ...config.privacy, ...privacy },
    };
    const { secretKey } = fleet.coordinator.context.identity;
    return signDocument(roundConfigMessage, view.fleet, { ...body, v: getRoundVersion(body) }, secretKey);
  }
  const getView = ({ policy, cluster }: Changes): FleetView => ({
    ...view,
    policy: { ...view.policy, clusters: [{ ...verified.policy, ...cluster }], ...policy },
  });
  const verify = (changes: Changes) => verifyAnnouncement(getView(changes), epoch, announce(changes));
  /** The last router is not on the committee, so its certificate does not affect the epoch. */
  function checkAsRouter(changes: Changes) {
    const router = fleet.routers[4];
    const state = { ...router.state, view: getView(changes), ...changes.state };
    const context = { identity: router.identity, limits: { ...router.limits, ...changes.limits } };
    const open = { announcement: announce(changes), epoch_certificate: epoch.certificate };
    return checkRound(state, context, open, changes.nowMs ?? now);
  }
  return { ...verified, announce, verify, checkAsRouter };
}
