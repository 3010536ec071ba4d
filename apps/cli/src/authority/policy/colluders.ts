/** Describes and checks the number of routers whose noise a signed policy does not rely on. */
import { corruptCandidates } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { CommandError, pluralise } from '../../base/output';

/** Describes the cluster's collusion assumption in one sentence. */
export function describeColluders(committee: FleetPolicy['committee'], terms: ClusterPolicy): string {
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
