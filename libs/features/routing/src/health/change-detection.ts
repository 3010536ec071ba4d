/**
 * Detects that a model has started to fail more often than it normally does.
 *
 * The test is the CUSUM procedure for Bernoulli trials (E. S. Page, "Continuous inspection schemes", Biometrika 41,
 * 1954). Each call contributes the log-likelihood ratio of "incident" against "normal". An incident is detected when
 * the sum over some suffix of the calls reaches a threshold h. At the normal failure rate, the expected number of calls
 * before a false alarm is at least e^h (G. Lorden, Annals of Mathematical Statistics 42, 1971, theorem 2).
 */
import { type CallOutcome } from './outcomes';

/** A call as a breaker sees it. */
export interface Call extends Pick<CallOutcome, 'task' | 'failure' | 'firstContentMs' | 'callerKey'> {
  /** For a call that was not timed, this is 0, which only places its start. */
  readonly latencyMs: number;
  readonly isUntimed?: boolean;
  /**
   * True if the call is in the local statistics and no `OutageLedger` has recorded it yet. Two breakers can hold the
   * same call, and this flag prevents it from being subtracted twice.
   */
  isInPriors: boolean;
  /** The keyed hash of the caller id. */
  readonly caller: string | undefined;
  readonly endedAtMs: number;
  readonly reportedAtMs: number;
  /** The probability that such a call fails when there is no incident. */
  readonly normalRate: number;
  /**
   * A later answer that takes this long shows that the model was slow and not silent. The failure is then retracted.
   */
  readonly excusedByMs?: number | undefined;
  /** True if `excusedByMs` applies to the time until the first content, and not to the duration of a call. */
  readonly isStream?: boolean;
}

/**
 * The minimum normal failure rate. Even reliable models are assumed to fail this often, so that a short burst of errors
 * is not an incident.
 */
export const MIN_NORMAL_RATE = 0.04;
/** The alternative hypothesis: this share of the calls that would normally succeed fails. */
const INCIDENT_LOSS = 0.33;
/** At the minimum normal rate, five consecutive failures reach this threshold. */
const THRESHOLD = 9.5;
/**
 * For a model that often fails, a run of failures counts as an incident only if it meets both this length and this
 * probability threshold.
 */
const MIN_RUN_LENGTH = 10;
const MAX_RUN_PROBABILITY = 1e-3;

/** The evidence against an incident that one success provides. It does not depend on the normal rate. */
export const SUCCESS_EVIDENCE = -Math.log(1 - INCIDENT_LOSS);

/** Returns the log-likelihood ratio of a call: positive for a failure, negative for a success. */
export const weighCall = ({ failure, normalRate }: Call): number =>
  failure ? Math.log(1 + (INCIDENT_LOSS * (1 - normalRate)) / normalRate) : -SUCCESS_EVIDENCE;

/** Returns the suffix of `calls` (oldest first) with the most evidence of an incident. It may be empty. */
export function findSuspectCalls(calls: readonly Call[]): { calls: Call[]; evidence: number } {
  let sum = 0;
  let evidence = 0;
  let start = calls.length;
  for (let index = calls.length - 1; index >= 0; index--) {
    sum += weighCall(calls[index]);
    if (sum > evidence) {
      evidence = sum;
      start = index;
    }
  }
  return { calls: calls.slice(start), evidence };
}

/** Returns true if the latest of `calls` (oldest first) show an incident. */
export function showsIncident(calls: readonly Call[]): boolean {
  if (findSuspectCalls(calls).evidence >= THRESHOLD) return true;
  let length = 0;
  let probability = 1;
  for (let index = calls.length - 1; index >= 0 && calls[index].failure; index--) {
    length += 1;
    probability *= calls[index].normalRate;
  }
  return length >= MIN_RUN_LENGTH && probability <= MAX_RUN_PROBABILITY;
}

/** Returns true if the calls show an incident even after removing the calls of any single caller. */
export function showsSharedIncident(calls: readonly Call[]): boolean {
  if (!showsIncident(calls)) return false;
  const callers = new Set(calls.flatMap(({ failure, caller }) => (failure && caller !== undefined ? [caller] : [])));
  return [...callers].every((excluded) => showsIncident(calls.filter(({ caller }) => caller !== excluded)));
}
