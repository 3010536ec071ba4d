/**
 * Decides whether the span of a model call is a success, a failure, or no evidence about the model.
 *
 * A span without a finish reason is a stopped stream in some instrumentations, and a complete answer in others. The
 * decision therefore depends on the instrumentation's scope, and only for the scopes that CI runs.
 */
import { classifyError, readHttpStatus, type ReportedError } from '../error-kinds';
import { isCutByRequest, isUseless, listFinishReasons } from '../failures';
import { asList, asNumber, asObject, asText, isTrue, type JsonObject } from '../fields';
import { classifyLogin, MARK_ATTRIBUTES } from '../internal-calls';
import { findFinishStatus, findFinishVerdict, judgeFinishReasons } from '../provider-codes';
import { type SkipReason } from '../rows';
import { type FormatSettings } from '../settings';
import { listUnknownReasons } from '../unknown-reasons';
import { isFromAi7, NAMES, SCOPE_ATTRIBUTE, type Usage } from './conventions';
import { type Attributes, findScalar, readAttributes, readStructure } from './format';
import { readAnswer, readRequestExpectations } from './span-content';

export type SpanOutcome =
  | { readonly success: boolean; readonly unknownReasons?: readonly string[] | undefined }
  | { readonly skip: SkipReason };

const STATUS_OK: readonly unknown[] = [1, 'STATUS_CODE_OK'];
const STATUS_ERROR = 2;
/** Any of these may contain the response's HTTP status. Some gateways record nothing else about an error. */
const HTTP_STATUSES = ['error.code', 'http.response.status_code', 'http.status_code', 'http.status'];
const GEMINI_SCOPE = 'opentelemetry.instrumentation.google_genai';
const FINISH_REASONS = 'gen_ai.response.finish_reasons';
/** Providers bill a few tokens even for an empty answer. */
const MAX_TOKENS_OF_EMPTY_ANSWER = 4;

export function judgeSpan(
  span: JsonObject,
  attributes: Attributes,
  usage: Usage,
  settings: Pick<FormatSettings, 'countRateLimits' | 'hasOwnMark'>,
): SpanOutcome {
  if (MARK_ATTRIBUTES.some((name) => settings.hasOwnMark?.(attributes.get(name)))) return { skip: 'comparison_call' };
  const internal = classifyLogin(attributes.get('llm.request.type'), (name) => attributes.get(`metadata.${name}`));
  if (internal) return { skip: internal };
  if (isCacheHit(attributes)) return { skip: 'cache_hit' };
  if (hasError(span, attributes)) return judgeError(readFailure(span, attributes), settings);
  const reasons = readFinishReasons(attributes) ?? [];
  if (reasons.length === 0 && isStopped(span, attributes, usage)) return { skip: 'client_gone' };
  const answer = readAnswer(attributes);
  // Some instrumentations record the finish reason only inside the answer.
  const recorded = reasons.length > 0 ? reasons : listFinishReasons(answer);
  const status = findFinishStatus(recorded);
  if (status !== undefined) return judgeError({ codes: [status], message: undefined }, settings);
  return { success: isUsable(reasons, answer, attributes, usage), unknownReasons: listUnknownReasons(recorded) };
}

function judgeError(error: ReportedError, settings: Pick<FormatSettings, 'countRateLimits'>): SpanOutcome {
  const { skip } = classifyError(error, settings);
  return skip ? { skip } : { success: false };
}

/** LiteLLM's two span formats mark a cached response differently. */
const isCacheHit = (attributes: Attributes): boolean =>
  isTrue(attributes.get('litellm.cache_hit')) ||
  asText(asObject(readStructure(attributes, 'hidden_params'))?.cache_key) !== undefined;

function isUsable(reasons: readonly unknown[], answer: unknown, attributes: Attributes, usage: Usage): boolean {
  const verdict = judgeFinishReasons(omitFailedChoices(reasons, attributes));
  if (verdict === 'failed' || isBrokenAiStream(reasons, attributes, usage)) return false;
  if (answer === undefined) return verdict !== 'stop' || !hasNoOutput(attributes, usage);
  const expected = { ...readRequestExpectations(attributes), mayBeShortened: true };
  return isCutByRequest(verdict, expected) || isPlaceholder(answer, attributes, usage) || !isUseless(answer, expected);
}

/** One usable choice is enough. If the caller requested only one, several reasons belong to the steps of one answer. */
function omitFailedChoices(reasons: readonly unknown[], attributes: Attributes): readonly unknown[] {
  const hasChoices = (asNumber(attributes.get('gen_ai.request.choice.count')) ?? 1) > 1;
  const others = reasons.filter((reason) => findFinishVerdict(reason) !== 'failed');
  return hasChoices && others.length > 0 ? others : reasons;
}

/** `ai` 6 reports `other` both for a stream that ends early and for an unknown reason. Only the latter has usage. */
function isBrokenAiStream(reasons: readonly unknown[], attributes: Attributes, { output }: Usage): boolean {
  const isStream = asText(attributes.get('ai.operationId'))?.endsWith('.doStream') === true;
  return reasons.includes('other') && isStream && output === undefined;
}

function hasNoOutput(attributes: Attributes, { input, output }: Usage): boolean {
  // Gemini omits a count of 0, and its instrumentation adds the reasoning tokens to the output.
  if (attributes.get(SCOPE_ATTRIBUTE) === GEMINI_SCOPE) return (output ?? 0) === readReasoningTokens(attributes);
  // Other sources report 0 for both counts if the usage is unknown.
  return output === 0 && Boolean(input);
}

const readReasoningTokens = (attributes: Attributes): number => asNumber(findScalar(attributes, NAMES.reasoning)) ?? 0;

/** Interprets a span with neither an error nor a finish reason, which some instrumentations never record. */
function isStopped({ status }: JsonObject, attributes: Attributes, { output }: Usage): boolean {
  switch (attributes.get(SCOPE_ATTRIBUTE)) {
    case 'opentelemetry.instrumentation.genai.openai':
    case 'opentelemetry.instrumentation.genai.anthropic':
    case 'opentelemetry.instrumentation.genai.bedrock':
    case GEMINI_SCOPE:
      // Usage is no evidence here, because Anthropic sends some in a stream's first event.
      return attributes.get('gen_ai.request.stream') === true;
    case 'com.anthropic.sdk.python':
      return output === undefined && !STATUS_OK.includes(asObject(status)?.code);
    default:
      return output === undefined && (isFromAi7(attributes) || readFinishReasons(attributes) !== undefined);
  }
}

export function hasError({ status }: JsonObject, attributes: Attributes): boolean {
  // In JSON, the status is a number or its name.
  const code = asObject(status)?.code;
  return (
    code === STATUS_ERROR ||
    code === 'STATUS_CODE_ERROR' ||
    attributes.has('error.type') ||
    attributes.get('langfuse.observation.level') === 'ERROR' ||
    findStatusOfError(attributes) !== undefined
  );
}

/** Returns the span's HTTP status if it is 400 or more, or else the status that its finish reason stands for. */
function findStatusOfError(attributes: Attributes): number | undefined {
  const statuses = HTTP_STATUSES.map((name) => readHttpStatus(attributes.get(name)));
  return statuses.find((status) => status >= 400) ?? findFinishStatus(readFinishReasons(attributes) ?? []);
}

/** Returns what the span records about its error. */
export function readFailure(span: JsonObject, attributes: Attributes): ReportedError {
  const event = asList(span.events)
    .map(asObject)
    .findLast((candidate) => candidate?.name === 'exception');
  const exception = readAttributes(event?.attributes);
  return {
    codes: [
      ...HTTP_STATUSES.map((name) => attributes.get(name)),
      attributes.get('error.type') ?? exception.get('exception.type'),
      findFinishStatus(readFinishReasons(attributes) ?? []),
    ],
    message:
      attributes.get('error.message') ??
      exception.get('exception.message') ??
      attributes.get('langfuse.observation.status_message') ??
      asObject(span.status)?.message,
  };
}

/** Returns undefined if the instrumentation does not record finish reasons. */
function readFinishReasons(attributes: Attributes): readonly unknown[] | undefined {
  const list = readStructure(attributes, FINISH_REASONS);
  if (Array.isArray(list)) return asList(list);
  const single = findScalar(attributes, [
    FINISH_REASONS,
    'ai.response.finishReason',
    'llm.finish_reason',
    'gen_ai.completion.0.finish_reason',
  ]);
  return single === undefined ? undefined : [single];
}

/**
 * OpenLLMetry records only the text of a `/v1/responses` call, so a tool call appears as one empty text part. The
 * number of output tokens shows that the model did answer.
 */
function isPlaceholder(answer: unknown, attributes: Attributes, { output = 0 }: Usage): boolean {
  const parts = asList(answer).flatMap((message) => asList(asObject(message)?.parts));
  const reasoning = readReasoningTokens(attributes);
  return parts.length === 1 && asObject(parts[0])?.content === '' && output - reasoning > MAX_TOKENS_OF_EMPTY_ANSWER;
}
