/**
 * Converts the recommended terms to the options of a new cluster of reward signals.
 *
 * Each protection becomes an explicit option. If it cannot apply, the command therefore fails as it would for the
 * operator's own option, and names the value that gives the protection up.
 */
import { type Owners, recommendTerms } from '@secagg/protocol/internal';
import { GENERAL_TASK } from '@secagg/schema/internal';
import { type NextPolicyOptions } from '../next-policy';

export const DEFAULT_OWNERS: Owners = 'several';

/**
 * Returns the cluster options that `--owners` implies. It retains every explicit value.
 * @param threshold the committee's threshold, from which the minimum of routers per pair follows
 * @throws UsageError if an option excludes signed pairs
 */
export function recommendClusterOptions(
  options: NextPolicyOptions,
  owners: Owners,
  threshold: number,
): Partial<NextPolicyOptions> {
  const { input = 'requests', tasks = [] } = options;
  // With an unlimited number of nodes, the terms include the minimum per pair even if the cluster is too small for it.
  const terms = recommendTerms({ owners, nodes: Infinity, threshold, input, epsilon: options.epsilon });
  return {
    owners,
    input,
    tasks: [...new Set([...tasks, GENERAL_TASK])],
    measures: options.measures ?? [...terms.measures],
    quotas: options.quotas ?? 'on',
    minRoutersPerPair: options.minRoutersPerPair ?? terms.routersPerPair,
    budgetEpsilon: options.budgetEpsilon ?? terms.budget.epsilon,
    budgetDays: options.budgetDays ?? terms.budget.days,
    ...(options.rounds === undefined && { epsilon: terms.epsilon }),
  };
}
