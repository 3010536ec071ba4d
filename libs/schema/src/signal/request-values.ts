/** Derives the values of a request that are not fields of its observation. */
import { type RewardObservation } from './observation';

/** The latency of a shorter answer is mostly the wait for its first token. */
export const MIN_SPEED_TOKENS = 100;

type TokenCounts = Pick<RewardObservation, Extract<keyof RewardObservation, `${string}tokens`>>;

/** Returns the length of the answer including reasoning. A part cannot exceed the whole, so it is then an addition. */
export function countOutputTokens(observation: TokenCounts): number | undefined {
  const { output_tokens: output, reasoning_tokens: reasoning = 0 } = observation;
  return output !== undefined && reasoning > output ? output + reasoning : output;
}

/** Returns the stated total, or else the sum of both lengths. A cache that exceeds the input is an addition to it. */
export function countTotalTokens(observation: TokenCounts): number | undefined {
  const { tokens, input_tokens: input } = observation;
  if (tokens !== undefined || input === undefined) return tokens;
  const output = countOutputTokens(observation);
  const cached = (observation.cache_read_tokens ?? 0) + (observation.cache_write_tokens ?? 0);
  return output === undefined ? undefined : input + output + (cached > input ? cached : 0);
}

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
