/** A mock LLM provider that speaks OpenAI's chat, completions and Responses APIs, and Anthropic's Messages API. */
import { randomUUID } from 'node:crypto';
import { createServer, type ServerResponse } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { listen } from './ports';

/** The body of a request to the provider. */
export interface ProviderCall {
  readonly model: string;
  readonly messages?: readonly { readonly role: string; readonly content: unknown }[];
  readonly stream?: boolean;
  readonly stream_options?: { readonly include_usage?: boolean };
  readonly tools?: readonly { readonly name?: string; readonly function?: { readonly name: string } }[];
  readonly previous_response_id?: string;
  readonly include?: readonly string[];
}

/**
 * A fault in a response with status 200:
 * - `disconnect`: the connection closes in the middle of the stream.
 * - `cut`: the stream ends cleanly, but without its final events.
 * - `error_event`: the stream ends with an error event.
 * - `overflow_event`: the stream ends with an event that reports a prompt too long for the context window.
 * - `truncated`: the response is empty and reports that it reached the output limit.
 * - `stall`: the response never finishes.
 * - `hang`: the provider does not even send the response headers.
 */
export type Fault = 'disconnect' | 'cut' | 'error_event' | 'overflow_event' | 'truncated' | 'stall' | 'hang';

interface FaultBehaviour {
  readonly fault: Fault;
  /** If true, a stream has only its opening events before the fault. */
  readonly beforeContent?: boolean;
}

/** The text of the response, an error status with an optional message, or a fault. */
export type Behaviour = string | number | { readonly status: number; readonly message: string } | FaultBehaviour;

export interface Provider {
  readonly url: string;
  readonly calls: ProviderCall[];
  close(): void;
}

export interface ProviderOptions {
  /** If true, a chat stream ends with its usage when the request includes `stream_options.include_usage`. */
  readonly streamsUsage?: boolean;
}

type StreamEvent = Readonly<Record<string, unknown>>;

/** One response in both of its forms. A fault replaces the `end` events. */
interface Reply {
  readonly whole: object;
  readonly opening: readonly StreamEvent[];
  readonly content: readonly StreamEvent[];
  readonly end: readonly StreamEvent[];
  /** The optional event that follows the `end` events of a chat stream. */
  readonly usage?: StreamEvent;
  readonly error: StreamEvent;
  readonly overflow: StreamEvent;
}

const OVERFLOW = {
  type: 'invalid_request_error',
  code: 'context_length_exceeded',
  message: 'Your input exceeds the context window of this model. Please adjust your input and try again.',
};

export async function startProvider(
  behave: (call: ProviderCall) => Behaviour | Promise<Behaviour>,
  { streamsUsage }: ProviderOptions = {},
): Promise<Provider> {
  const calls: ProviderCall[] = [];
  const server = createServer((request, response) => {
    // LiteLLM requests the model list of a self-hosted provider at startup.
    if (request.method !== 'POST') return sendJson(response, 404, { error: { message: 'not found' } });
    void json(request).then(async (body) => {
      const call = body as ProviderCall;
      calls.push(call);
      const behaviour = continuesOtherModel(call) ? 400 : await behave(call);
      if (typeof behaviour === 'number')
        return sendJson(response, behaviour, { error: { message: `${call.model} failed`, code: behaviour } });
      if (typeof behaviour === 'object' && 'status' in behaviour)
        return sendJson(response, behaviour.status, { error: { message: behaviour.message } });
      const fault = typeof behaviour === 'string' ? undefined : behaviour.fault;
      if (fault === 'hang') return;
      const text = typeof behaviour === 'string' ? behaviour : fault === 'truncated' ? '' : 'The beginning';
      const path = request.url ?? '';
      const build = path.includes('/responses') ? buildResponse : path.includes('/messages') ? buildMessage : buildChat;
      const reply = build(call, text, fault === 'truncated');
      const usage = streamsUsage && call.stream_options?.include_usage ? reply.usage : undefined;
      if (call.stream) await sendStream(response, { ...reply, usage }, typeof behaviour === 'string' ? {} : behaviour);
      else if (fault === 'disconnect') response.destroy();
      else if (fault !== 'stall') sendJson(response, 200, reply.whole);
    });
  });
  // LiteLLM would report a connection that closes just before its reuse as a failure of the model.
  server.keepAliveTimeout = 600_000;
  const close = () => {
    server.close();
    server.closeAllConnections();
  };
  return { url: await listen(server), calls, close };
}

/** Real providers reject the response ids and the encrypted reasoning of other models. */
const continuesOtherModel = (call: ProviderCall): boolean =>
  [...JSON.stringify(call).matchAll(/owner-(.+?)-end/g)].some(([, owner]) => owner !== call.model);

function sendJson(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

async function sendStream(
  response: ServerResponse,
  reply: Reply,
  { fault, beforeContent }: Partial<FaultBehaviour>,
): Promise<void> {
  const send = (event: StreamEvent) =>
    response.write(
      `${typeof event.type === 'string' ? `event: ${event.type}\n` : ''}data: ${JSON.stringify(event)}\n\n`,
    );
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  [...reply.opening, ...(beforeContent ? [] : reply.content)].forEach(send);
  if (fault === 'stall') return;
  // Let the proxy forward the first events before the fault. A disconnection can discard unread content, so it waits
  // long enough for a proxy on a busy machine.
  if (fault) await pause(fault === 'disconnect' && !beforeContent ? 2000 : 300);
  if (fault === 'disconnect') return void response.destroy();
  if (fault === 'error_event') send(reply.error);
  if (fault === 'overflow_event') send(reply.overflow);
  if (fault && fault !== 'truncated') return void response.end();
  reply.end.forEach(send);
  if (reply.usage) send(reply.usage);
  response.end(reply.end[0].type === undefined ? 'data: [DONE]\n\n' : '');
}

/** In every API, the model calls the first tool if the request offers any. */
function buildChat({ model, tools }: ProviderCall, content: string, isTruncated: boolean): Reply {
  const head = { id: `chatcmpl-${randomUUID()}`, created: 1_800_000_000, model };
  const name = tools?.[0]?.function?.name;
  const toolCalls = [{ index: 0, id: `call_${randomUUID()}`, type: 'function', function: { name, arguments: '{}' } }];
  const message = name === undefined ? { role: 'assistant', content } : { role: 'assistant', tool_calls: toolCalls };
  const finish = isTruncated ? 'length' : name === undefined ? 'stop' : 'tool_calls';
  const usage = { prompt_tokens: 20, completion_tokens: 10, total_tokens: 30 };
  const chunk = (delta: object, reason: string | null, text: string) => ({
    ...head,
    object: 'chat.completion.chunk',
    choices: [{ index: 0, delta, text, finish_reason: reason }],
  });
  return {
    whole: {
      ...head,
      object: 'chat.completion',
      // `text` makes this a valid response of the completions API as well.
      choices: [{ index: 0, message, text: content, finish_reason: finish }],
      usage,
    },
    opening: [chunk({ role: 'assistant', content: '' }, null, '')],
    content: [chunk(message, null, name === undefined ? content : '')],
    end: [chunk({}, finish, '')],
    usage: { ...head, object: 'chat.completion.chunk', choices: [], usage },
    error: { error: { message: 'Overloaded', type: 'server_error', code: 503 } },
    overflow: { error: OVERFLOW },
  };
}

function buildResponse({ model, include, tools }: ProviderCall, text: string, isTruncated: boolean): Reply {
  const owner = `owner-${model}-end`;
  const content = [{ type: 'output_text', text, annotations: [] }];
  const name = tools?.[0]?.name;
  const toolCall = { type: 'function_call', call_id: `call_${randomUUID()}`, name, arguments: '{}' };
  const item = {
    id: `msg_${randomUUID()}`,
    status: 'completed',
    ...(name === undefined ? { type: 'message', role: 'assistant', content } : toolCall),
  };
  const position = { item_id: item.id, output_index: 0 };
  const reasoning = { id: `rs_${randomUUID()}`, type: 'reasoning', summary: [], encrypted_content: owner };
  const whole = {
    id: `resp_${owner}-${randomUUID()}`,
    object: 'response',
    created_at: 1_800_000_000,
    status: isTruncated ? 'incomplete' : 'completed',
    incomplete_details: isTruncated ? { reason: 'max_output_tokens' } : null,
    model,
    output: [...(include ? [reasoning] : []), ...(isTruncated ? [] : [item])],
    parallel_tool_calls: true,
    tool_choice: 'auto',
    tools: [],
    usage: { input_tokens: 20, output_tokens: 10, total_tokens: 30 },
  };
  const failure = { ...whole, status: 'failed', output: [], error: { code: 'server_error', message: 'Overloaded' } };
  return {
    whole,
    opening: [{ type: 'response.created', response: { ...whole, status: 'in_progress', output: [] } }],
    content: [
      { type: 'response.output_item.added', output_index: 0, item: { ...item, content: [] } },
      name === undefined
        ? { type: 'response.output_text.delta', ...position, content_index: 0, delta: text }
        : { type: 'response.function_call_arguments.delta', ...position, delta: '{}' },
    ],
    end: [{ type: `response.${whole.status}`, response: whole }],
    error: { type: 'response.failed', sequence_number: 9, response: failure },
    overflow: { type: 'response.failed', sequence_number: 9, response: { ...failure, error: OVERFLOW } },
  };
}

function buildMessage({ model, tools }: ProviderCall, text: string, isTruncated: boolean): Reply {
  const stop = isTruncated ? 'max_tokens' : 'end_turn';
  const usage = { input_tokens: 20, output_tokens: 10 };
  const head = { id: `msg_${randomUUID()}`, type: 'message', role: 'assistant', model, usage };
  const name = tools?.[0]?.name;
  const toolUse = name && { type: 'tool_use', id: `toolu_${randomUUID()}`, name, input: {} };
  const delta = toolUse ? { type: 'input_json_delta', partial_json: '{}' } : { type: 'text_delta', text };
  return {
    whole: { ...head, content: [toolUse || { type: 'text', text }], stop_reason: stop },
    opening: [{ type: 'message_start', message: { ...head, content: [], stop_reason: null } }],
    content: [
      { type: 'content_block_start', index: 0, content_block: toolUse || { type: 'text', text: '' } },
      { type: 'content_block_delta', index: 0, delta },
    ],
    end: [
      { type: 'content_block_stop', index: 0 },
      { type: 'message_delta', delta: { stop_reason: stop }, usage },
      { type: 'message_stop' },
    ],
    error: { type: 'error', error: { type: 'overloaded_error', message: 'Overloaded' } },
    overflow: {
      type: 'error',
      error: { type: OVERFLOW.type, message: 'prompt is too long: 9000 tokens > 8000 maximum' },
    },
  };
}
