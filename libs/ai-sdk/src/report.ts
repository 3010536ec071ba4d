/**
 * Builds the report of one attempt. It has the format of `POST /v1/ingest/litellm`, because only that format carries
 * the cause of a failure and the conversation, and so that the node counts the calls of all gateways by the same rules.
 */
import { excerptUserMessages, listReplyIds } from './conversation';
import { describeFailure } from './failures';
import { type Candidate } from './options';
import { type Plan } from './planner';
import { type GenerateResult } from './sdk-types';

export interface Attempt {
  readonly id: string;
  readonly plan: Plan;
  readonly candidate: Candidate;
  readonly startedAtMs: number;
}

export type Outcome = { readonly result: GenerateResult } | { readonly error: unknown };

/** A longer response is not sent, and therefore not validated. */
const MAX_RESPONSE_CHARACTERS = 256_000;

export async function buildReport({ id, plan, candidate, startedAtMs }: Attempt, outcome: Outcome): Promise<object> {
  const { call, options, ranking } = plan;
  const common = {
    id,
    model_group: candidate.name,
    startTime: startedAtMs / 1000,
    endTime: Math.max(startedAtMs, Date.now()) / 1000,
    metadata: { user_api_key_hash: options.caller, spend_logs_metadata: { task: options.task } },
    found_task: ranking?.task_origin === 'found' ? ranking.task : undefined,
    messages: ranking || options.task ? undefined : excerptUserMessages(call),
  };
  if ('error' in outcome) return { ...common, status: 'failure', error_information: describeFailure(outcome.error) };
  const { result } = outcome;
  const { opening, session } = plan.conversation;
  const isJson = call.responseFormat?.type === 'json';
  return {
    ...common,
    status: 'success',
    ...describeUsage(result, candidate),
    model_parameters: {
      response_format: { type: isJson ? 'json_object' : 'text' },
      tools: call.tools?.map(({ name }) => ({ function: { name } })),
    },
    response: summariseResponse(result, isJson),
    secagg: {
      conversation: { opening, session },
      response_ids: await listReplyIds(result.content, opening, result.response?.id),
    },
  };
}

function describeUsage({ usage }: GenerateResult, { usdPerMillionTokens: price }: Candidate): object {
  const [input, output] = [usage?.inputTokens.total, usage?.outputTokens.total];
  if (input === undefined || output === undefined) return {};
  const tokens = { prompt_tokens: input, completion_tokens: output };
  if (!price) return tokens;
  // The node accepts a cost of 0 only together with an explicit price.
  const entry = { mode: 'chat', input_cost_per_token: price.input / 1e6, output_cost_per_token: price.output / 1e6 };
  const cost = input * entry.input_cost_per_token + output * entry.output_cost_per_token;
  return { ...tokens, response_cost: cost, model_map_information: { model_map_value: entry } };
}

/** Keeps the tool calls and the first character of the text. JSON output is kept whole, so the node can validate it. */
function summariseResponse({ content, finishReason }: GenerateResult, isJson: boolean): object | undefined {
  const isOpaque = content.some(({ type, providerExecuted }) => type === 'file' || providerExecuted);
  if (isOpaque || finishReason?.unified === 'content-filter') return undefined;
  const text = content.flatMap((part) => (part.type === 'text' ? [part.text] : [])).join('');
  const message = {
    content: isJson ? text : text.trim().slice(0, 1),
    tool_calls: content
      .filter(({ type }) => type === 'tool-call')
      .map(({ toolName, input }) => ({ function: { name: toolName, arguments: input } })),
  };
  if (JSON.stringify(message).length > MAX_RESPONSE_CHARACTERS) return undefined;
  return { choices: [{ finish_reason: finishReason?.unified, message }] };
}
