/** Describes the faults that a policy's committee tolerates. */
import { tolerance } from '@secagg/crypto/internal/replication/committee';
import { minCommitteeSize } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';

/** Setting up an epoch tolerates fewer absent members than a round does, so it limits how many may stay down. */
export function describeCommittee(committee: PolicyTerms['committee']): string {
  const { size, threshold, candidates } = committee;
  const spare = candidates.length - minCommitteeSize(committee);
  return (
    `${tolerance(size, threshold).statement} ${spare === 0 ? 'No candidate' : `At most ${spare} of the ${candidates.length} candidates`} ` +
    'may stay down, or no new committee forms and rounds stop when the epoch ends.'
  );
}
