/** States what is left of a privacy budget, in the words of `secagg budget show`. */
import { type RouterPrivacy } from '@secagg/coordinator-api/shared-status';
import { type JSX } from 'preact';
import { formatCount } from './format';

interface Props {
  readonly ledger: Pick<RouterPrivacy, 'remaining_rounds' | 'protects'>;
  readonly spentRho: number;
  readonly budgetRho: number;
}

/** Prefers rounds to a percentage, which seems to contradict the spent epsilon because epsilons do not add up. */
export function RemainingBudget({ ledger, spentRho, budgetRho }: Props): JSX.Element | null {
  const { remaining_rounds: rounds, protects } = ledger;
  if (protects === 'event') return null;
  if (typeof rounds === 'number')
    return (
      <>
        The budget covers <strong>{describeRounds(rounds)}</strong>.
      </>
    );
  const percent = budgetRho > 0 ? (100 * spentRho) / budgetRho : 100;
  return (
    <>
      <strong>{percent.toFixed(1)}%</strong> of the budget is used.
    </>
  );
}

function describeRounds(rounds: number): string {
  if (rounds === 0) return 'no more rounds';
  return `at least ${formatCount(rounds)} more ${rounds === 1 ? 'round' : 'rounds'}`;
}
