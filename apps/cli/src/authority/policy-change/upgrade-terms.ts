/** Chooses the options with which `secagg fleet upgrade` brings a cluster to the recommended terms. */
import { isDeepStrictEqual } from 'node:util';
import { type Owners, recommendTerms } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { DEFAULT_MEASURES, SCORES_PER_PAIR } from '@secagg/schema/internal';
import { UsageError } from '../../base/output';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type NextPolicyOptions } from '../policy/next-policy';
import { findOwners, listMissingProtections } from '../policy/owners/protections';
import { hasOneOwnerLimit } from '../policy/owners/quotas';
import { DEFAULT_OWNERS } from '../policy/owners/recommended-options';
import { type PolicyChangeOptions } from './change-policy';

/**
 * Returns an option for each recommended term that the cluster lacks, and that the operator has not declined earlier.
 * The operator's own options override them. If a term cannot apply, signing fails and names the option that declines it.
 * @throws UsageError if `--dev` contradicts the cluster's periods
 */
export function recommendUpgrade(
  directory: FleetDirectory,
  options: PolicyChangeOptions,
  cluster: ClusterPolicy,
): NextPolicyOptions {
  const { dev } = options;
  if (dev && options.periods) throw new UsageError('--dev and --periods are mutually exclusive');
  if (dev && cluster.periods) throw new UsageError('the cluster has periods, which cannot be removed; omit --dev');

  const policy = directory.policy();
  const ownersBefore = findOwners(directory, cluster);
  const owners = options.owners ?? ownersBefore ?? DEFAULT_OWNERS;
  const input = options.input ?? cluster.layout?.input ?? 'requests';
  const terms = recommendTerms({ owners, nodes: Infinity, threshold: policy.committee.threshold, input });
  const missing = listMissingProtections(directory, policy, cluster, owners);
  const protections: NextPolicyOptions = {
    ...(missing.includes('readers') && { readers: 'members' }),
    ...(missing.includes('periods') && !dev && { periods: true }),
    ...(missing.includes('proofs') && { verifiedInputs: 'on' }),
    ...(missing.includes('quotas') && { quotas: 'on' }),
    ...(missing.includes('minimum') && { minRoutersPerPair: terms.routersPerPair }),
    ...(missing.includes('scores') && { defaultMaxScores: SCORES_PER_PAIR, addsScoreLimit: true }),
  };
  if (cluster.layout?.pairs) return { ...protections, ...retainPairLimit(cluster, options.owners, ownersBefore) };

  const hasChosenMeasures = cluster.layout && !isDeepStrictEqual(cluster.layout.measures, DEFAULT_MEASURES);
  return { ...protections, owners, input, ...(!hasChosenMeasures && { measures: [...terms.measures] }) };
}

/**
 * `--owners` resets the limit on requests per model–task pair to its default. If the operator only repeats the
 * cluster's owners, the limit may be a deliberate choice, so it stays.
 *
 * The default for one owner is always reset. The directory records the owners before it saves the policy, so after an
 * interrupted upgrade, it can state `several` while the cluster still has the limit for one owner.
 */
function retainPairLimit(
  { layout }: ClusterPolicy,
  given: Owners | undefined,
  before: Owners | undefined,
): NextPolicyOptions {
  const pairs = layout?.pairs;
  return pairs && given && given === before && !hasOneOwnerLimit(pairs) ? { requestsPerPair: pairs.max_requests } : {};
}
