/** Derives the totals of a request's tokens from the counts that its observation states. */

type CountName = 'tokens' | `${'input' | 'output' | 'cache_read' | 'cache_write' | 'reasoning'}_tokens`;
export type TokenCounts = { readonly [Name in CountName]?: number | undefined };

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
