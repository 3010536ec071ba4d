/** The outcomes of model calls, as the pipeline receives them. */
import { groupBy } from '@secagg/priors/internal/helpers';
import { type FailureCause } from '../schemas';

/** The outcome of one attempt to call a model. */
export interface CallOutcome {
  readonly model: string;
  /** Selects the normal failure rate that the outcome is compared with. */
  readonly task?: string | undefined;
  /** The same id as `caller` in routing requests. */
  readonly caller?: string | undefined;
  /** Undefined if the call succeeded. */
  readonly failure?: FailureCause | undefined;
  /** Undefined if the call was not timed. */
  readonly latencyMs?: number | undefined;
  /** If undefined, the call is assumed to have finished when it was reported. */
  readonly endedAtMs?: number | undefined;
  /** Identifies the attempt, so that a replayed report is ignored. */
  readonly id?: string | undefined;
  /** True if the call was also added to the local statistics that priors are computed from. */
  readonly isInPriors?: boolean | undefined;
  /** The caller's key in your local statistics, such as a keyed hash. It is returned in `OutageFailures`. */
  readonly callerKey?: string | undefined;
  /** The same for all attempts of one request, so that a request that every model rejects counts against none. */
  readonly requestId?: string | undefined;
  /** The time until a successful stream delivered its first content. */
  readonly firstContentMs?: number | undefined;
  /** Set it together with `failure` if the call got no answer. The failure then counts only after an unusual wait. */
  readonly silence?: Silence | undefined;
}

/** A call that the caller abandoned, or that is still waiting. */
export interface Silence {
  /** How long the call had received no content. */
  readonly waitedMs: number;
  /** True if the wait is comparable to `firstContentMs`, and not to the duration of whole calls. */
  readonly isStream?: boolean | undefined;
  /** True if the call is still waiting. */
  readonly isPending?: boolean | undefined;
}

/** Failures that were added to the local statistics, but belong to an outage and do not describe the model. */
export interface OutageFailures {
  readonly model: string;
  readonly task: string;
  /** The `callerKey` of the failures, if the incident concerned only one caller. */
  readonly callerKey?: string | undefined;
  /** The start of the hour in which the failures were reported. */
  readonly hourMs: number;
  /** The number of failures, and the sum and the sum of squares of their latencies in seconds. */
  readonly count: number;
  readonly sum: number;
  readonly squares: number;
  /** The number of these failures that had no latency. Absent if it is 0. */
  readonly untimed?: number | undefined;
}

/**
 * Older outcomes in a batch can be dropped, because the newer ones would push them out of a breaker's window anyway.
 */
const MAX_OUTCOMES_PER_MODEL = 256;

/**
 * Prepares a batch for `RoutingPipeline.record`: orders the outcomes of each model and retains the latest 256.
 *
 * Outcomes without a time have no meaningful order, because an import may be sorted by result. Their failures are
 * spread evenly among the successes, so that only the failure rate of the batch matters.
 */
export function condenseOutcomes(outcomes: readonly CallOutcome[]): CallOutcome[] {
  return [...groupBy(outcomes, ({ model }) => model).values()].flatMap((group) => {
    const timed = group.filter(({ endedAtMs }) => endedAtMs !== undefined);
    const untimed = group.filter(({ endedAtMs }) => endedAtMs === undefined);
    timed.sort((a, b) => (a.endedAtMs ?? 0) - (b.endedAtMs ?? 0));
    return [...timed, ...spreadFailures(untimed)].slice(-MAX_OUTCOMES_PER_MODEL);
  });
}

function spreadFailures(outcomes: readonly CallOutcome[]): CallOutcome[] {
  const failures = outcomes.filter(({ failure }) => failure !== undefined);
  const successes = outcomes.filter(({ failure }) => failure === undefined);
  let placed = 0;
  return outcomes.map((_, index) =>
    placed < Math.round(((index + 1) * failures.length) / outcomes.length)
      ? failures[placed++]
      : successes[index - placed],
  );
}
