/** Turns the recommended terms into the options of a new fleet with `--owners`. */
import { recommendTerms } from '@secagg/protocol/internal';
import { GENERAL_TASK } from '@secagg/schema/internal';
import { UsageError } from '../../output';
import { rejectConflicts } from '../policy/signed-terms/conflicts';
import { type InitOptions } from './init-options';
import { resolveChoices } from './node-defaults';

/** Returns the options that `--owners` implies for a new fleet. It retains every explicit value. */
export function chooseOwnerDefaults(options: InitOptions): Partial<InitOptions> {
  const { owners, nodes, tasks = [], sampled } = options;
  if (!owners) return {};
  if (!nodes) throw new UsageError('--owners requires --nodes, the names of the first nodes');
  rejectConflicts({ layout: true, pairs: true, sampled, vectors: options.vectorLength !== undefined });
  const terms = recommendTerms({
    ...resolveChoices(nodes, options).choices,
    owners,
    periods: !options.dev,
    requestsPerPair: options.requestsPerPair,
    proofs: options.verifiedInputs !== 'off',
    epsilon: options.epsilon,
  });
  return {
    tasks: [...new Set([...tasks, GENERAL_TASK])],
    readers: options.readers ?? terms.policy.readers,
    requestsPerPair: terms.pairs.maxRequests,
    budgetEpsilon: options.budgetEpsilon ?? terms.budget.epsilon,
    budgetDays: options.budgetDays ?? terms.budget.days,
    ...(options.rounds === undefined && { epsilon: terms.epsilon }),
  };
}
