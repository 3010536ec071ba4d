/** A mock of OpenAI and Anthropic that reports cached and reasoning tokens. Every character is a token. */
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { listen } from '@secagg/test-support/ports';

export const JUDGE = 'gpt-4.1-nano';
/** Only these models answer correctly. */
export const CANDIDATES = ['gpt-5-mini', 'claude-haiku-4-5'];
/** The only text that the provider caches. */
export const POLICY = 'The policy applies. '.repeat(500);
/** A prompt with this text fails on the candidates. */
export const OUTAGE = 'Cause an outage';
const ANSWER_TOKENS = 1000;
const REASONING_TOKENS: Record<string, number> = { 'gpt-5.4': 500, 'gpt-5-mini': 4000 };

type Body = Record<string, unknown> & { model: string; tools?: { name?: string; function?: { name: string } }[] };
type Generation = ReturnType<typeof generate>;

export interface BillingProvider {
  readonly url: string;
  readonly calls: Body[];
  isCacheWarm: boolean;
  close(): void;
}

function generate(body: Body, isCacheWarm: boolean) {
  const prompt = JSON.stringify([body.system, body.messages, body.input]);
  const verdict = { winner: prompt.indexOf('RIGHT') < prompt.indexOf('WRONG') ? 'A' : 'B' };
  const value = body.model === JUDGE ? verdict : { answer: CANDIDATES.includes(body.model) ? 'RIGHT' : 'WRONG' };
  const wanted = ANSWER_TOKENS + (body.reasoning || body.reasoning_effort ? REASONING_TOKENS[body.model] : 0);
  const output = Math.min(
    wanted,
    Number(body.max_tokens ?? body.max_completion_tokens ?? body.max_output_tokens ?? wanted),
  );
  const canCache = !body.model.startsWith('claude') || prompt.includes('cache_control');
  const cacheable = canCache && prompt.includes(POLICY) ? POLICY.length : 0;
  const isCut = output < wanted;
  const tool = isCut ? undefined : (body.tools?.[0].name ?? body.tools?.[0].function?.name);
  const text = isCut ? '' : JSON.stringify(value);
  return { value, text, tool, isCut, input: prompt.length, output, cacheable, read: isCacheWarm ? cacheable : 0 };
}

function buildChat({ text, tool, isCut, input, output, read }: Generation): object {
  const call = { id: 'call_1', type: 'function', function: { name: tool, arguments: text } };
  const message = { role: 'assistant', ...(tool ? { tool_calls: [call] } : { content: text }) };
  const usage = { prompt_tokens: input, completion_tokens: output, total_tokens: input + output };
  return {
    object: 'chat.completion',
    choices: [{ index: 0, message, finish_reason: isCut ? 'length' : 'stop' }],
    usage: { ...usage, prompt_tokens_details: { cached_tokens: read } },
  };
}

const buildMessage = ({ value, text, tool, isCut, input, output, cacheable, read }: Generation): object => ({
  type: 'message',
  role: 'assistant',
  content: [tool ? { type: 'tool_use', id: 'toolu_1', name: tool, input: value } : { type: 'text', text }],
  stop_reason: isCut ? 'max_tokens' : 'end_turn',
  usage: {
    input_tokens: input - cacheable,
    cache_read_input_tokens: read,
    cache_creation_input_tokens: cacheable - read,
    output_tokens: output,
  },
});

function buildResponse(
  { text, tool, isCut, input, output }: Generation,
  { instructions, prompt, store = true }: Body,
): object {
  const item = tool
    ? { type: 'function_call', call_id: 'call_1', name: tool, arguments: text }
    : { type: 'message', role: 'assistant', content: [{ type: 'output_text', text, annotations: [] }] };
  return {
    object: 'response',
    created_at: 1_800_000_000,
    status: isCut ? 'incomplete' : 'completed',
    incomplete_details: isCut ? { reason: 'max_output_tokens' } : null,
    instructions,
    prompt,
    store,
    output: [
      { id: 'rs_1', type: 'reasoning', summary: [] },
      ...(isCut ? [] : [{ id: 'item_1', status: 'completed', ...item }]),
    ],
    usage: { input_tokens: input, output_tokens: output, total_tokens: input + output },
  };
}

const BUILDERS: Partial<Record<string, typeof buildResponse>> = {
  '/v1/chat/completions': buildChat,
  '/v1/messages': buildMessage,
  '/v1/responses': buildResponse,
};

export async function startBillingProvider(): Promise<BillingProvider> {
  const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    const send = (status: number, body: object) =>
      void response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    const build = BUILDERS[request.url!.split('?')[0]];
    if (!build) return send(404, {});
    const answer = (body: Body) => {
      provider.calls.push(body);
      if (CANDIDATES.includes(body.model) && JSON.stringify(body).includes(OUTAGE))
        send(500, { error: { message: 'failed' } });
      else send(200, { id: randomUUID(), model: body.model, ...build(generate(body, provider.isCacheWarm), body) });
    };
    (json(request) as Promise<Body>).then(answer, () => response.destroy());
  });
  const close = () => server.close().closeAllConnections();
  const provider: BillingProvider = { url: await listen(server), calls: [], isCacheWarm: true, close };
  return provider;
}
