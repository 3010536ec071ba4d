import { planPolicy } from '@secagg/protocol/internal/policy/plan-policy';
import { TermError } from '@secagg/protocol/internal/policy/term';
import { CommandError, UsageError } from '../../base/output';

/**
 * Calls {@link planPolicy} for a command.
 * @throws UsageError if the options conflict, or a prerequisite is missing
 * @throws CommandError if a cluster would have no honest router, which the fleet's other terms can cause
 */
export const planTerms: typeof planPolicy = (...given) => {
  try {
    return planPolicy(...given);
  } catch (error) {
    if (!(error instanceof TermError)) throw error;
    throw error.term === 'assumedColluders' ? new CommandError(error.message) : new UsageError(error.message);
  }
};
