/** Explains a privacy budget to a reader who does not know how epsilons combine. */
import { type RouterPrivacy } from '@secagg/client';
import { pluralise } from '../output';

/** The part of a node's privacy status that a coordinator's ledger also has. */
export type Spending = Pick<
  RouterPrivacy,
  | 'budget_rho'
  | 'spent_rho'
  | 'open_rho'
  | 'request_rho'
  | 'remaining_rho'
  | 'delta'
  | 'protects'
  | 'protected'
  | 'window_days'
  | 'without_noise'
  | 'sampling'
>;

interface Epsilons {
  readonly budget: number;
  readonly spent: number;
  readonly remaining: number;
  readonly request: number | null;
}

/** Rounds up, so that a cost is never understated, apart from floating-point error. */
const format = (epsilon: number): string => Math.max(0, Math.ceil(100 * epsilon - 1e-6) / 100).toFixed(2);

export function summariseSpending(privacy: Spending, epsilon: Epsilons): string[] {
  const { protects, window_days: days, without_noise: exactRound, sampling } = privacy;
  if (typeof exactRound === 'number')
    return [`Round ${exactRound} had no noise, so the values below do not limit what was revealed.`];
  const rounds = days ? `All rounds of the last ${pluralise(days, 'day')}` : 'All rounds in the ledger';
  const total = `${rounds} together have an epsilon of at most ${format(epsilon.spent)}`;
  const lines =
    protects === 'event'
      ? [`The budget limits each request to epsilon ${format(epsilon.budget)}.`, `${total}, which is not limited.`]
      : [
          `${((100 * privacy.spent_rho) / privacy.budget_rho).toFixed(1)}% of the budget is used.`,
          `${total}, and the limit is ${format(epsilon.budget)}.`,
          'Spent and remaining add up to the budget in rho, but not in epsilon: the remaining epsilon of ' +
            `${epsilon.remaining.toFixed(2)} is what the unused rho would cost on its own.`,
        ];
  if (epsilon.request !== null)
    lines.push(
      `Data that entered only one round, as a request does, has an epsilon of at most ${format(epsilon.request)}.`,
    );
  if (sampling)
    lines.push(
      `Against a caller, provider or judge that knows that a request was drawn for a sampled round, its epsilon is ` +
        `at most ${format(sampling.drawn_epsilon)} (at delta ${privacy.delta}). The budget does not limit this value.`,
      'The bound on the total is conservative for the first sampled rounds, so it can exceed the sum of their epsilons.',
    );
  return [
    ...lines,
    'Each epsilon compares data with its absence. `secagg privacy plan` also covers a changed request and a busy router.',
  ];
}
