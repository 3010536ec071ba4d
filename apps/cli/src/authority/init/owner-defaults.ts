/** Chooses the owners of a new fleet, and the options that follow from them. */
import { type Owners, recommendCommittee } from '@secagg/protocol/internal';
import { SCORES_PER_PAIR } from '@secagg/schema/internal';
import { DEFAULT_OWNERS, recommendClusterOptions } from '../policy/owners/recommended-options';
import { rejectConflicts } from '../policy/signed-terms/conflicts';
import { hasVectorOptions } from '../policy/vector-options';
import { type FleetDefinition } from './fleet-definition';
import { describeSize } from './node-defaults';

/** Returns undefined for vectors. */
export const chooseOwners = (given: FleetDefinition): Owners | undefined =>
  given.owners ?? (hasVectorOptions(given) ? undefined : DEFAULT_OWNERS);

/**
 * Returns the options that the fleet's owners imply. It retains every explicit value.
 * @throws UsageError if `--owners` conflicts with another option
 */
export function chooseOwnerDefaults(given: FleetDefinition): Partial<FleetDefinition> {
  const owners = chooseOwners(given);
  if (!owners) return {};
  rejectConflicts({ layout: true, vectors: given.vectorLength !== undefined });
  const { threshold } = recommendCommittee(describeSize({ ...given, owners }));
  return {
    ...recommendClusterOptions(given, owners, threshold),
    ...(owners === 'several' && { defaultMaxScores: SCORES_PER_PAIR }),
  };
}
