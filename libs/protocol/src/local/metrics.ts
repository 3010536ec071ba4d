/** The metrics of the high-level API. The types are structural, so this library does not depend on prom-client. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { type AbortReason, type ProblemCode, SecaggError } from '@secagg/schema';
import { breaksPromise, effectiveBudget } from '../core/round/budget';
import { type LocalRouter } from './local-router';

/** The functions that both classes call. Every result of `createMetrics` from `@secagg/metrics` has them. */
export interface FailureMetrics {
  messageRefused(code: ProblemCode): void;
  roundFailed(code: ProblemCode): void;
  roundImplausible(cluster: string): void;
  /** Registers the function that updates the gauges before each scrape. */
  beforeScrape?(update: () => void): void;
}

/** A router's budget as epsilons. `usedRatio` is the share that is spent, measured in rho. */
export interface BudgetGauges {
  readonly spent: number;
  readonly remaining: number;
  readonly request: number;
  readonly usedRatio: number;
  readonly protects: 'window' | 'event';
}

/** The functions that a node calls. The result of `createMetrics({ app: 'router-node' })` has them. */
export interface NodeMetrics extends FailureMetrics {
  privacyBudget?(budgetsByCluster: ReadonlyMap<string, BudgetGauges>): void;
}

/** The functions that a coordinator calls. The result of `createMetrics({ app: 'coordinator' })` has them. */
export interface AggregationMetrics extends FailureMetrics {
  contributionAccepted(cluster: string, seconds: number): void;
  contributionChecked(seconds: number): void;
  roundCompleted(cluster: string, seconds: number, participants: number, rate: number): void;
  roundUnpublished?(cluster: string): void;
  nodesActive?(count: number): void;
  nodesMissing?(count: number): void;
  certificatesDue?(count: number): void;
  committee?(counts: { readonly seats: number; readonly answering: number; readonly quorum: number }): void;
}

const FAILURE_FUNCTIONS = ['messageRefused', 'roundFailed', 'roundImplausible'] as const;
const FUNCTIONS = {
  'router-node': FAILURE_FUNCTIONS,
  coordinator: [...FAILURE_FUNCTIONS, 'contributionAccepted', 'contributionChecked', 'roundCompleted'],
} as const;

/** @throws SecaggError `invalid` if a function is missing, which would otherwise fail in the middle of a round. */
export function checkMetrics(metrics: Partial<AggregationMetrics> | undefined, app: keyof typeof FUNCTIONS): void {
  if (metrics === undefined || FUNCTIONS[app].every((name) => typeof metrics?.[name] === 'function')) return;
  const problem = `invalid metrics: expected the result of createMetrics({ app: '${app}' })`;
  throw new SecaggError('invalid', problem, { path: 'metrics' });
}

/** Returns the code under which an error is counted. An error of a callback, such as `save`, is `internal`. */
export const getErrorCode = (error: unknown): ProblemCode => (error instanceof SecaggError ? error.code : 'internal');

/** Returns the code under which an aborted round is counted, which is the same as in the services. */
export const getAbortCode = (reason: AbortReason | 'committee_unavailable'): ProblemCode =>
  reason === 'insufficient_participants' || reason === 'policy' ? reason : 'committee_unavailable';

/** Returns a router's budget by cluster. It is empty before the first contribution, whose round supplies the delta. */
export function describeBudget(router: LocalRouter, nowMs: number): Map<string, BudgetGauges> {
  const { state, limits } = router;
  const deltaInverse = router.findDeltaInverse();
  if (deltaInverse === undefined) return new Map();
  const delta = 1 / deltaInverse;
  const [policy] = state.view.policy.clusters;
  const budget = effectiveBudget(limits, policy);
  const { spentUnits, remainingUnits, requestUnits, protects } = ledgerBalance(state.ledger, budget, nowMs);
  const toEpsilon = (units: number): number => rhoToEpsilon(unitsToRho(units), delta);
  const hadExactRound = breaksPromise(state.exact, budget, nowMs) !== undefined;
  const [spent, request] = [spentUnits, requestUnits].map((units) => (hadExactRound ? Infinity : toEpsilon(units)));
  const usedRatio = spentUnits / budget.units;
  return new Map([[policy.cluster, { spent, remaining: toEpsilon(remainingUnits), request, usedRatio, protects }]]);
}
