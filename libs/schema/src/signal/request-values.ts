/** Derives the values of a request that are not fields of its observation. */
import { type RewardObservation } from './observation';
import { countOutputTokens, countTotalTokens, type TokenCounts } from './token-counts';

/** The latency of a shorter answer is mostly the wait for its first token. */
export const MIN_SPEED_TOKENS = 100;

/** Returns a request's cost in USD per token, or undefined unless it has both a cost and a positive token count. */
export function costPerToken(observation: Pick<RewardObservation, 'cost_usd'> & TokenCounts): number | undefined {
  const { cost_usd: cost } = observation;
  const tokens = countTotalTokens(observation);
  return cost === undefined || tokens === undefined || tokens === 0 ? undefined : cost / tokens;
}

/** Returns the output tokens per second of the whole call, or undefined unless it succeeded with a long answer. */
export function computeSpeed(observation: RewardObservation): number | undefined {
  const { success, latency_s: latency = 0 } = observation;
  const tokens = countOutputTokens(observation) ?? 0;
  // A latency of 0 also means that the call was not timed.
  return success && latency > 0 && tokens >= MIN_SPEED_TOKENS ? tokens / latency : undefined;
}
