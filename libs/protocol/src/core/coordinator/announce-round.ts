import { planNoise, rhoToBudgetUnits, type Variance } from '@secagg/dp-noise';
import { honestQuorum } from '@secagg/dp-noise/internal/mechanism/plan-noise';
import { type ClusterHash, type RoundConfig, type RoundNumber, SecaggError, type Signed } from '@secagg/schema';
import { requiredWordBits } from '@secagg/schema/internal/layout/layout';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { getRoundVersion, roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type VerifiedEpoch, verifyEpoch } from '../epoch/verified-epoch';
import { clusterPolicy, type FleetView, leastColluders, ownKey } from '../fleet/fleet-view';
import { checkFresh } from '../fleet/freshness';
import { type Step } from '../role';
import { chooseSuite } from '../round/choose-suite';
import { countRouters } from '../round/periods';
import { type LayoutPlan, planLayout } from '../round/planned-layout';
import { noiseStdDevUnits, withPrivacyErrors } from '../round/privacy';
import { applySignedLayout } from '../round/signed-layout';
import { type VerifiedRound, verifyAnnouncement } from '../round/verified-round';
import { fitParticipants } from '../verified-inputs/capacity';
import { planInputs } from '../verified-inputs/terms';
import { type Identity, signDocument } from '../wire/documents';
import { epochInForce } from './epochs';
import { checkBudget } from './ledger';
import { nextRoundNumber } from './numbering';
import { type CoordinatorContext, type CoordinatorEvent, type CoordinatorState } from './state';

/**
 * Announces the next round of a cluster (docs/design/protocol.md, "Announcement").
 * @param beside Announce even if another round is still collecting. The routers' data is then split between the two
 * rounds, and each round is charged to the privacy budget.
 * @throws SecaggError `committee_unavailable` if no epoch is active, `round_open` if another round of the cluster is
 * collecting, `policy` if the plan violates the policy, `overloaded` if the announcement rate limit is exceeded, or
 * `stale_documents`.
 */
export function announceRound(
  state: CoordinatorState,
  context: CoordinatorContext,
  plan: Omit<RoundPlan, 'round'>,
  nowMs: number,
  beside = false,
): Step<CoordinatorEvent, Signed> {
  checkFresh(state, nowMs);
  if (!beside) checkNoneOpen(state, plan.cluster);
  const epoch = epochInForce(state, nowMs);
  if (!epoch) throw new SecaggError('committee_unavailable', 'no epoch is active');
  checkEpochValid(state.view, epoch, nowMs);
  const number = nextRoundNumber(state, plan.cluster, nowMs);
  const round = planRound(state.view, epoch, context.identity, { ...plan, round: number as RoundPlan['round'] }, nowMs);
  checkBudget(state, round, nowMs);
  return { events: [{ type: 'round-announced', announcement: round.announcement }], reply: round.announcement };
}

/**
 * Checks that the epoch is valid under the latest fleet documents. If it is not, routers would reject the round, so the
 * caller must wait for the replacement epoch.
 */
function checkEpochValid(view: FleetView, { body: { epoch }, certificate }: VerifiedEpoch, nowMs: number): void {
  try {
    verifyEpoch(view, certificate, nowMs);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const problem = `epoch ${epoch} is not valid under the latest fleet documents: ${error.message}`;
    throw new SecaggError('committee_unavailable', problem, { epoch });
  }
}

function checkNoneOpen({ rounds }: CoordinatorState, cluster: string): void {
  const open = [...rounds.values()].find(
    ({ phase, verified: round }) => phase === 'collecting' && round.config.cluster === cluster,
  );
  if (!open) return;
  const { round, deadline_ms } = open.verified.config;
  const deadline = new Date(deadline_ms).toISOString();
  const problem = `round ${round} of this cluster is still collecting contributions until ${deadline}`;
  throw new SecaggError('round_open', problem, { round, deadline });
}

export interface RoundPlan extends LayoutPlan {
  readonly cluster: ClusterHash;
  readonly round: RoundNumber;
  readonly minParticipantsPerGroup: number;
  /** The cipher suite. Defaults to the suite allowed by the policy that is cheapest for the committee. */
  readonly suite?: RoundConfig['suite'];
  readonly privacy: {
    readonly unit: PrivacyUnit;
    /**
     * The L2 bound on a router's whole vector, for unit `router`. For unit `request`, the bound is derived from the
     * layout. In a vector round, it is the number of integer units that represent the L2 bound, and is optional.
     */
    readonly routerClipNorm?: number;
    /** The target privacy cost of the round. `unsafe-none` disables noise and gives no privacy guarantee. */
    readonly rho: number | 'unsafe-none';
    /** The number of assumed colluders. Defaults to the minimum that the policy allows. */
    readonly assumedColluders?: number;
    readonly deltaInverse: number;
  };
  /** The start of the round's period. Required exactly if the cluster's policy has periods. */
  readonly startMs?: number;
  /** The earlier totals that routers add. The minimum of participants must allow for the routers that lack them. */
  readonly carried?: RoundConfig['carried'];
  readonly sendDelayMs: number;
  readonly durationMs: number;
}

/**
 * Builds, signs and verifies an announcement.
 * @throws SecaggError `policy` or `invalid` if the plan conflicts with the fleet policy or the layout.
 */
export function planRound(
  view: FleetView,
  epoch: VerifiedEpoch,
  identity: Identity,
  requested: RoundPlan,
  nowMs: number,
): VerifiedRound {
  const policy = clusterPolicy(view, requested.cluster);
  const signed = applySignedLayout(policy, requested);
  const inputs = planInputs(view.policy, policy, signed);
  const plan = { ...signed, suite: inputs?.suite ?? signed.suite };
  const { shape, dimension, clipNorm } = planLayout(plan);
  const { unit, rho, deltaInverse } = plan.privacy;
  const assumedColluders =
    plan.privacy.assumedColluders ??
    (rho === 'unsafe-none' ? policy.min_assumed_colluders : leastColluders(view.policy.committee, policy));
  const noiseFor = (rho: number): Variance => {
    const honest = honestQuorum(plan.minParticipantsPerGroup, assumedColluders);
    const request = { units: rhoToBudgetUnits(rho), sensitivity: clipNorm, honestQuorum: honest, dimension };
    return planNoise(request).shareVariance;
  };
  const variance = rho === 'unsafe-none' ? { numerator: 0, denominator: 1 } : withPrivacyErrors(() => noiseFor(rho));
  const wordBits = Math.max(
    requiredWordBits({ ...shape, noiseStdDevUnits: noiseStdDevUnits(plan.maxParticipants, variance) }),
    inputs?.wordBits(variance) ?? 0,
  );
  // A new policy can enlarge the proofs, and must not stop the rounds of a fleet that still fits in a transcript.
  const proven = { layout: shape, maxScored: plan.maxRequestsPerRouter, variance };
  const maxParticipants = inputs ? fitParticipants(proven, epoch, countRouters(view, policy)) : plan.maxParticipants;
  const suite = chooseSuite(plan.suite === undefined ? view.policy.suites : [plan.suite], {
    dimension,
    bits: wordBits,
    maxParticipants,
    members: epoch.body.members.length,
    pieces: epoch.pieces.length,
  });
  const terms: Omit<RoundConfig, 'v'> = {
    fleet: view.fleet,
    cluster: plan.cluster,
    round: plan.round,
    ...(plan.startMs !== undefined && { start_ms: plan.startMs }),
    ...(plan.carried && { carried: plan.carried }),
    round_time_ms: nowMs,
    send_from_ms: nowMs + plan.sendDelayMs,
    deadline_ms: nowMs + plan.durationMs,
    coordinator: identity.id,
    epoch: epoch.body.epoch,
    epoch_hash: epoch.hash,
    policy_version: view.policy.version,
    roster_version: view.roster.version,
    suite,
    layout: { ...shape, max_participants: maxParticipants, word_bits: wordBits },
    privacy: {
      unit,
      clip_norm: clipNorm,
      noise_variance_numerator: variance.numerator,
      noise_variance_denominator: variance.denominator,
      assumed_colluders: assumedColluders,
      delta_inverse: deltaInverse,
    },
    groups: 1,
    combination: 'sum',
    min_participants_per_group: plan.minParticipantsPerGroup,
    max_participants: maxParticipants,
    ...(inputs && { verified_inputs: inputs.announced }),
  };
  const config: RoundConfig = { v: getRoundVersion(terms), ...terms };
  const announcement: Signed = signDocument(roundConfigMessage, view.fleet, config, ownKey(view, identity));
  return verifyAnnouncement(view, epoch, announcement);
}
