/**
 * The attribute names of model calls in OpenTelemetry's current and earlier conventions, LiteLLM, OpenInference,
 * OpenLLMetry, the Vercel AI SDK and Langfuse.
 */
import { type TokenUsage } from '@secagg/priors/internal';
import { asNumber, asObject, asText, type JsonObject } from '../fields';
import { isCallType } from '../litellm';
import { readCount, readUsageDetails, toTokenUsage } from '../token-usage';
import { type Attributes, findScalar, readStructure } from './format';

/** The standard attribute for a span's instrumentation scope, which span-context.ts adds. */
export const SCOPE_ATTRIBUTE = 'otel.scope.name';
/** The name of the default tracer of `@ai-sdk/otel`. */
export const AI_SDK_SCOPE = 'gen_ai';
/** The prefix of the runtime context in `ai` 7. */
export const CONTEXT_PREFIX = 'ai.settings.context.';

/** In each list, the first attribute that the span has is used. */
export const NAMES = {
  model: [
    'gen_ai.request.model',
    'llm.request.model',
    'llm.model_name',
    'langfuse.observation.model.name',
    'ai.model.id',
    'gen_ai.response.model',
    'llm.response.model',
  ],
  cost: ['litellm.cost.total', 'gen_ai.cost.total_cost', 'gen_ai.usage.cost', 'llm.cost.total'],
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
  key: ['metadata.user_api_key_hash'],
} as const;

const OPERATIONS: ReadonlySet<unknown> = new Set(['chat', 'text_completion', 'generate_content']);

/** Returns false for spans of embeddings, agents, tools and workflows, which may also name a model and a provider. */
export function isModelCall(attributes: Attributes): boolean {
  const kind = attributes.get('openinference.span.kind');
  if (kind !== undefined) return kind === 'LLM';
  // The span of `generateText` covers all steps and retries. Each call to the provider has a child span.
  const vercelOperation = attributes.get('ai.operationId');
  if (typeof vercelOperation === 'string') return /\.do(Generate|Stream)$/.test(vercelOperation);
  const operation = findScalar(attributes, ['gen_ai.operation.name', 'llm.request.type']);
  if (operation !== undefined)
    return typeof operation === 'string' && (OPERATIONS.has(operation) || isCallType(operation));
  if (attributes.has('traceloop.span.kind') || findScalar(attributes, NAMES.model) === undefined) return false;
  return (
    attributes.get('langfuse.observation.type') === 'generation' ||
    findScalar(attributes, ['gen_ai.system', ...NAMES.output]) !== undefined
  );
}

/** `ai` 7 always names the provider. `LegacyOpenTelemetry` exports the spans of `ai` 6, whatever its tracer is called. */
export const isFromAi7 = (attributes: Attributes): boolean =>
  attributes.get(SCOPE_ATTRIBUTE) === AI_SDK_SCOPE &&
  attributes.has('gen_ai.provider.name') &&
  !attributes.has('ai.operationId');

/** The Vercel AI SDK and Langfuse put a prefix before the attributes that the application sets. */
export const withMetadataPrefixes = (name: string): string[] =>
  ['', 'ai.telemetry.metadata.', CONTEXT_PREFIX, 'langfuse.observation.metadata.', 'langfuse.trace.metadata.'].map(
    (prefix) => prefix + name,
  );

/** Each value is undefined if the span lacks it, and NaN if it is not a number. */
export interface Usage {
  readonly input: number | undefined;
  readonly output: number | undefined;
  readonly tokens: number | undefined;
  readonly costUsd: number | undefined;
}

export function readUsage(attributes: Attributes): Usage {
  const read = (names: readonly string[]): number | undefined => asNumber(findScalar(attributes, names));
  const langfuse = asObject(readStructure(attributes, 'langfuse.observation.usage_details')) ?? {};
  const langfuseCost = asObject(readStructure(attributes, 'langfuse.observation.cost_details')) ?? {};
  const { cacheRead, cacheWrite } = readCacheCounts(attributes, langfuse);
  const reported = read(NAMES.input) ?? asNumber(langfuse.input ?? langfuse.prompt_tokens ?? langfuse.input_tokens);
  const input =
    reported !== undefined && excludesCache(attributes, langfuse) ? reported + cacheRead + cacheWrite : reported;
  const output =
    read(NAMES.output) ?? asNumber(langfuse.output ?? langfuse.completion_tokens ?? langfuse.output_tokens);
  const sum = (a?: number, b?: number) => (a === undefined && b === undefined ? undefined : (a ?? 0) + (b ?? 0));
  return {
    input,
    output,
    // Langfuse's input and output exclude cached and reasoning tokens, so its total comes first.
    tokens: asNumber(langfuse.total ?? langfuse.total_tokens) ?? sum(input, output) ?? read(NAMES.tokens),
    costUsd:
      read(NAMES.cost) ??
      asNumber(langfuseCost.total) ??
      sum(asNumber(langfuseCost.input), asNumber(langfuseCost.output)),
  };
}

/** Returns true if the span's format omits cached tokens from the input. The counts themselves cannot show this. */
function excludesCache(attributes: Attributes, langfuse: JsonObject): boolean {
  // OpenLLMetry for JavaScript copies Anthropic's counts. Its Python version adds them up, under the same names.
  if (attributes.get(SCOPE_ATTRIBUTE) === '@traceloop/instrumentation-anthropic') return true;
  // `ai` 5 also copies them. Later versions have `inputTokenDetails`.
  if (attributes.has('ai.usage.cachedInputTokens') && !attributes.has('ai.usage.inputTokenDetails.cacheReadTokens'))
    return asText(attributes.get('ai.model.provider'))?.startsWith('anthropic') === true;
  // Langfuse also accepts Anthropic's usage object, which has no details, unlike that of OpenAI's Responses API.
  return (
    findScalar(attributes, NAMES.input) === undefined &&
    'input_tokens' in langfuse &&
    !('input_tokens_details' in langfuse)
  );
}

function readCacheCounts(attributes: Attributes, langfuse: JsonObject): Pick<TokenUsage, 'cacheRead' | 'cacheWrite'> {
  const details = readUsageDetails(langfuse);
  const read = langfuse.input_cached_tokens ?? langfuse.input_cache_read ?? details.cacheRead;
  const write =
    langfuse.input_cache_write_tokens ??
    langfuse.input_cache_creation_tokens ??
    langfuse.input_cache_creation ??
    details.cacheWrite;
  return {
    cacheRead: readCount(findScalar(attributes, NAMES.cacheRead) ?? read),
    cacheWrite: readCount(findScalar(attributes, NAMES.cacheWrite) ?? write),
  };
}

/** Langfuse subtracts every detail from `input` and `output`, and reports it under a name that contains that word. */
function sumLangfuseCounts(langfuse: JsonObject, cached: number): Pick<TokenUsage, 'input' | 'output'> {
  const [input, output] = ['input', 'output'].map((side) =>
    Object.entries(langfuse).reduce((sum, [name, count]) => sum + (name.includes(side) ? readCount(count) : 0), 0),
  );
  // A provider's details can overlap, such as text and cached tokens, so the total limits their sum.
  const limit = (readCount(langfuse.total) || Infinity) - output;
  return { input: Math.max(readCount(langfuse.input) + cached, Math.min(input, limit)), output };
}

/** Returns the counts that determine a call's price and speed. The prompt's are 0 if they contradict each other. */
export function readSpanUsage(attributes: Attributes): TokenUsage {
  const { input, output, tokens } = readUsage(attributes);
  const langfuse = asObject(readStructure(attributes, 'langfuse.observation.usage_details')) ?? {};
  const cache = readCacheCounts(attributes, langfuse);
  const cached = cache.cacheRead + cache.cacheWrite;
  if (langfuse.input !== undefined && findScalar(attributes, NAMES.input) === undefined)
    return { ...sumLangfuseCounts(langfuse, cached), ...cache };
  const total = readCount(findScalar(attributes, NAMES.tokens) ?? tokens);
  const reasoning = findScalar(attributes, NAMES.reasoning) ?? readUsageDetails(langfuse).reasoning;
  if (cached > Math.max(readCount(input), total - readCount(output))) return toTokenUsage({ output, reasoning });
  return toTokenUsage({ input, output, total, reasoning, ...cache });
}
