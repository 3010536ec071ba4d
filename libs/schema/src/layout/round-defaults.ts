/** The defaults of a cluster's catalogue, schedule and minimum. */
import { DAY_MS, HOUR_MS } from '../time-units';

/**
 * The tasks for a cluster that lists none. They match the request types of LiteLLM's adaptive router, so priors need no
 * mapping there.
 */
export const DEFAULT_TASKS = [
  'code_generation',
  'code_understanding',
  'technical_design',
  'analytical_reasoning',
  'writing',
  'factual_lookup',
  'general',
] as const;

/** The round plan that `secagg fleet init` configures (docs/design/adr/0321-rounds-are-daily.md). */
export const DEFAULT_ROUND_PLAN = {
  /** The cost of a round, unless the policy requires a smaller epsilon. */
  epsilon: 0.5,
  /** The time between scheduled rounds. */
  intervalMs: DAY_MS,
  /** The shortest period that the policy signs. The first round is due after this time. */
  periodMs: 6 * HOUR_MS,
} as const;

/**
 * Returns the `observationRetentionHours` to advise for a period. It allows for one failed round, and for the default
 * schedule, whose rounds are further apart than the signed period.
 */
export const getRetentionHours = (periodMs: number): number =>
  Math.ceil((2 * Math.max(periodMs, DEFAULT_ROUND_PLAN.intervalMs)) / HOUR_MS);

/**
 * Returns the minimum number of routers for a round, given the participants of the previous one. The minimum allows for
 * a tenth of them to be absent, and for at least two.
 */
export const getAdaptiveMinimum = (participants: number): number =>
  participants - Math.max(2, Math.floor(participants / 10));
