/** The metrics of the high-level API. The types are structural, so this library does not depend on prom-client. */
import { type AbortReason, type ProblemCode, SecaggError } from '@secagg/schema';

/** The functions that count failures. Every result of `createMetrics` from `@secagg/metrics` has them. */
export interface FailureMetrics {
  messageRefused(code: ProblemCode): void;
  roundFailed(code: ProblemCode): void;
  roundImplausible(cluster: string): void;
}

/** The functions that a coordinator calls. The result of `createMetrics({ app: 'coordinator' })` has them. */
export interface AggregationMetrics extends FailureMetrics {
  contributionAccepted(cluster: string, seconds: number): void;
  contributionChecked(seconds: number): void;
  roundCompleted(cluster: string, seconds: number, participants: number, rate: number): void;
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
