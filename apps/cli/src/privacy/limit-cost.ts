/**
 * Plans the cost of requests at a limit, which can exceed what the ledger charges (docs/design/privacy-analysis.md,
 * "One request in every round of the window").
 */
import { epsilonToRho, rhoToEpsilon } from '@secagg/dp-noise';
import { roundUpCost } from '@secagg/dp-noise/internal/round-up';
import { DEFAULT_BUDGET } from '@secagg/protocol/internal/policy/terms/budget';
import { pluralise } from '../base/output';

interface LimitOptions {
  readonly budgetEpsilon?: number;
  readonly budgetProtects: 'window' | 'event';
  readonly delta: number;
  readonly quotas?: 'on' | 'off';
}

/** The cost for one request in every round of the budget's window. */
export interface WindowCost {
  readonly rounds: number;
  readonly rho: number;
}

interface LimitCost {
  readonly compares: string;
  readonly quotas: boolean;
  readonly at_limit_epsilon_in_window: number;
  /** Absent in the budget mode `event`, which does not limit the total. */
  readonly at_limit_epsilon_of_budget?: number;
  readonly at_limit: string;
}

const WITH_QUOTAS = {
  compares:
    '`epsilon` and the budget compare a request with its absence, or with another outcome, latency, cost or score; ' +
    '`changed_request_epsilon` also covers another model or task',
  at_limit:
    'with quotas, these values hold at any traffic, if a request changes neither when other reports arrive nor when ' +
    'the node claims them for a round; other cases are higher, such as a request that counts twice or reaches ' +
    'requestsPerRequester (docs/guide/privacy.md)',
};

const COMPARES_WITHOUT_QUOTAS =
  '`epsilon` and the budget compare a request with its absence; `changed_request_epsilon` compares any two ' +
  'values of a request, such as a good and a bad answer, and also applies to a request that displaces another ' +
  'at a limit; a request that changes its model or task at a limit costs up to twice the rho of that change';

/** @param factor how many times the charged rho a request at a limit costs without quotas */
export function summariseLimit(options: LimitOptions, window: WindowCost, factor: number): LimitCost {
  const { budgetEpsilon = DEFAULT_BUDGET.epsilon, budgetProtects, delta } = options;
  const quotas = options.quotas === 'on';
  const toEpsilon = (rho: number): number => rhoToEpsilon(quotas ? rho : factor * rho, delta);
  const inWindow = toEpsilon(window.rho);
  const ofBudget = toEpsilon(epsilonToRho(budgetEpsilon, delta));
  const hasTotal = budgetProtects === 'window';
  const atLimit =
    'without quotas, a busy router usually reaches a limit, at which a request costs more than the ledger charges; ' +
    `one such request per round has an epsilon of up to ${roundUpCost(inWindow, 3)} over ${pluralise(window.rounds, 'round')}` +
    (hasTotal ? `, and a budget of ${budgetEpsilon} stops the rounds at ${roundUpCost(ofBudget, 3)}` : '') +
    '; rarer cases are higher still, such as a second limit from a full store or requestsPerRequester (docs/design/privacy-analysis.md)';
  return {
    compares: quotas ? WITH_QUOTAS.compares : COMPARES_WITHOUT_QUOTAS,
    quotas,
    at_limit_epsilon_in_window: inWindow,
    ...(hasTotal && { at_limit_epsilon_of_budget: ofBudget }),
    at_limit: quotas ? WITH_QUOTAS.at_limit : atLimit,
  };
}
