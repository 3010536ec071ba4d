/** Detects responses that no application could use, although the provider reported a success. */
import { checkJsonStructure, SecaggError } from '@secagg/schema';
import { asList, asNumber, asObject, asText, type JsonObject } from './fields';
import { checkSyntax } from './json/json-syntax';
import { type FinishVerdict, judgeFinishReasons } from './provider-codes';

export interface RequestExpectations {
  readonly tools?: unknown;
  readonly json?: boolean;
  /** True if the caller is known to have set no output limit. */
  readonly isUnlimited?: boolean;
  /** Whether an exporter may have truncated long texts. Incomplete JSON is then not the model's fault. */
  readonly mayBeShortened?: boolean;
  /** Returns true if the report shows that this text is whole, despite `mayBeShortened`. */
  readonly isWhole?: (text: string) => boolean;
}

interface Part {
  readonly text?: string | undefined;
  readonly call?: { readonly name: string | undefined; readonly input: unknown } | undefined;
}

interface Answer {
  /** Most callers need only the finish reasons, and the parts take much longer to read. */
  readonly readParts: () => readonly Part[];
  /** A gateway may report both its own reason and the provider's. */
  readonly finishReasons: readonly unknown[];
}

/** Judging an answer takes much longer than parsing it. OpenAI allows 128 choices. */
const MAX_ANSWERS = 10_000;

const TEXT: ReadonlySet<unknown> = new Set(['text', 'output_text', 'refusal']);
const CALL: ReadonlySet<unknown> = new Set(['function', 'function_call', 'tool_call', 'tool_use']);
const REASONING_TYPES: ReadonlySet<unknown> = new Set(['reasoning', 'thinking', 'redacted_thinking']);
/** The placeholders that LiteLLM and OpenInference substitute for redacted text. */
const REDACTED: ReadonlySet<unknown> = new Set(['redacted-by-litellm', '__REDACTED__']);

/** The fields in which a message can have its answer. */
const CONTENT_FIELDS = ['content', 'text', 'parts', 'tool_calls', 'function_call', 'refusal'];
/** The fields that remain of an empty message if its logger omits null values. */
const METADATA_FIELD = /^(?:role|index|annotations|provider_specific_fields|(?:native_)?finish_reason|reasoning\w*)$/;
/** Stands for media, and for content in an unknown shape. Neither is evidence of an empty answer. */
const UNREAD: Part = {};

/** Returns true if the request explains an empty or incomplete answer, which is then not the model's fault. */
export const isCutByRequest = (verdict: FinishVerdict, { isUnlimited }: RequestExpectations): boolean =>
  verdict === 'cut' || (verdict === 'limit' && !isUnlimited);

/** Recognises the names that providers and SDKs use, such as `max_completion_tokens` and `maxOutputTokens`. */
export const setsOutputLimit = (parameters: JsonObject): boolean =>
  [parameters, ...Object.values(parameters)]
    .flatMap((fields) => Object.entries(asObject(fields) ?? {}))
    .some(([name, value]) => /^max.*tokens|^num_predict$/i.test(name) && value !== null);

/** Recognises OpenAI's `n` and Gemini's candidate count. */
export const setsSeveralChoices = (parameters: JsonObject | undefined): boolean =>
  (asNumber(parameters?.n ?? parameters?.candidate_count ?? parameters?.candidateCount) ?? 1) > 1;

/** A provider responds to a background call with such a status, before the outcome is known. */
export const isUnfinished = (status: unknown): boolean => status === 'queued' || status === 'in_progress';

/**
 * Returns true if no application could use the response, which is a failure despite the status 200.
 * @param response a chat, text completion or `/v1/responses` response, or the messages of a span. Any other value gives
 * false.
 * @throws SecaggError `too_large` if the response has too many choices, or JSON in it is nested too deeply
 */
export function isUseless(response: unknown, expected: RequestExpectations): boolean {
  const answers = parseAnswers(response);
  if (!answers) return false;
  // List the tools only once, and only if an answer calls one.
  let tools: { readonly names: ReadonlySet<string> | undefined } | undefined;
  const isOffered = (name: string): boolean => {
    tools ??= { names: listToolNames(expected.tools) };
    return tools.names?.has(name) ?? true;
  };
  const isUselessAnswer = ({ finishReasons, readParts }: Answer): boolean => {
    const verdict = judgeFinishReasons(finishReasons);
    return verdict === 'failed' || (!isCutByRequest(verdict, expected) && fails(readParts(), expected, isOffered));
  };
  return answers.every(isUselessAnswer);
}

/** Returns the finish reasons of all answers in a response, in any of the formats of {@link isUseless}. */
export const listFinishReasons = (response: unknown): unknown[] =>
  parseAnswers(response)?.flatMap(({ finishReasons }) => finishReasons) ?? [];

function fails(parts: readonly Part[], expected: RequestExpectations, isOffered: (tool: string) => boolean): boolean {
  const isRead = (value: unknown): boolean => isJson(value, expected);
  const calls = parts.flatMap(({ call }) => call ?? []);
  if (calls.some(({ name, input }) => !isRead(input) || (name !== undefined && !isOffered(name)))) return true;
  if (calls.length > 0 || parts.some(({ text, call }) => text === undefined && !call)) return false;
  const text = parts.map((part) => part.text).join('');
  return text.trim() === '' || (expected.json === true && !isRead(text));
}

/** Returns true for valid JSON, and for empty input, because a tool without parameters may be called with none. */
function isJson(value: unknown, { mayBeShortened = false, isWhole }: RequestExpectations): boolean {
  if (typeof value !== 'string' || value.trim() === '' || REDACTED.has(value)) return true;
  checkJsonStructure(value, 'the JSON in the response');
  const syntax = checkSyntax(value);
  return syntax === 'valid' || (mayBeShortened && syntax === 'truncated' && !isWhole?.(value));
}

function parseAnswers(response: unknown): Answer[] | undefined {
  const { choices, output, content, status, stop_reason: stop, incomplete_details: details } = asObject(response) ?? {};
  const answers = Array.isArray(response) ? response : choices;
  if (Array.isArray(answers) && answers.length > MAX_ANSWERS)
    throw new SecaggError('too_large', `the response has too many choices (limit: ${MAX_ANSWERS})`, {
      limit: MAX_ANSWERS,
    });
  // An empty list is inconclusive, because the logger may have omitted the answers.
  if (Array.isArray(answers)) return answers.length === 0 ? undefined : answers.map(parseAnswer);
  // The steps of a Gemini interaction are absent from the log of a stream, so only its status is judged.
  if (asObject(response)?.object === 'interaction') return [{ readParts: () => [UNREAD], finishReasons: [status] }];
  const parts = [output, content].find(Array.isArray) as unknown[] | undefined;
  return (
    parts && [{ readParts: () => parts.flatMap(parseParts), finishReasons: [stop, status, asObject(details)?.reason] }]
  );
}

/** Parses a chat completion choice, or a message in OpenTelemetry's conventions. */
function parseAnswer(value: unknown): Answer {
  const choice = asObject(value);
  if (!choice) return { finishReasons: [], readParts: () => [UNREAD] };
  const message = asObject(choice.message) ?? choice;
  const { content = choice.text, parts, tool_calls: calls, function_call: call, refusal, audio, images } = message;
  // LiteLLM translates most failures to `stop`, and retains the provider's reason among these fields.
  const native = choice.native_finish_reason ?? asObject(choice.provider_specific_fields)?.native_finish_reason;
  return {
    finishReasons: [choice.finish_reason, native],
    readParts: () => [
      ...[content, refusal, parts].flatMap(parseContent),
      ...asList(calls).flatMap((toolCall) => parseParts({ type: 'function', ...asObject(toolCall) })),
      ...(asObject(call) ? [parseToolCall(call as JsonObject)] : []),
      ...(asObject(audio) || asList(images).length > 0 || hasUnknownShape(message) ? [UNREAD] : []),
    ],
  };
}

function hasUnknownShape(message: JsonObject): boolean {
  if (message.tool_calls && !Array.isArray(message.tool_calls)) return true;
  if (CONTENT_FIELDS.some((name) => message[name] !== undefined)) return false;
  return Object.keys(message).some((name) => message[name] !== null && !METADATA_FIELD.test(name));
}

const parseContent = (content: unknown): Part[] =>
  Array.isArray(content) ? content.flatMap(parseParts) : parseParts(content);

function parseParts(value: unknown): Part[] {
  if (value === undefined || value === null) return [];
  if (typeof value === 'string') return [{ text: value }];
  const part = asObject(value);
  if (!part) return [UNREAD];
  if (REASONING_TYPES.has(part.type)) return [];
  if (part.type === 'message') return hasUnknownShape(part) ? [UNREAD] : parseContent(part.content);
  if (CALL.has(part.type)) return [parseToolCall(asObject(part.function) ?? part)];
  if (!TEXT.has(part.type)) return [UNREAD];
  // If texts are not logged, the part is present but has no text.
  return [{ text: [part.text, part.content, part.refusal].find((text) => typeof text === 'string') }];
}

const parseToolCall = ({ name, arguments: input }: JsonObject): Part => ({ call: { name: asText(name), input } });

/** Returns the tools' names, or undefined if there are no tools or one is unnamed, as providers' built-in tools are. */
function listToolNames(tools: unknown): ReadonlySet<string> | undefined {
  const names = asList(tools).map((tool) => asText((asObject(asObject(tool)?.function) ?? asObject(tool))?.name));
  return names.length === 0 || names.includes(undefined) ? undefined : new Set(names as string[]);
}
