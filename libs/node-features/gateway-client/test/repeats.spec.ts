/** Runs comparisons against providers that reject, truncate or bill a call in their own ways. */
import { type CallModel } from '@secagg/comparison/call';
import { type ChatRequest } from '@secagg/comparison/chat';
import { runComparison } from '@secagg/comparison/run-comparison';
import {
  createCompletion,
  createQuestion,
  MOCK_KEY,
  type MockCall,
  type MockGateway,
  type MockReply,
  startMockGateway,
} from '@secagg/test-support/mock-gateway';
import { GatewayClient } from '../src';
import { readModelGroups } from '../src/price-list';

type Body = MockCall['body'];

let mock: MockGateway;
let client: GatewayClient;
beforeEach(async () => {
  mock = await startMockGateway();
  client = new GatewayClient({ url: mock.url, key: MOCK_KEY });
  await client.refreshPrices();
});
afterEach(() => client.close().then(() => mock.close()));

function compare(model: string, reply: (body: Body) => MockReply | false, parameters: Partial<ChatRequest> = {}) {
  mock.override = ({ body }) => (body.model === model && reply(body)) || undefined;
  const request: ChatRequest = { messages: [{ role: 'user', content: createQuestion(5) }], ...parameters };
  const call: CallModel = (name, body) => client.complete(name, body);
  const pairing = { baseline: 'usual', challenger: 'better', judge: 'judge', nonce: 'abc' };
  return runComparison({ request }, pairing, call, client.prices);
}

const getLimit = (body: Body) => Number(body.max_completion_tokens ?? body.max_tokens);
const reject = (message: string) => ({ status: 400, body: { error: { message } } });
const respond = (changes: object) => ({ status: 200, body: { ...createCompletion('better', 'RIGHT'), ...changes } });
const TRUNCATED = respond({ choices: [{ finish_reason: 'length', message: { content: '' } }] });
const TOO_LONG = reject("This model's maximum context length is 8192 tokens.");
const RENAMED = reject("'max_tokens' is not supported with this model. Use 'max_completion_tokens' instead.");

describe("the application's parameters", () => {
  it('reach the candidate unchanged', async () => {
    client.prices = new Map(client.prices).set('better', { ...client.prices.get('better')!, maxOutputTokens: 8000 });
    const parameters = { max_tokens: 32_000, temperature: 0.2, logprobs: true };
    await compare('better', () => false, parameters);
    expect(mock.calls[1].body).toMatchObject(parameters);
    expect(Object.keys(mock.calls[1].body).join()).not.toMatch(/drop_params|callerFields/);
  });

  it.each([
    [
      'rejected temperature',
      reject('temperature=0.2 is unsupported for "Confidential"'),
      { temperature: 0.2, seed: 1 },
    ],
    ['rejected max_tokens', RENAMED, { max_tokens: 100 }],
    ['too long for the context window', TOO_LONG, {}],
    ["no answer within the request's output limit", TRUNCATED, { max_tokens: 100 }],
    ['status 502', { status: 200, body: { error: { code: 502 } } }, {}],
    ['status 502', respond({ choices: [{ finish_reason: 'error', message: { content: 'RIG' } }] }), {}],
  ])('can cause a loss: %s', async (error, reply, parameters) => {
    expect(await compare('better', () => reply, parameters)).toMatchObject({ outcome: 'failure', error });
  });
});

describe.each(['usual', 'better', 'judge'])('the fields that a test adds for %s', (model) => {
  it.each<[string, (body: Body) => MockReply | false]>([
    ['the newer name of the limit', (body) => 'max_tokens' in body && RENAMED],
    ['a small window', (body) => getLimit(body) > 700 && TOO_LONG],
    ['long reasoning', (body) => getLimit(body) < 10_000 && TRUNCATED],
    ['a thinking budget', (body) => getLimit(body) <= 4096 && reject('max_tokens must exceed budget_tokens')],
    ['a missing JSON mode', (body) => 'response_format' in body && reject("Input should be 'json_schema'")],
  ])('adapt to %s', async (_, reply) => {
    expect(await compare(model, reply)).toMatchObject({ outcome: 'win' });
    expect(mock.calls.every(({ body }) => getLimit(body) > 0)).toBe(true);
  });

  it.each([reject('max_tokens is invalid'), TRUNCATED])(
    'are named if they prevent a result (case %#)',
    async (reply) => {
      expect(await compare(model, () => reply)).toMatchObject({ model, cause: expect.stringMatching(/^max_tokens/) });
    },
  );
});

describe('if JSON was requested', () => {
  const format = { response_format: { type: 'json_object' } };

  it.each([
    ['usual', { outcome: 'failure', error: 'invalid JSON' }],
    ['better', { outcome: 'win', isForfeit: true }],
  ])('%s wins with the only valid answer', async (model, result) => {
    expect(await compare(model, () => '{}', format)).toMatchObject({ ...result, verdicts: [] });
  });

  it('a tool call is valid', async () => {
    const message = { tool_calls: [{ function: { name: 'f', arguments: '{}' } }] };
    const tools = [{ type: 'function' as const, function: { name: 'f' } }];
    const result = await compare('better', () => respond({ choices: [{ message }] }), { ...format, tools });
    expect(result).toMatchObject({ isForfeit: true });
  });
});

it.each([
  ['reasoning outside the completion', { total_tokens: 1700 }, 0.0017],
  ["the provider's part", { is_byok: true, cost: 0.0001, cost_details: { upstream_inference_cost: 0.002 } }, 0.0021],
  ['list prices if only a fee is known', { is_byok: true, cost: 0.00001 }, 0.0002],
])('a cost includes %s', async (_, usage, usd) => {
  const reply = respond({ usage: { prompt_tokens: 100, completion_tokens: 100, ...usage } });
  expect(await compare('better', () => reply)).toMatchObject({ challengerUsd: expect.closeTo(usd, 8) });
});

it("reads cache prices from either of LiteLLM's lists", () => {
  const group = { model_group: 'a', input_cost_per_token: 1e-6, output_cost_per_token: 1e-6 };
  const costs = { cache_read_input_token_cost: 1e-7 };
  const lists = [
    readModelGroups({ data: [{ ...group, deployment_pricing: [{ costs }] }] }),
    readModelGroups({ data: [group] }, { data: [{ model_name: 'a', model_info: costs }] }),
  ];
  expect(lists.map((prices) => prices.get('a')?.cacheReadUsdPerToken)).toEqual([1e-7, 1e-7]);
});
