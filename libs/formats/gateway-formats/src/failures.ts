/** Detects responses that no application could use, although the provider reported a success. */
import { SecaggError } from '@secagg/schema';
import { checkJsonStructure } from '@secagg/schema/internal/json-structure';
import { asList, asNumber, asObject, asText, type JsonObject } from './fields';
import { checkSyntax } from './json/json-syntax';
import { findTrailingObject } from './json/trailing-object';
import { type OfferedTools, readOfferedTools } from './offered-tools';
import { type FinishVerdict, judgeFinishReasons } from './provider-codes';

export interface RequestExpectations {
  readonly tools?: unknown;
  /** Returns true if the model may know further tools. It is called only if an answer names a tool that is not listed. */
  readonly mayAddTools?: () => boolean;
  readonly json?: boolean;
  /** True if the caller is known to have set no output limit. */
  readonly isUnlimited?: boolean;
  /** Whether an exporter may have truncated long texts. Incomplete JSON is then not the model's fault. */
  readonly mayBeShortened?: boolean;
  /** Returns true if the report shows that this text is whole, despite `mayBeShortened`. */
  readonly isWhole?: (text: string) => boolean;
  /** True if the report shows that the answer has a part, such as a tool call, which the report may omit. */
  readonly mayOmitPart?: boolean;
  /** True if a tracer has converted the answer. It may omit phases, and record a custom tool's call as a function's. */
  readonly isConverted?: boolean;
  /** True if a gateway has joined the answer's messages, so that commentary can precede the JSON in one text. */
  readonly isJoined?: boolean;
  /** Returns true if the model may end its turn without text. It is called only if an answer is empty. */
  readonly mayBeSilent?: () => boolean;
  /** True if the requested format may never have reached the model, which may then put its JSON in a code block. */
  readonly mayBeFenced?: boolean;
  /** True if a gateway may have put the model's reasoning before its text, in `<think>` tags. */
  readonly mayStartWithReasoning?: boolean;
  /** Returns true if the count of tokens shows that the model wrote no text. It is called only for a placeholder. */
  readonly hasNoText?: () => boolean;
}

interface Part {
  readonly text?: string | undefined;
  /** True if the model marked the text as a remark on its progress, which is not part of the final answer. */
  readonly isCommentary?: boolean;
  readonly call?: ToolCall | undefined;
}

interface ToolCall {
  readonly name: string | undefined;
  readonly input: unknown;
}

interface Answer {
  /** Most callers need only the finish reasons, and the parts take much longer to read. */
  readonly readParts: () => readonly Part[];
  /** A gateway may report both its own reason and the provider's. */
  readonly finishReasons: readonly unknown[];
}

/** Judging an answer takes much longer than parsing it. OpenAI allows 128 choices. */
const MAX_ANSWERS = 10_000;

const TEXT: ReadonlySet<unknown> = new Set(['text', 'output_text']);
const CALL: ReadonlySet<unknown> = new Set(['function', 'function_call', 'tool_call', 'tool_use']);
const REASONING_TYPES: ReadonlySet<unknown> = new Set(['reasoning', 'thinking', 'redacted_thinking']);
/** The placeholders that LiteLLM and OpenInference substitute for redacted text. */
const REDACTED: ReadonlySet<unknown> = new Set(['redacted-by-litellm', '__REDACTED__']);
/** Matches a text that is one Markdown code block. The closing fence is optional, because the text may be truncated. */
const CODE_BLOCK = /^```(?:json)?[ \t]*\r?\n([^]*?)(\n[ \t]*```)?$/i;
const END_OF_REASONING = '</think>';

/** The fields in which a message can have its answer. */
const CONTENT_FIELDS = ['content', 'text', 'parts', 'tool_calls', 'function_call', 'refusal'];
/** The fields that remain of an empty message if its logger omits null values. */
const METADATA_FIELD = /^(?:role|index|annotations|provider_specific_fields|(?:native_)?finish_reason|reasoning\w*)$/;
/** Stands for media, a refusal, a built-in tool, or content in an unknown shape. None is evidence of a failure. */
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
  let tools: OfferedTools | undefined;
  let mayAddTools: boolean | undefined;
  const isBadCall = ({ name, input }: ToolCall): boolean => {
    tools ??= readOfferedTools(expected.tools);
    const kind = name === undefined ? undefined : tools.inputs.get(name);
    const mayBeText = kind === 'text' || (kind !== 'json' && expected.isConverted && !startsLikeJson(input));
    if (!mayBeText && !isJson(input, expected)) return true;
    if (name === undefined || kind !== undefined || !tools.isComplete) return false;
    mayAddTools ??= expected.mayAddTools?.() ?? false;
    return !mayAddTools;
  };
  // Search the prompt only once, however many answers are empty.
  let mayBeSilent: boolean | undefined;
  const memoised = { ...expected, mayBeSilent: () => (mayBeSilent ??= expected.mayBeSilent?.() ?? false) };
  const isUselessAnswer = ({ finishReasons, readParts }: Answer): boolean => {
    const verdict = judgeFinishReasons(finishReasons);
    return verdict === 'failed' || (!isCutByRequest(verdict, expected) && fails(readParts(), memoised, isBadCall));
  };
  return answers.every(isUselessAnswer);
}

/** Returns the finish reasons of all answers in a response, in any of the formats of {@link isUseless}. */
export const listFinishReasons = (response: unknown): unknown[] =>
  parseAnswers(response)?.flatMap(({ finishReasons }) => finishReasons) ?? [];

const isRedacted = (value: unknown): boolean => REDACTED.has(value);

/** Returns true if a placeholder has replaced the conversation, as LiteLLM's single user message does. */
export function hasRedactedPrompt(messages: unknown): boolean {
  const [message, ...others] = asList(messages);
  const { content, parts } = asObject(message) ?? {};
  return others.length === 0 && isRedacted(content ?? asObject(asList(parts)[0])?.content);
}

function fails(
  recorded: readonly Part[],
  expected: RequestExpectations,
  isBadCall: (call: ToolCall) => boolean,
): boolean {
  // Redaction also replaces an empty text.
  const parts = recorded.map((part) =>
    isRedacted(part.text) ? { text: expected.hasNoText?.() ? '' : undefined } : removeReasoning(part, expected),
  );
  if (parts.some(({ call }) => call && isBadCall(call))) return true;
  if (expected.mayOmitPart || parts.some(({ text }) => text === undefined)) return false;
  const answer = expected.json ? parts.filter(({ isCommentary }) => !isCommentary) : parts;
  const texts = answer.flatMap(({ text }) => (text?.trim() ? text : []));
  if (expected.json) return texts.length === 0 || !hasJson(answer, texts[texts.length - 1], expected);
  return texts.length === 0 && !expected.mayBeSilent?.();
}

/** Older versions of LiteLLM do not close the tag if no text follows the reasoning. */
function removeReasoning(part: Part, { mayStartWithReasoning, mayBeShortened, isWhole }: RequestExpectations): Part {
  const { text } = part;
  if (!mayStartWithReasoning || !text?.trimStart().startsWith('<think>')) return part;
  const end = text.indexOf(END_OF_REASONING);
  if (end >= 0) return { ...part, text: text.slice(end + END_OF_REASONING.length) };
  return mayBeShortened && !isWhole?.(text) ? UNREAD : { ...part, text: '' };
}

/** @param last the last text that is not blank */
function hasJson(parts: readonly Part[], last: string, expected: RequestExpectations): boolean {
  const text = parts.map((part) => part.text).join('');
  if (isJson(text, expected) || (expected.isConverted && last !== text && isJson(last, expected))) return true;
  if (expected.mayBeFenced && isFencedJson(text, expected)) return true;
  // Broken JSON can end with a valid inner object, so a text that starts like JSON must be valid as a whole.
  const object = expected.isJoined && !startsLikeJson(text) ? findTrailingObject(text) : undefined;
  return object !== undefined && isJson(object, expected);
}

function isFencedJson(text: string, expected: RequestExpectations): boolean {
  const [, json = '', closingFence] = CODE_BLOCK.exec(text.trim()) ?? [];
  if (json.trim() === '') return false;
  if (closingFence !== undefined) return isJson(json, {});
  return expected.mayBeShortened === true && !expected.isWhole?.(text) && isJson(json, { mayBeShortened: true });
}

const startsLikeJson = (value: unknown): boolean => typeof value === 'string' && value.trimStart().startsWith('{');

/** Returns true for valid JSON, and for empty input, because a tool without parameters may be called with none. */
function isJson(value: unknown, { mayBeShortened = false, isWhole }: RequestExpectations): boolean {
  if (typeof value !== 'string' || value.trim() === '' || isRedacted(value)) return true;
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
  const extra = asObject(message.provider_specific_fields) ?? {};
  const hasOtherOutput = asObject(audio) ?? [images, extra.server_tool_calls].some((list) => asList(list).length > 0);
  return {
    finishReasons: [choice.finish_reason, native ?? extra.stop_reason],
    readParts: () => [
      ...[content, parts].flatMap(parseContent),
      ...parseRefusal(refusal ?? extra.refusal),
      ...asList(calls).flatMap((toolCall) => parseParts({ type: 'function', ...asObject(toolCall) })),
      ...(asObject(call) ? [parseToolCall(call as JsonObject)] : []),
      ...(hasOtherOutput || hasUnknownShape(message) ? [UNREAD] : []),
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
  if (part.type === 'message') return parseMessageItem(part);
  if (part.type === 'refusal') return part.refusal === '' ? [] : [UNREAD];
  if (CALL.has(part.type)) return [parseToolCall(asObject(part.function) ?? part)];
  if (!TEXT.has(part.type)) return [UNREAD];
  // If texts are not logged, the part is present but has no text.
  return [{ text: [part.text, part.content].find((text) => typeof text === 'string') }];
}

/** Parses a message in the output of the Responses API. */
function parseMessageItem(message: JsonObject): Part[] {
  if (hasUnknownShape(message)) return [UNREAD];
  const parts = parseContent(message.content);
  return message.phase === 'commentary' ? parts.map((part) => ({ ...part, isCommentary: true })) : parts;
}

/** A refusal is a usable answer even if the caller requested JSON, because the API has a separate field for it. */
const parseRefusal = (refusal: unknown): Part[] =>
  parseContent(refusal).some(({ text }) => text?.trim() !== '') ? [UNREAD] : [];

const parseToolCall = ({ name, arguments: input }: JsonObject): Part => ({ call: { name: asText(name), input } });
