/** Checks the client against the URLs, errors and answers of providers that differ from OpenAI. */
import { type ChatRequest } from '@secagg/comparison/chat';
import { type Provider, type RawResponse, startProvider } from '@secagg/mock-services/provider';
import { createCompletion } from '@secagg/test-support/mock-gateway';
import { GatewayClient } from '../src';

const request: ChatRequest = { messages: [{ role: 'user', content: 'question' }], max_tokens: 100 };
const prices = new Map([['model', { inputUsdPerToken: 1e-6, outputUsdPerToken: 1e-6 }]]);
const completion = createCompletion('model', 'Hello');
const SUCCESS = { status: 200, body: completion };
const NOT_FOUND = { status: 404, body: { error: { message: 'not found' } } };

let provider: Provider;
let client: GatewayClient;
let paths: string[];
let agents: (string | undefined)[];

async function connect(respond: (path: string) => RawResponse, prefix = '/v1', isolatesCalls = false): Promise<void> {
  [paths, agents] = [[], []];
  provider = await startProvider((_, { url = '', headers }) => {
    paths.push(url);
    agents.push(headers['user-agent']);
    return respond(url);
  });
  client = new GatewayClient({ url: provider.url + prefix, key: 'key', prices, isolatesCalls });
}
afterEach(() => client.close().then(() => provider.close()));

const complete = (sent = request) => client.complete('model', sent);

it('names itself in the User-Agent header', async () => {
  await connect(() => SUCCESS);
  await complete();
  expect(agents).toEqual([expect.stringMatching(/^secagg\/\d+\.\d+\.\d+/)]);
});

describe('a base URL', () => {
  const serveAt =
    (prefix: string, response: RawResponse = SUCCESS, elsewhere: RawResponse = NOT_FOUND) =>
    (path: string) =>
      path === `${prefix}/chat/completions` ? response : elsewhere;

  it.each([
    ['', '/v1'],
    ['/v1/', '/v1'],
    ['/litellm', '/litellm/v1'],
    ['/v1/account/openrouter', '/v1/account/openrouter/v1'],
    ['/api/chat/completions', '/api'],
  ])('with the path "%s" needs one request below "%s"', async (given, prefix) => {
    await connect(serveAt(prefix), given);
    expect(await complete()).toMatchObject({ text: 'Hello' });
    expect(paths).toHaveLength(1);
  });

  it.each(['', '/v1beta/openai', '/api/paas/v4', '/inference'])(
    'with the path "%s" works without /v1',
    async (path) => {
      await connect(serveAt(path), path);
      for (let i = 0; i < 2; i++) expect(await complete()).toMatchObject({ text: 'Hello' });
      expect(paths).toEqual([`${path}/v1`, path, path].map((prefix) => `${prefix}/chat/completions`));
    },
  );

  it.each<RawResponse>([
    { status: 405, body: '' },
    { status: 403, body: { message: 'Missing Authentication Token' } },
    { status: 400, body: { error: [{ message: 'the endpoint v1/chat/completions is not supported' }] } },
    { status: 302, body: '', headers: { location: '/login' } },
    { status: 200, body: '<html></html>', headers: { 'content-type': 'text/html; charset=utf-8' } },
  ])('works if an unknown path has the status $status', async (elsewhere) => {
    await connect(serveAt('/api', SUCCESS, elsewhere), '/api');
    expect(await complete()).toMatchObject({ text: 'Hello' });
  });

  it("reports the model's error from the path that exists", async () => {
    await connect(serveAt('/api', { status: 400, body: { error: { param: 'max_tokens' } } }), '/api');
    expect(await complete()).toMatchObject({ rejection: { fields: ['max_tokens'] } });
  });

  it.each<RawResponse>([
    { status: 200, body: 'data: {}' },
    { status: 400, body: { error: { message: 'invalid' } } },
    { status: 408, body: '' },
    { status: 429, body: '' },
    { status: 504, body: '' },
  ])('never repeats a call that may have arrived (status $status)', async (response) => {
    await connect(() => response, '/api');
    await complete();
    expect(paths).toHaveLength(1);
  });

  it('is not remembered from one isolated call to the next', async () => {
    await connect(serveAt('/api'), '/api', true);
    for (let i = 0; i < 2; i++) expect(await complete()).toMatchObject({ text: 'Hello' });
    expect(paths.slice(2)).toEqual(paths.slice(0, 2));
  });
});

describe('an error', () => {
  const message = 'max_tokens is too high';

  it.each<[number, unknown]>([
    [400, [{ error: { code: 400, message } }]],
    [200, [{ error: { code: 400, message } }]],
    [200, { error: [{ code: 400, message }] }],
    [400, { errors: [{ message }] }],
    [422, { detail: [{ msg: message }] }],
    [400, { message }],
  ])('is a rejection with the status %i and the body %j', async (status, body) => {
    await connect(() => ({ status, body }));
    expect(await complete()).toMatchObject({ problem: 'model_error', rejection: { fields: ['max_tokens'] } });
  });

  it.each<[string, number, unknown]>([
    ['model_error', 500, [{ error: { code: 500 } }]],
    ['rate_limit', 200, [{ error: { code: 429 } }]],
    ['unreachable', 502, { message: 'invalid response from the upstream server' }],
    ['unreachable', 400, []],
  ])('is %s with the status %i and the body %j', async (problem, status, body) => {
    await connect(() => ({ status, body }));
    expect(await complete()).toMatchObject({ problem });
  });

  it('is absent if its list is empty', async () => {
    await connect(() => ({ status: 200, body: { ...completion, error: [] } }));
    expect(await complete()).toMatchObject({ text: 'Hello' });
  });
});

describe('an answer', () => {
  const text = { type: 'text', text: 'Hello' };
  const answerWith = (message: object) =>
    connect(() => ({ ...SUCCESS, body: { ...completion, choices: [{ message }] } }));

  it.each([
    { type: 'thinking', thinking: [{ type: 'text', text: 'Hmm' }] },
    { type: 'reasoning', summary: [{ type: 'summary_text', text: 'Hmm' }] },
    { type: 'reasoning', text: 'Hmm' },
    { type: 'text', text: 'Hmm', thought: true },
    { type: 'reference', reference_ids: [1] },
  ])('omits the part %j', async (part) => {
    await answerWith({ content: [part, text] });
    expect(await complete()).toMatchObject({ text: 'Hello' });
  });

  it('is empty if the model has only reasoned', async () => {
    await answerWith({ content: [{ type: 'thinking', thinking: 'Hmm' }] });
    expect(await complete()).toMatchObject({ text: '' });
  });

  it('includes a part with a refusal', async () => {
    await answerWith({ content: [{ type: 'refusal', refusal: 'No' }] });
    expect(await complete()).toMatchObject({ text: 'No' });
  });

  it('includes a tool call whose arguments are an object', async () => {
    await answerWith({ tool_calls: [{ type: null, function: { name: 'add', arguments: { a: 1 } } }] });
    expect(await complete()).toMatchObject({ text: 'Tool call: add({"a":1})' });
  });

  it('is unusable with an image, which the judge cannot see', async () => {
    await answerWith({ content: [text, { type: 'image_url', image_url: { url: 'data:' } }] });
    expect(await complete()).toHaveProperty('problem');
  });

  const parts = [
    { type: 'reasoning_text', text: 'Hmm' },
    { type: 'output_text', text: 'Hello' },
  ];
  it.each<['messages' | 'responses', object]>([
    ['messages', { content: [{ type: 'thinking', thinking: null }, text] }],
    ['responses', { status: 'completed', output: [{ type: 'message', role: 'assistant', content: parts }] }],
  ])('of the %s endpoint omits reasoning', async (endpoint, body) => {
    await connect(() => ({ status: 200, body: { ...body, usage: { input_tokens: 1, output_tokens: 1 } } }));
    expect(await complete({ ...request, native: { endpoint, body: {} } })).toMatchObject({ text: 'Hello' });
  });
});
