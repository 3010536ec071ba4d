/**
 * The attribute names of model calls in OpenTelemetry's current and earlier conventions, LiteLLM, OpenInference,
 * OpenLLMetry, the Vercel AI SDK and Langfuse.
 */
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';
import { asNumber } from '../fields';
import { type Attributes, findScalar } from './format';

/** The standard attribute for a span's instrumentation scope, which span-context.ts adds. */
export const SCOPE_ATTRIBUTE = 'otel.scope.name';
/** The name of the default tracer of `@ai-sdk/otel`. */
export const AI_SDK_SCOPE = 'gen_ai';
/** The prefix of the runtime context in `ai` 7. */
export const CONTEXT_PREFIX = 'ai.settings.context.';

const REQUEST_MODEL = [
  'gen_ai.request.model',
  'llm.request.model',
  'llm.request.model_name',
  'llm.model_name',
  'langfuse.observation.model.name',
  'ai.model.id',
] as const;

/** In each list, the first attribute that the span has is used. */
export const NAMES = {
  requestModel: REQUEST_MODEL,
  model: [...REQUEST_MODEL, 'gen_ai.response.model', 'llm.response.model', 'llm.response.model_name'],
  provider: [
    'gen_ai.provider.name',
    'gen_ai.system',
    'gen_ai.model.provider',
    'llm.provider',
    'llm.system',
    'llm.vendor',
    'ai.model.provider',
  ],
  cost: [
    'litellm.cost.total',
    'gen_ai.cost.total_cost',
    'gen_ai.usage.cost',
    'gen_ai.usage.total_cost',
    'llm.cost.total',
  ],
  input: [
    'gen_ai.usage.input_tokens',
    'gen_ai.usage.prompt_tokens',
    'llm.usage.prompt_tokens',
    'llm.token_count.prompt',
    'ai.usage.inputTokens',
  ],
  output: [
    'gen_ai.usage.output_tokens',
    'gen_ai.usage.completion_tokens',
    'llm.usage.completion_tokens',
    'llm.token_count.completion',
    'ai.usage.outputTokens',
  ],
  cacheRead: [
    'gen_ai.usage.cache_read.input_tokens',
    'gen_ai.usage.cache_read_input_tokens',
    'llm.token_count.prompt_details.cache_read',
    'ai.usage.inputTokenDetails.cacheReadTokens',
    'ai.usage.cachedInputTokens',
  ],
  cacheWrite: [
    'gen_ai.usage.cache_creation.input_tokens',
    'gen_ai.usage.cache_write.input_tokens',
    'gen_ai.usage.cache_creation_input_tokens',
    'gen_ai.usage.cache_write_input_tokens',
    'llm.token_count.prompt_details.cache_write',
    'ai.usage.inputTokenDetails.cacheWriteTokens',
  ],
  reasoning: [
    'gen_ai.usage.reasoning.output_tokens',
    'gen_ai.usage.reasoning_tokens',
    'llm.usage.reasoning_tokens',
    'llm.token_count.completion_details.reasoning',
    'ai.usage.outputTokenDetails.reasoningTokens',
    'ai.usage.reasoningTokens',
  ],
  tokens: ['gen_ai.usage.total_tokens', 'llm.usage.total_tokens', 'llm.token_count.total', 'ai.usage.totalTokens'],
  requester: ['litellm.end_user.id', 'metadata.user_api_key_end_user_id'],
  key: ['metadata.user_api_key_hash', 'litellm.api_key.hash'],
} as const;

/** The Vercel AI SDK and Langfuse put a prefix before the attributes that the application sets. */
export const withMetadataPrefixes = (name: string): string[] =>
  ['', 'ai.telemetry.metadata.', CONTEXT_PREFIX, 'langfuse.observation.metadata.', 'langfuse.trace.metadata.'].map(
    (prefix) => prefix + name,
  );

/** Each number is undefined if the span lacks it, and NaN if it is unusable. */
export interface Usage {
  readonly input: number | undefined;
  readonly output: number | undefined;
  /** The counts that determine the call's price and speed. All are 0 if the span's counts contradict each other. */
  readonly reconciled: TokenUsage;
  /** The total of the reconciled counts. */
  readonly tokens: number | undefined;
  readonly costUsd: number | undefined;
}

export const readReasoningTokens = (attributes: Attributes): number =>
  asNumber(findScalar(attributes, NAMES.reasoning)) ?? 0;
