/** Reconciles the token counts and the cost of a call, because reporters disagree on whether totals include their parts. */
import { type RewardObservation } from '@secagg/schema';
import { countOutputTokens, type TokenUsage } from '@secagg/schema/internal';
import { asNumber, asObject, type JsonObject } from './json-values';
import { type ReportedUsage } from './rows';

type ReportedTokens = Partial<Record<keyof TokenUsage | 'reasoning' | 'total', unknown>>;

export function readCount(value: unknown): number {
  const count = asNumber(value) ?? 0;
  return count > 0 && count <= 1e9 ? count : 0;
}

/** A count that is missing or impossible becomes 0. */
export function toTokenUsage(reported: ReportedTokens): TokenUsage {
  const { input: prompt, output: answer, cacheRead: read, cacheWrite: write } = reported;
  const counts = [prompt, answer, read, write, reported.reasoning, reported.total].map(readCount);
  const [input, output, cacheRead, cacheWrite, reasoning, total] = counts;
  const cached = cacheRead + cacheWrite;
  const unexplained = total - input - output;
  // Anthropic's own count of the input excludes the cache. Some providers count reasoning only in the total.
  const wholeInput =
    cached > input || unexplained >= cached + reasoning || unexplained === cached ? input + cached : input;
  const remainder = input > 0 ? Math.max(0, total - wholeInput - output) : 0;
  // A remainder above the stated reasoning is input, such as the results of Gemini's built-in tools.
  const possibleReasoning = reasoning === 0 || remainder <= reasoning ? remainder : 0;
  const addedOutput = reasoning > output ? reasoning : possibleReasoning;
  const addedInput = Math.max(0, remainder - addedOutput);
  return { input: wholeInput + addedInput, output: output + addedOutput, cacheRead, cacheWrite };
}

/** Reads the details of a usage object in the format of OpenAI's chat or Responses API, or of Anthropic's API. */
export function readUsageDetails(usage: JsonObject): ReportedTokens {
  const input = asObject(usage.prompt_tokens_details ?? usage.input_tokens_details);
  const output = asObject(usage.completion_tokens_details ?? usage.output_tokens_details);
  return {
    cacheRead: usage.cache_read_input_tokens || input?.cached_tokens,
    cacheWrite: usage.cache_creation_input_tokens || input?.cache_creation_tokens || input?.cache_write_tokens,
    reasoning: output?.reasoning_tokens,
  };
}

/** Reads the `usage` of a response, in any of the formats of {@link readUsageDetails}. */
export function readResponseUsage(usage: JsonObject): TokenUsage {
  const { total_tokens: total, cache_read_input_tokens: read, cache_creation_input_tokens: write } = usage;
  const input = usage.prompt_tokens ?? readCount(usage.input_tokens) + readCount(read) + readCount(write);
  const output = usage.completion_tokens ?? usage.output_tokens;
  return toTokenUsage({ input, output, total, ...readUsageDetails(usage) });
}

/**
 * Returns a call's whole cost, or 0 if it is unknown. If the user brings a provider key, OpenRouter's `cost` is only
 * its fee, and the provider bills the rest.
 * @param gatewayCost the cost that the gateway reported outside `usage`
 */
export function readBilledCost(gatewayCost: unknown, usage: JsonObject): number {
  const gatewayUsd = readCount(gatewayCost);
  const usd = readCount(usage.cost);
  if (usage.is_byok !== true) return gatewayUsd || usd;
  const upstreamUsd = readCount(asObject(usage.cost_details)?.upstream_inference_cost);
  if (upstreamUsd > 0) return Math.max(gatewayUsd, usd + upstreamUsd);
  return gatewayUsd > usd ? gatewayUsd : 0;
}

const findUsage = (payload: JsonObject): JsonObject =>
  asObject(asObject(payload.metadata)?.usage_object) ?? asObject(asObject(payload.response)?.usage) ?? {};

export const readPayloadCost = (payload: JsonObject): number =>
  readBilledCost(payload.response_cost, findUsage(payload));

export function readPayloadUsage(payload: JsonObject): TokenUsage {
  const usage = findUsage(payload);
  const { prompt_tokens: input, completion_tokens: output = usage.completion_tokens, total_tokens: total } = payload;
  return toTokenUsage({ input, output, total, ...readUsageDetails(usage) });
}

/** The size of the prompt is known only if the observation has both the total and the length of the answer. */
export function readObservationUsage(observation: RewardObservation): TokenUsage | undefined {
  const output = countOutputTokens(observation);
  if (output === undefined) return undefined;
  const { tokens = 0, cache_read_tokens: cacheRead, cache_write_tokens: cacheWrite } = observation;
  return toTokenUsage({ input: tokens - output, output, cacheRead, cacheWrite });
}

/** Returns the number of tokens in a call's answer, or undefined if the call has several answers. */
export const readAnswerLength = (call: ReportedUsage | undefined): number | undefined =>
  call?.hasSeveralChoices ? undefined : call?.usage?.output;

/** Adds the length of the answer, from which a round derives the speed. A plain observation states its own. */
export function addOutputTokens(observation: RewardObservation, call: ReportedUsage | undefined): RewardObservation {
  const length = readAnswerLength(call);
  return length && observation.output_tokens === undefined
    ? { ...observation, output_tokens: Math.round(length) }
    : observation;
}
