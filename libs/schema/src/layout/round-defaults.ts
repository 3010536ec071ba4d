/** The defaults of a cluster's catalogue, schedule and minimum. */
import { HOUR_MS } from '../time-units';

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

/** The round plan that `secagg fleet init` configures, unless the policy requires a smaller epsilon. */
export const DEFAULT_ROUND_PLAN = { epsilon: 0.5, intervalMs: 6 * HOUR_MS } as const;

/**
 * Returns the minimum number of routers for a round, given the participants of the previous one. The minimum allows for
 * a tenth of them to be absent, and for at least two.
 */
export const getAdaptiveMinimum = (participants: number): number =>
  participants - Math.max(2, Math.floor(participants / 10));
