/** Determines who took part in a round that is still in memory. Retention stores the result when it removes the round. */
import { type RoundParticipation } from '@secagg/coordinator-api/coordinator/round-details';
import { type CoordinatorState, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { listRouters } from '@secagg/protocol/internal/core/round/periods';
import { listInvalidSenders } from '../fleet/invalid-inputs';
import { listUnresponsiveMembers } from './round-progress';

type Parties = RoundParticipation['contributed'];

/** Limits the size of a large fleet's records, which are retained for a year. */
const MAX_NAMES = 1000;

export const toParties = (ids: readonly string[]): Parties => ({
  count: ids.length,
  names: ids.toSorted().slice(0, MAX_NAMES),
});

/** An invalid input is rejected on arrival, so only the evidence distinguishes its sender from a missing router. */
function listRejectedRouters({ misbehaviour }: CoordinatorState, { accepted, verified }: RoundState): string[] {
  const { view, config } = verified;
  const evidence = [...misbehaviour].filter(
    ([, { proven }]) => proven.cluster === config.cluster && (proven.round ?? Infinity) <= config.round,
  );
  return listInvalidSenders({ misbehaviour: new Map(evidence), view }, config.cluster).filter(
    (router) => !accepted.has(router),
  );
}

/** The round must be closed, because until then a replica's state lacks its contributions. */
export function describeParticipation(state: CoordinatorState, round: RoundState): RoundParticipation {
  const { config, view, policy, epoch } = round.verified;
  const exclusions = [
    // The proposal of an aborted round is void.
    ...(round.decision?.body.kind === 'ready' ? (round.proposal?.set.excluded ?? []) : []),
    ...listRejectedRouters(state, round).map((router) => ({ router, reason: 'invalid_input' })),
  ];
  const excluded = new Set<string>(exclusions.map(({ router }) => router));
  const contributed = new Set<string>([...round.accepted.keys()].filter((router) => !excluded.has(router)));
  const expected = listRouters(view, policy);
  const missing = expected.filter((router) => !contributed.has(router) && !excluded.has(router));
  return {
    needed: config.min_participants_per_group * config.groups,
    contributed: toParties([...contributed]),
    missing: expected.length > 0 ? toParties(missing) : null,
    excluded: [...new Set(exclusions.map(({ reason }) => reason))].map((reason) => ({
      reason,
      ...toParties(exclusions.filter((entry) => entry.reason === reason).map(({ router }) => router)),
    })),
    unresponsive: toParties(listUnresponsiveMembers(round)),
    attested: toParties([...round.outcomes.keys()].map((member) => epoch.body.members[member].id)),
    attestations_needed: epoch.threshold,
  };
}

/** Retains only the counts, for a caller that may not see which parties are present and which are missing. */
export function hideNames(participation: RoundParticipation): RoundParticipation {
  const { needed, contributed, missing, declined, excluded, unresponsive, attested } = participation;
  const hide = ({ count }: Parties): Parties => ({ count, names: null });
  return {
    needed,
    contributed: hide(contributed),
    missing: missing && hide(missing),
    ...(declined && { declined: hide(declined) }),
    excluded: excluded.map((entry) => ({ reason: entry.reason, ...hide(entry) })),
    unresponsive: hide(unresponsive),
    attested: hide(attested),
    attestations_needed: participation.attestations_needed,
  };
}
