/** Converts the recommended terms to the options of a new fleet with `--owners`. */
import { isClusterMember } from '@secagg/protocol';
import {
  planPairMinimum,
  type RecommendedTerms,
  recommendRoutersPerPair,
  recommendTerms,
} from '@secagg/protocol/internal';
import { countListedPairs, GENERAL_TASK } from '@secagg/schema/internal';
import { UsageError } from '../../base/output';
import { type NextPolicy } from '../policy/next-policy';
import { hasPairs } from '../policy/owners/pair-cluster';
import { explainOversizedQuotas } from '../policy/owners/quotas';
import { rejectConflicts } from '../policy/signed-terms/conflicts';
import { type FleetDefinition } from './fleet-definition';
import { resolveChoices } from './node-defaults';

function recommend(options: FleetDefinition): RecommendedTerms | undefined {
  const { owners, nodes, sampled } = options;
  if (!owners) return undefined;
  if (!nodes) throw new UsageError('--owners requires --nodes, the names of the first nodes');
  rejectConflicts({ layout: true, pairs: true, sampled, vectors: options.vectorLength !== undefined });
  return recommendTerms({
    ...resolveChoices(nodes, options).choices,
    owners,
    periods: !options.dev,
    input: options.input,
    requestsPerPair: options.requestsPerPair,
    proofs: options.verifiedInputs !== 'off',
    epsilon: options.epsilon,
  });
}

/** Returns the options that `--owners` implies for a new fleet. It retains every explicit value. */
export function chooseOwnerDefaults(options: FleetDefinition): Partial<FleetDefinition> {
  const terms = recommend(options);
  if (!terms) return {};
  const { tasks = [] } = options;
  return {
    tasks: [...new Set([...tasks, GENERAL_TASK])],
    input: options.input ?? 'requests',
    measures: options.measures ?? [...terms.measures],
    readers: options.readers ?? terms.policy.readers,
    requestsPerPair: terms.pairs.maxRequests,
    budgetEpsilon: options.budgetEpsilon ?? terms.budget.epsilon,
    budgetDays: options.budgetDays ?? terms.budget.days,
    ...(options.rounds === undefined && { epsilon: terms.epsilon }),
  };
}

/**
 * Returns the value of `--quotas` for a new fleet. If the recommended quotas would exceed a node's store, it returns a
 * warning instead.
 * @param options only the options that the operator passed
 */
export function chooseQuotas(
  options: FleetDefinition,
  models: readonly string[],
): { readonly quotas: FleetDefinition['quotas']; readonly warnings: string[] } {
  const pairs = recommend(options)?.pairs;
  if (options.quotas !== undefined || !pairs?.quotas) return { quotas: options.quotas, warnings: [] };
  const problem = explainOversizedQuotas(countListedPairs(models, options.tasks), pairs.maxRequests);
  if (!problem) return { quotas: 'on', warnings: [] };
  const warning = `this fleet has no quotas, so a busy router has a higher epsilon than its ledger shows: ${problem}`;
  const scores = "without quotas, this fleet also has no limit on scores, so one member can decide a model's quality";
  const losesLimit = pairs.maxScores !== undefined && options.maxScoresPerPair === undefined;
  return { quotas: undefined, warnings: losesLimit ? [warning, scores] : [warning] };
}

export const chooseScoreLimit = (options: FleetDefinition): number | undefined => recommend(options)?.pairs.maxScores;

/**
 * Returns the minimum of routers per pair that a new fleet gets by default. If several owners cannot have one, it
 * returns a warning instead.
 * @param policy the fleet's first policy, without the default minimum
 */
export function chooseDefaultMinimum(
  options: FleetDefinition,
  { terms, expected }: NextPolicy,
): { readonly routers?: number; readonly warnings: string[] } {
  const [cluster] = terms.clusters;
  if (options.owners !== 'several' || options.minRoutersPerPair !== undefined || !hasPairs(cluster))
    return { warnings: [] };
  const routers = recommend(options)?.routersPerPair;
  const obstacle = cluster.layout.pairs.proofs ? '--nodes names too few routers' : 'it requires proofs';
  const members = expected.routers.filter((id) => isClusterMember(cluster, id));
  const problem = routers ? planPairMinimum(cluster, routers, { routers: members.length }).problem : obstacle;
  if (!problem) return { routers, warnings: [] };
  const later = recommendRoutersPerPair({ owners: 'several', nodes: Infinity, threshold: terms.committee.threshold });
  return {
    warnings: [
      `this fleet has no minimum of routers per pair, because ${problem}. Every member can therefore read the totals ` +
        'of a router that alone uses a model; once the fleet allows a minimum, add it with ' +
        `secagg fleet upgrade --min-routers-per-pair ${later}`,
    ],
  };
}
