/**
 * Counts the routers whose noise a cluster cannot rely on: corrupt committee members that may be among its routers,
 * plus any other colluders that the operator assumes.
 *
 * The policy determines which candidates may be routers, because a later roster can change their roles. If it assumes
 * too few colluders, parties reject only its rounds with noise. Rejecting the policy would leave them on an older
 * roster.
 */
import { type ClusterTerms, corruptCandidates } from '@secagg/protocol/internal';
import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { CommandError, pluralise } from '../../base/output';

export type Committee = Pick<FleetPolicy['committee'], 'candidates' | 'size' | 'threshold'>;

/** Returns the number of assumed colluders in addition to the corrupt committee candidates. */
export const countOtherColluders = (committee: Committee, cluster: ClusterPolicy): number =>
  Math.max(0, cluster.min_assumed_colluders - corruptCandidates(committee, cluster));

/** Returns the cluster's terms, assuming that the corrupt candidates and `others` further routers collude. */
export function withColluders(terms: ClusterTerms, others: number, committee: Committee): ClusterTerms {
  const corrupt = corruptCandidates(committee, terms);
  const minParticipants = terms.min_participants_per_group;
  if (corrupt + others >= minParticipants)
    throw new CommandError(
      `a round of ${minParticipants} with ${pluralise(corrupt, 'corrupt committee member')} and ${pluralise(others, 'other assumed colluder')} ` +
        'has no honest router; raise --min-participants, lower --assumed-colluders, or choose --members that ' +
        'are not candidates',
    );
  return { ...terms, min_assumed_colluders: corrupt + others };
}

/** Describes the cluster's collusion assumption in one sentence. */
export function describeColluders(committee: Committee, terms: ClusterPolicy): string {
  const { min_participants_per_group: minParticipants, min_assumed_colluders: colluders } = terms;
  const corrupt = corruptCandidates(committee, terms);
  const breakdown =
    corrupt > 0
      ? `${pluralise(corrupt, 'corrupt committee member')} and ${pluralise(colluders - corrupt, 'other router')}`
      : 'no committee candidate is a router of the cluster';
  return (
    `of at least ${minParticipants} routers in a round, ${colluders} ${colluders === 1 ? 'is' : 'are'} assumed to collude or to add no noise ` +
    `(${breakdown}), so privacy relies on the noise of ${minParticipants - colluders}`
  );
}

/**
 * Throws if the policy assumes fewer colluders than there may be corrupt candidates. Older releases could sign such a
 * policy, but every party rejects its rounds.
 */
export function checkColluders({ clusters, committee }: FleetPolicy): void {
  for (const terms of clusters) {
    const corrupt = corruptCandidates(committee, terms);
    if (!terms.unsafe_no_noise && terms.min_assumed_colluders < corrupt)
      throw new CommandError(
        `cluster ${terms.cluster} assumes ${pluralise(terms.min_assumed_colluders, 'colluder')} in a round, but ` +
          `${pluralise(corrupt, 'corrupt committee candidate')} may be among its routers, so every party would reject its ` +
          'rounds. Sign a new policy: secagg fleet policy --cluster <id>',
      );
  }
}
