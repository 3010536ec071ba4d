/** Explains a privacy budget to a reader who does not know how epsilons combine. */
import { type RouterPrivacy } from '@secagg/coordinator-api/shared-status';
import { roundUpCost } from '@secagg/dp-noise/internal/round-up';
import { pluralise } from '../base/output';

/** The part of a node's privacy status that a coordinator's ledger also has. */
export type Spending = Pick<
  RouterPrivacy,
  | 'budget_rho'
  | 'spent_rho'
  | 'open_rho'
  | 'request_rho'
  | 'remaining_rho'
  | 'remaining_rounds'
  | 'delta'
  | 'protects'
  | 'protected'
  | 'window_days'
  | 'without_noise'
  | 'sampling'
>;

type Epsilons = Readonly<Record<'budget' | 'spent' | 'remaining', number> & { request: number | null }>;

/** The epsilons that apply to a node's requests, which exceed the ledger's if `factor` exceeds 1. */
export interface Bound {
  readonly quotas: boolean;
  readonly factor: number;
  readonly reason: string | null;
  /** `round` is the epsilon of the most expensive round that the node accepts. */
  readonly epsilon: Epsilons & Readonly<Record<'round', number>>;
}

/** Rounds up, so that a cost is never understated, apart from floating-point error. */
const format = (epsilon: number): string => Math.max(0, Math.ceil(100 * epsilon - 1e-6) / 100).toFixed(2);

function describeBound({ protects }: Spending, bound: Bound | undefined): string[] {
  if (!bound)
    return [
      'This service does not report the limits that apply to requests. Without quotas, a request at a limit costs ' +
        "more than the ledger charges, so a busy router's epsilons are higher (docs/design/privacy-analysis.md).",
    ];
  if (bound.reason === null)
    return bound.quotas
      ? [
          'The fleet has quotas, so these values hold at any traffic, if a request changes neither when other ' +
            'reports arrive nor when the node claims them for a round.',
        ]
      : [];
  const { round, budget } = bound.epsilon;
  const total = protects === 'event' ? '' : `, and ${roundUpCost(budget, 3)} if the node spends its whole budget`;
  return [`This node's requests have an epsilon of up to ${format(round)} in a round${total}.`, bound.reason];
}

function describeRemainingRounds({ remaining_rounds: rounds }: Spending): string[] {
  if (typeof rounds !== 'number') return [];
  if (rounds === 0) return ['The budget covers no more rounds.'];
  return [`The budget covers at least ${pluralise(rounds, 'more round')}.`];
}

/** @param charged the epsilons of the ledger's charges */
export function summariseSpending(privacy: Spending, charged: Epsilons, bound?: Bound): string[] {
  const { protects, window_days: days, without_noise: exactRound, sampling } = privacy;
  if (typeof exactRound === 'number')
    return [`Round ${exactRound} had no noise, so the values below do not limit what was revealed.`];
  const epsilon = bound?.epsilon ?? charged;
  // Without a bound, the ledger's values are not upper bounds.
  const state = (verb: string, value: number): string =>
    bound ? `${verb} an epsilon of at most ${format(value)}` : `${verb} a charged epsilon of ${format(value)}`;
  const rounds = days ? `All rounds of the last ${pluralise(days, 'day')}` : 'All rounds in the ledger';
  const total = `${rounds} together ${state('have', epsilon.spent)}`;
  const isRaised = bound !== undefined && bound.factor > 1;
  const lines =
    protects === 'event'
      ? [`The budget limits each request to epsilon ${format(epsilon.budget)}.`, `${total}, which is not limited.`]
      : [
          `${((100 * privacy.spent_rho) / privacy.budget_rho).toFixed(1)}% of the budget is used.`,
          ...describeRemainingRounds(privacy),
          isRaised ? `${total}.` : `${total}, and the limit is ${format(epsilon.budget)}.`,
          'Spent and remaining add up to the budget in rho, but not in epsilon: the remaining epsilon of ' +
            `${charged.remaining.toFixed(2)} is what the unused rho would cost on its own.`,
        ];
  if (epsilon.request !== null)
    lines.push(`Data that entered only one round, as a request does, ${state('has', epsilon.request)}.`);
  lines.push(...describeBound(privacy, bound));
  if (sampling)
    lines.push(
      `Against a caller, provider or judge that knows that a request was drawn for a sampled round, its epsilon is ` +
        `at most ${format(sampling.drawn_epsilon)} (at delta ${privacy.delta}). The budget does not limit this value.`,
      'The bound on the total is conservative for the first sampled rounds, so it can exceed the sum of their epsilons.',
    );
  return [
    ...lines,
    'Each epsilon compares data with its absence. docs/guide/privacy.md lists the cases with a higher epsilon.',
  ];
}
