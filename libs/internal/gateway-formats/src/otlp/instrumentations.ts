/**
 * Declares how the spans of each instrumentation differ from the conventions. To add one, see docs/design/changes.md,
 * "Add a source of spans". Every rule reads only one span, so that no request changes how another is counted.
 */
import { listFinishReasons } from '../failures';
import { asNumber, asObject, asText, isTrue, type JsonObject } from '../fields';
import { type CallAttempt, type CallTimes } from '../rows';
import { AI_SDK_SCOPE, NAMES, readReasoningTokens, SCOPE_ATTRIBUTE, type Usage } from './conventions';
import { type Attributes, findScalar, readStructure } from './format';
import { linkByParent, linkByPrompt, linkToOwnChildren } from './span-attempt';
import { readErrorType, readFinishReasons } from './span-ending';

export interface CallSpan {
  readonly span: JsonObject;
  readonly attributes: Attributes;
  readonly usage: Usage;
}

export interface Instrumentation {
  /** The names of its tracers. If absent, `matches` alone identifies its spans. */
  readonly scopes?: readonly string[];
  readonly matches?: (attributes: Attributes) => boolean;
  /** Its own names for operations that generate text. They are accepted from any tracer. */
  readonly operations?: readonly string[];
  /** Returns true for a span that looks like a model call, but is not one. */
  readonly isAuxiliary?: (span: JsonObject, attributes: Attributes) => boolean;
  /** Returns true if the span's error is the caller's cancellation, although it is not named so. */
  readonly isCancelled?: (span: JsonObject, attributes: Attributes) => boolean;
  /** Returns true if the caller stopped a call that has neither an error nor a finish reason. */
  readonly isStopped?: (call: CallSpan) => boolean;
  /** Returns true if such a call was not stopped, but accepted for the background. */
  readonly isQueued?: (call: CallSpan) => boolean;
  /** Returns the finish reason of a complete call, if the instrumentation never records one. */
  readonly inferFinishReason?: (call: CallSpan) => string;
  /** Returns true if the model may have begun to answer a stopped call, which is then no sign of a silent model. */
  readonly mayHaveResponded?: (attributes: Attributes) => boolean;
  /** Returns true if a call without an error broke off. */
  readonly isBroken?: (call: CallSpan, finishReasons: readonly unknown[]) => boolean;
  /** Returns true if the token counts show an empty answer. */
  readonly isEmpty?: (call: CallSpan) => boolean;
  /** Returns true if the input count omits cached tokens. The counts themselves cannot show this. */
  readonly excludesCache?: (attributes: Attributes) => boolean;
  /** True if the output count omits reasoning tokens. */
  readonly excludesReasoning?: boolean;
  /** True if several finish reasons can belong to the parts of one answer, and so do not show several choices. */
  readonly hasReasonsPerPart?: boolean;
  /** Links the spans of a call's retries and fallbacks. Otherwise, sibling spans are separate calls. */
  readonly readAttempt?: (span: JsonObject, attributes: Attributes, times: CallTimes) => CallAttempt | undefined;
  /** Returns true for an attempt whose parent span describes a later attempt, and not the same one. */
  readonly isEarlierAttempt?: (attributes: Attributes) => boolean;
  /** True if only a call's last attempt has the cause of its error. */
  readonly recordsOnlyLastCause?: boolean;
}

const STATUS_OK: readonly unknown[] = [1, 'STATUS_CODE_OK'];
const GEMINI_SCOPE = 'opentelemetry.instrumentation.google_genai';
const INTERACTION = 'interactions.create';
const MIN_LIMIT_MARGIN = 16;
const PYDANTIC_ATTEMPT = 'pydantic_ai.model_request.attempt';

const isStream = ({ attributes }: CallSpan): boolean => isTrue(attributes.get('gen_ai.request.stream'));
const hasFirstChunk = (attributes: Attributes): boolean => attributes.has('gen_ai.response.time_to_first_chunk');
const hasStatusOk = ({ span }: CallSpan): boolean => STATUS_OK.includes(asObject(span.status)?.code);
const lacksOutput = ({ usage }: CallSpan): boolean => usage.output === undefined;
const lacksUsage = ({ usage }: CallSpan): boolean => !usage.input && !usage.output;

/** Returns true if OpenInference has assembled a chat stream in which no choice has a finish reason. */
function isUnfinishedChatStream({ attributes }: CallSpan): boolean {
  const response = readStructure(attributes, 'output.value');
  return asObject(response)?.object === 'chat.completion.chunk' && !listFinishReasons(response).some(Boolean);
}

/** Gemini omits a count of 0. The output includes reasoning. */
const hasOnlyReasoned = ({ attributes, usage }: CallSpan): boolean =>
  (usage.output ?? 0) === readReasoningTokens(attributes);

/** The count of an answer that was cut off can be lower than the limit, so this allows a wide margin. */
function mayHaveReachedLimit({ attributes, usage }: CallSpan): boolean {
  const limit = asNumber(attributes.get('gen_ai.request.max_tokens')) ?? Infinity;
  return (usage.output ?? 0) >= Math.min(limit / 2, limit - MIN_LIMIT_MARGIN);
}

/** The first entry that matches a span applies. */
const INSTRUMENTATIONS: Readonly<Record<string, Instrumentation>> = {
  // `LegacyOpenTelemetry` in `ai` 7 also exports these spans, whatever its tracer is called.
  'Vercel AI SDK 5 and 6': {
    matches: (attributes) => attributes.has('ai.operationId'),
    // The reason `other` is also used for any unknown reason, but then the span has usage.
    isBroken: (call, finishReasons) =>
      finishReasons.includes('other') &&
      asText(call.attributes.get('ai.operationId'))?.endsWith('.doStream') === true &&
      lacksOutput(call),
    // Version 5 copies Anthropic's counts. Later versions have `inputTokenDetails`.
    excludesCache: (attributes) =>
      attributes.has('ai.usage.cachedInputTokens') &&
      !attributes.has('ai.usage.inputTokenDetails.cacheReadTokens') &&
      asText(attributes.get('ai.model.provider'))?.startsWith('anthropic') === true,
    readAttempt: linkByPrompt,
  },
  'Vercel AI SDK 7': {
    scopes: [AI_SDK_SCOPE],
    // An application may give its own tracer the same name.
    matches: (attributes) => attributes.has('gen_ai.provider.name'),
    isStopped: lacksOutput,
    readAttempt: (span, _, times) => linkByParent(span, times),
    recordsOnlyLastCause: true,
  },
  "OpenTelemetry's instrumentations for OpenAI, Anthropic and Bedrock": {
    scopes: ['openai', 'anthropic', 'bedrock'].map((provider) => `opentelemetry.instrumentation.genai.${provider}`),
    // Usage is no evidence of a complete stream, because Anthropic sends some in the first event.
    isStopped: isStream,
    isQueued: (call) => call.attributes.get('openai.api.type') === 'responses' && lacksUsage(call),
    hasReasonsPerPart: true,
  },
  // These spans never have a finish reason, and have usage only if the interaction has ended.
  "OpenTelemetry's instrumentation for Gemini's Interactions API": {
    scopes: [GEMINI_SCOPE],
    matches: (attributes) => attributes.get('gen_ai.operation.name') === INTERACTION,
    operations: [INTERACTION],
    isStopped: (call) => isStream(call) && lacksUsage(call),
    isQueued: lacksUsage,
    inferFinishReason: (call) => (mayHaveReachedLimit(call) ? 'length' : 'stop'),
    isEmpty: hasOnlyReasoned,
    excludesReasoning: true,
  },
  "OpenTelemetry's instrumentation for Gemini": {
    scopes: [GEMINI_SCOPE],
    isStopped: isStream,
    isEmpty: hasOnlyReasoned,
    hasReasonsPerPart: true,
  },
  "OpenTelemetry's instrumentation for botocore": {
    scopes: ['opentelemetry.instrumentation.botocore.bedrock-runtime'],
    // The spans of `InvokeModel` lack a finish reason for every model whose format it cannot parse.
    isStopped: ({ attributes }) => attributes.get('rpc.method') === 'ConverseStream',
    mayHaveResponded: () => true,
    // It omits a count of 0.
    isEmpty: ({ usage }) => !usage.output && Boolean(usage.input),
  },
  "Anthropic's SDK for Python": {
    scopes: ['com.anthropic.sdk.python'],
    isStopped: (call) => lacksOutput(call) && !hasStatusOk(call),
  },
  // The Python version adds the cached tokens, under the same attribute names.
  'OpenLLMetry for Anthropic in JavaScript': {
    scopes: ['@traceloop/instrumentation-anthropic'],
    excludesCache: () => true,
  },
  'OpenLLMetry for Anthropic in Python': {
    scopes: ['opentelemetry.instrumentation.anthropic'],
    // Some versions record each content block of a stream as a completion with a finish reason.
    hasReasonsPerPart: true,
  },
  // A request's span describes its last attempt, and has a child span for each attempt that failed.
  'Pydantic AI': {
    scopes: ['pydantic-ai'],
    // If every model fails, the children describe all attempts.
    isAuxiliary: (span, attributes) =>
      asText(readErrorType(span, attributes))?.endsWith('FallbackExceptionGroup') === true,
    isStopped: (call) => lacksOutput(call) || hasFirstChunk(call.attributes),
    mayHaveResponded: (attributes) => hasFirstChunk(attributes) || attributes.has('gen_ai.response.id'),
    readAttempt: (span, attributes, times) =>
      attributes.has(PYDANTIC_ATTEMPT) ? linkByParent(span, times) : linkToOwnChildren(span, times),
    isEarlierAttempt: (attributes) => attributes.has(PYDANTIC_ATTEMPT),
  },
  'OpenInference for OpenAI in Python': {
    scopes: ['openinference.instrumentation.openai'],
    // It sets the status only if the caller reads the stream to its end.
    isStopped: (call) => !hasStatusOk(call) && isUnfinishedChatStream(call),
    isBroken: (call, finishReasons) => finishReasons.length === 0 && isUnfinishedChatStream(call),
    mayHaveResponded: (attributes) => attributes.has('output.value'),
  },
  Langfuse: {
    scopes: ['langfuse-sdk'],
    // It records only an error's message, which is empty for Python's `CancelledError` and `GeneratorExit`.
    isCancelled: (span, attributes) =>
      attributes.get('langfuse.observation.status_message') === '' && readErrorType(span, attributes) === undefined,
    mayHaveResponded: (attributes) => attributes.has('langfuse.observation.completion_start_time'),
  },
  'Spring AI': {
    scopes: ['org.springframework.boot'],
    // It records the response, including its usage, only when the call ends.
    isStopped: (call) => lacksOutput(call) && call.attributes.get('gen_ai.response.model') === 'none',
    isBroken: (call, finishReasons) => finishReasons.length === 0 && isStream(call) && lacksUsage(call),
    mayHaveResponded: () => true,
  },
  'Semantic Kernel for .NET': {
    scopes: ['Microsoft.SemanticKernel.Diagnostics'],
    operations: ['chat.completions', 'text.completions'],
  },
  'Semantic Kernel for Python': {
    scopes: ['semantic_kernel.utils.telemetry.model_diagnostics.decorators'],
    operations: ['chat.streaming_completions', 'text.streaming_completions'],
    // It records the response only when the call ends.
    isStopped: (call) => lacksUsage(call) && !call.attributes.has('gen_ai.response.id'),
  },
  OpenRouter: {
    scopes: ['openrouter'],
    // The phases of a call are child spans that name the operation, but no model.
    isAuxiliary: (_, attributes) => findScalar(attributes, NAMES.model) === undefined,
    mayHaveResponded: () => true,
  },
  'Envoy AI Gateway': {
    scopes: ['envoyproxy/ai-gateway'],
    // Requests that only count tokens, such as `CountTokens` and `Tokenize`, have the kind `LLM`.
    isAuxiliary: ({ name }) => /^\w*Token/.test(asText(name) ?? ''),
  },
};

/** The rules for a span of any other source, and for whatever an entry leaves undefined. */
const DEFAULTS = {
  // Some instrumentations never record a finish reason, so only an empty list of reasons is evidence.
  isStopped: (call) => lacksOutput(call) && readFinishReasons(call.attributes) !== undefined,
  // Many sources report 0 for both counts if the usage is unknown.
  isEmpty: ({ usage }) => usage.output === 0 && Boolean(usage.input),
  mayHaveResponded: hasFirstChunk,
} as const satisfies Instrumentation;

export type SpanRules = Instrumentation & Required<Pick<Instrumentation, keyof typeof DEFAULTS>>;

const RULES: readonly SpanRules[] = Object.values(INSTRUMENTATIONS).map((entry) => ({ ...DEFAULTS, ...entry }));

export const DECLARED_OPERATIONS: readonly string[] = RULES.flatMap(({ operations = [] }) => operations);

export function findSpanRules(attributes: Attributes): SpanRules {
  const scope = attributes.get(SCOPE_ATTRIBUTE) as string;
  const applies = ({ scopes, matches }: SpanRules): boolean =>
    (scopes?.includes(scope) ?? true) && (matches?.(attributes) ?? true);
  return RULES.find(applies) ?? DEFAULTS;
}
