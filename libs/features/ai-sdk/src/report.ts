/**
 * Builds the report of one attempt. It has the format of `POST /v1/ingest/litellm`, because only that format carries
 * the cause of a failure and the conversation, and so that the node counts the calls of all gateways by the same rules.
 */
import { type Attempt, type Outcome } from './attempt';
import { readStatedCost } from './billing';
import {
  excerptUserMessages,
  findPreviousResponseId,
  followsToolResult,
  isPortable,
  listReplyIds,
} from './conversation';
import { describeFailure } from './failures';
import { type Candidate } from './options';
import { computeCost } from './prices';
import {
  type OfferedTool,
  type Report,
  type ReportMetadata,
  type ResponseSummary,
  type UsageFields,
} from './report-format';
import { type GenerateResult, type Part } from './sdk-types';

/** A longer response is not sent, and therefore not validated. */
const MAX_RESPONSE_CHARACTERS = 256_000;

/** Identifies a fallback or an unranked call, so that the node never contributes it to a round. */
const PRIVATE_ID = 'private';
/** The node decides from the duration whether an abandoned or pending call is evidence against the model. */
const UNANSWERED = { error_code: 499, error_class: 'ClientDisconnected' };

export async function buildReport(attempt: Attempt, outcome: Outcome, endedAtMs: number): Promise<Report> {
  const { id, plan, candidate, startedAtMs, isStream } = attempt;
  const { call, options, ranking } = plan;
  const toElapsed = (atMs: number | undefined) => atMs && Math.max(0, atMs - startedAtMs) / 1000;
  const facts = {
    request_id: plan.requestId,
    // Private state orders the fallbacks, and one of them may have the same alias as a trial's model.
    ranking_id: (candidate.name === ranking?.best ? ranking.ranking_id : undefined) ?? PRIVATE_ID,
    fallback_of: candidate.name === ranking?.best ? undefined : ranking?.ranking_id,
    first_content_s: isStream ? (toElapsed(attempt.firstContentAtMs) ?? null) : undefined,
  };
  const common = {
    id,
    model_group: candidate.name,
    stream: isStream,
    startTime: startedAtMs / 1000,
    endTime: Math.max(startedAtMs, endedAtMs) / 1000,
    metadata: { user_api_key_hash: options.caller, spend_logs_metadata: { task: options.task } },
    found_task: ranking?.task_origin === 'found' ? ranking.task : undefined,
    messages: ranking || options.task ? undefined : excerptUserMessages(call),
  };
  if (outcome.kind === 'failed')
    return { ...common, status: 'failure', error_information: describeFailure(outcome.error), secagg: facts };
  if (outcome.kind !== 'answered') {
    const wait =
      outcome.kind === 'pending' ? { outcome: 'pending' } : { last_content_s: toElapsed(attempt.lastContentAtMs) };
    return { ...common, status: 'failure', error_information: UNANSWERED, secagg: { ...facts, ...wait } };
  }
  const { result } = outcome;
  const { opening, session } = plan.conversation;
  const isJson = call.responseFormat?.type === 'json';
  // The node has already bound an explored conversation, and the report must not move a session that is running.
  const isExplored = ranking?.ranking_id && ranking.reason === 'explore' && ranking.best === candidate.name;
  const responseId = result.response?.id;
  const replyIds = await listReplyIds(result.content, opening, responseId);
  return {
    ...common,
    status: 'success',
    ...describeUsage(result, candidate, common.metadata),
    model_parameters: {
      response_format: { type: isJson ? 'json_object' : 'text' },
      tools: describeTools(call),
      n: readChoiceCount(call),
    },
    response: summariseResponse(result, isJson),
    secagg: {
      ...facts,
      conversation: isExplored ? undefined : { opening, session },
      has_output_limit: setsOutputLimit(call),
      follows_tool_result: followsToolResult(call) || undefined,
      response_ids: replyIds,
      portable_ids: result.content.every(isPortable) ? replyIds.filter((replyId) => replyId !== responseId) : [],
    },
  };
}

function describeUsage(
  result: GenerateResult,
  { usdPerMillionTokens: price }: Candidate,
  metadata: ReportMetadata,
): UsageFields {
  const { usage } = result;
  const statedUsd = readStatedCost(result);
  const input = usage?.inputTokens.total;
  const output = usage?.outputTokens.total;
  if (output === undefined) return { response_cost: statedUsd };
  const reasoning = { completion_tokens_details: { reasoning_tokens: usage?.outputTokens.reasoning } };
  if (input === undefined) {
    // A node would divide the whole cost by a top-level `completion_tokens`.
    const answer = { completion_tokens: output, ...reasoning };
    return { response_cost: statedUsd, metadata: { ...metadata, usage_object: answer } };
  }
  const cacheRead = usage?.inputTokens.cacheRead ?? 0;
  const cacheWrite = usage?.inputTokens.cacheWrite ?? 0;
  const details = { cache_read_input_tokens: cacheRead, cache_creation_input_tokens: cacheWrite, ...reasoning };
  const tokens = { prompt_tokens: input, completion_tokens: output, metadata: { ...metadata, usage_object: details } };
  if (statedUsd !== undefined || !price) return { ...tokens, response_cost: statedUsd };
  // The node accepts a cost of 0 only together with an explicit price.
  const entry = { mode: 'chat', input_cost_per_token: price.input / 1e6, output_cost_per_token: price.output / 1e6 };
  const cost = computeCost(price, { input, output, cacheRead, cacheWrite });
  return { ...tokens, response_cost: cost, model_map_information: { model_map_value: entry } };
}

/** Some providers also accept a limit in their own options, such as `maxCompletionTokens`. */
const setsOutputLimit = ({ maxOutputTokens, providerOptions = {} }: Attempt['plan']['call']): boolean =>
  maxOutputTokens !== undefined ||
  Object.values(providerOptions).some((options) =>
    Object.keys(options ?? {}).some((name) => /^max.*tokens/i.test(name)),
  );

/** OpenAI-compatible providers pass this option on. The SDK returns one choice, but the usage covers them all. */
const readChoiceCount = ({ providerOptions = {} }: Attempt['plan']['call']): unknown =>
  Object.values(providerOptions)
    .map((options) => options?.n)
    .find((count) => typeof count === 'number');

/** A provider's own tool can stand for several, and a stored response can have tools that this call does not list. */
function describeTools(call: Attempt['plan']['call']): OfferedTool[] | undefined {
  const tools = call.tools?.map(({ name, type = 'function' }) =>
    type === 'function' ? { function: { name } } : { type },
  );
  return tools && findPreviousResponseId(call) !== undefined ? [...tools, { type: 'additional_tools' }] : tools;
}

/** The node cannot judge an answer with any other part, such as a file. */
const READABLE_PARTS = new Set(['text', 'reasoning', 'source', 'tool-call']);

const joinText = (parts: readonly Part[]): string =>
  parts.map(({ type, text }) => (type === 'text' ? text : '')).join('');

/** A model may comment on its progress before its final answer. Only the answer has to be JSON. */
const isCommentary = ({ providerMetadata = {} }: Part): boolean =>
  Object.values(providerMetadata).some((metadata) => metadata?.phase === 'commentary');

/** Keeps the tool calls and the first character of the text. JSON output is kept whole, so the node can validate it. */
function summariseResponse(result: GenerateResult, isJson: boolean): ResponseSummary | undefined {
  const { content, finishReason, structuredOutputText } = result;
  const isOpaque = content.some(({ type, providerExecuted }) => !READABLE_PARTS.has(type) || providerExecuted);
  if (isOpaque || finishReason?.unified === 'content-filter') return undefined;
  const message = {
    content: isJson
      ? (structuredOutputText ?? joinText(content.filter((part) => !isCommentary(part))))
      : joinText(content).trim().slice(0, 1),
    tool_calls: content
      .filter(({ type }) => type === 'tool-call')
      .map(({ toolName, input }) => ({ function: { name: toolName, arguments: input } })),
  };
  if (JSON.stringify(message).length > MAX_RESPONSE_CHARACTERS) return undefined;
  return { choices: [{ finish_reason: finishReason?.unified, native_finish_reason: finishReason?.raw, message }] };
}
