/** Decides whether the span of a model call is a success, a failure, or no evidence about the model. */
import { classifyError, type ReportedError } from '../error-kinds';
import { isCutByRequest, isUseless } from '../failures';
import { asList, asNumber, asObject, asText, type JsonObject } from '../fields';
import { classifyLogin, MARK_ATTRIBUTES } from '../internal-calls';
import { type SkipReason } from '../rows';
import { type FormatSettings } from '../settings';
import { isFromAi7, NAMES, SCOPE_ATTRIBUTE, type Usage } from './conventions';
import { type Attributes, findScalar, readAttributes, readStructure } from './format';
import { readAnswer, readRequestExpectations } from './span-content';

export type SpanOutcome = { readonly success: boolean } | { readonly skip: SkipReason };

const STATUS_OK: readonly unknown[] = [1, 'STATUS_CODE_OK'];
const STATUS_ERROR = 2;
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
  if (asText(asObject(readStructure(attributes, 'hidden_params'))?.cache_key)) return { skip: 'cache_hit' };
  if (hasError(span, attributes)) {
    const { skip } = classifyError(readFailure(span, attributes), settings);
    return skip ? { skip } : { success: false };
  }
  const reasons = readFinishReasons(attributes);
  if (reasons?.some((reason) => isBroken(reason, attributes, usage))) return { success: false };
  if (!reasons?.length && isStopped(span, attributes, usage)) return { skip: 'client_gone' };
  const answer = readAnswer(attributes);
  if (answer === undefined) return { success: !(reasons?.includes('stop') && usage.output === 0 && usage.input) };
  const expected = { ...readRequestExpectations(attributes), mayBeShortened: true };
  if (reasons?.some((reason) => isCutByRequest(reason, expected))) return { success: true };
  if (isPlaceholder(answer, attributes, usage)) return { success: true };
  return { success: !isUseless(answer, expected) };
}

function isBroken(finishReason: unknown, attributes: Attributes, { output }: Usage): boolean {
  if (finishReason === 'error' || finishReason === 'interrupted') return true;
  // `ai` 6 reports `other` both for a stream that ends early and for an unknown reason. Only the latter has usage.
  const isStream = asText(attributes.get('ai.operationId'))?.endsWith('.doStream') === true;
  return finishReason === 'other' && isStream && output === undefined;
}

/** Interprets a span with neither an error nor a finish reason, which some instrumentations never record. */
function isStopped({ status }: JsonObject, attributes: Attributes, { output }: Usage): boolean {
  switch (attributes.get(SCOPE_ATTRIBUTE)) {
    case 'opentelemetry.instrumentation.genai.openai':
    case 'opentelemetry.instrumentation.genai.anthropic':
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
    attributes.get('langfuse.observation.level') === 'ERROR'
  );
}

/** Returns what the span records about its error. */
export function readFailure(span: JsonObject, attributes: Attributes): ReportedError {
  const event = asList(span.events)
    .map(asObject)
    .findLast((candidate) => candidate?.name === 'exception');
  const exception = readAttributes(event?.attributes);
  return {
    codes: [
      findScalar(attributes, ['error.code', 'http.response.status_code', 'http.status_code']),
      attributes.get('error.type') ?? exception.get('exception.type'),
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
  const reasoning = asNumber(findScalar(attributes, NAMES.reasoning)) ?? 0;
  return parts.length === 1 && asObject(parts[0])?.content === '' && output - reasoning > MAX_TOKENS_OF_EMPTY_ANSWER;
}
