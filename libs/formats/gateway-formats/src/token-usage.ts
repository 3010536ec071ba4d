/** Reconciles the token counts and the cost of a call, because reporters disagree on whether totals include their parts. */
import { type RewardObservation } from '@secagg/schema';
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';
import { countOutputTokens } from '@secagg/schema/internal/signal/token-counts';
import { asNumber, asObject, type JsonObject } from './json-values';
import { type ReportedUsage } from './rows';

/** The counts as a reporter states them, in which 0 means unknown. `input` and `output` may exclude their parts. */
interface StatedTokens extends TokenUsage {
  readonly reasoning: number;
  readonly total: number;
}

type ReportedTokens = Partial<Record<keyof StatedTokens, unknown>>;

const MAX_COUNT = 1e9;

/** Reads a number of tokens or an amount of money. A value that is missing or impossible becomes 0. */
export function readCount(value: unknown): number {
  const count = asNumber(value) ?? 0;
  return count > 0 && count <= MAX_COUNT ? count : 0;
}

const isInvalidCount = (count: number | undefined): boolean =>
  count !== undefined && !(Number.isInteger(count) && count === readCount(count));

/** Returns counts in which the input includes the cache, and the output includes reasoning. */
export function toTokenUsage(reported: ReportedTokens): TokenUsage {
  const stated: StatedTokens = {
    input: readCount(reported.input),
    output: readCount(reported.output),
    cacheRead: readCount(reported.cacheRead),
    cacheWrite: readCount(reported.cacheWrite),
    reasoning: readCount(reported.reasoning),
    total: readCount(reported.total),
  };
  const { output, cacheRead, cacheWrite, total } = stated;
  const input = stated.input + countOmittedCache(stated);
  // These tokens appear only in the total. If the input is unknown, they may be the prompt itself.
  const remainder = stated.input > 0 ? Math.max(0, total - input - output) : 0;
  const omittedReasoning = countOmittedReasoning(stated, remainder);
  // The rest of the remainder is input, such as the results of Gemini's built-in tools.
  const omittedInput = Math.max(0, remainder - omittedReasoning);
  return { input: input + omittedInput, output: output + omittedReasoning, cacheRead, cacheWrite };
}

/**
 * Returns the number of tokens by which a call's cost is divided, or undefined if the size of the prompt is unknown.
 * @param usage the reconciled counts
 * @returns NaN if the stated total is not a count, or if the report has no total and a part is not a count
 */
export function countTokens(usage: TokenUsage, { input, output, total }: ReportedTokens): number | undefined {
  const hasTotal = asNumber(total) !== undefined;
  const first = asNumber(hasTotal ? total : input);
  const second = hasTotal ? undefined : asNumber(output);
  if (isInvalidCount(first) || isInvalidCount(second)) return NaN;
  if (usage.input > 0 || readCount(total) > 0) return Math.max(readCount(total), usage.input + usage.output);
  return (first ?? second) !== undefined && usage.output === 0 ? 0 : undefined;
}

/** Returns the cached tokens if the stated input excludes them, as Anthropic's does, and otherwise 0. */
function countOmittedCache({ input, output, cacheRead, cacheWrite, reasoning, total }: StatedTokens): number {
  const cached = cacheRead + cacheWrite;
  // A part cannot exceed the whole.
  if (cached > input) return cached;
  // The total may exceed the input and output by the cache alone, or by the cache, the reasoning and possibly more.
  const excess = total - input - output;
  return excess === cached || excess >= cached + reasoning ? cached : 0;
}

/**
 * Returns the tokens of reasoning that the stated output excludes.
 * @param remainder the tokens that appear only in the total
 */
function countOmittedReasoning({ output, reasoning }: StatedTokens, remainder: number): number {
  // A part cannot exceed the whole.
  if (reasoning > output) return reasoning;
  // Some providers count reasoning only in the total. A remainder above the stated reasoning has another cause.
  return reasoning === 0 || remainder <= reasoning ? remainder : 0;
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
  // Only Anthropic's API has these two fields without `prompt_tokens`, and its `input_tokens` excludes them.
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
  // The provider's bill is unknown, unless the gateway's cost exceeds the fee and so includes that bill.
  return gatewayUsd > usd ? gatewayUsd : 0;
}

const findUsage = (payload: JsonObject): JsonObject =>
  asObject(asObject(payload.metadata)?.usage_object) ?? asObject(asObject(payload.response)?.usage) ?? {};

/** Reads the cost of a call from LiteLLM's logging payload. */
export const readPayloadCost = (payload: JsonObject): number =>
  readBilledCost(payload.response_cost, findUsage(payload));

/** Returns true if the user has brought a provider key, so that OpenRouter's own cost is only a fee. */
export const paysOnlyFee = (payload: JsonObject): boolean => findUsage(payload).is_byok === true;

/** Reads the token counts of a call from LiteLLM's logging payload. */
export function readPayloadUsage(payload: JsonObject): TokenUsage {
  const usage = findUsage(payload);
  const { prompt_tokens: input, completion_tokens: output = usage.completion_tokens, total_tokens: total } = payload;
  return toTokenUsage({ input, output, total, ...readUsageDetails(usage) });
}

/** Returns the result of {@link countTokens} for LiteLLM's logging payload. */
export function countPayloadTokens(payload: JsonObject): number | undefined {
  const { prompt_tokens: input, completion_tokens: output, total_tokens: total } = payload;
  return countTokens(readPayloadUsage(payload), { input, output, total });
}

/** Returns true if LiteLLM's logging payload counts tokens of audio or images in the output. */
export function hasMediaTokens(payload: JsonObject): boolean {
  const details = asObject(findUsage(payload).completion_tokens_details);
  return readCount(details?.audio_tokens) + readCount(details?.image_tokens) > 0;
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
