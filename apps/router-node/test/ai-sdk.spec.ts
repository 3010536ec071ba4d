/** Tests `@secagg/ai-sdk` with the real AI SDK, a real node and a mock provider. */
import { createOpenAI } from '@ai-sdk/openai';
import { createRoutedModel, type RoutedModelOptions, type RoutingMetadata } from '@secagg/ai-sdk';
import { type Behaviour, type Provider, startProvider } from '@secagg/testbed/provider';
import { eventually } from '@secagg/testbed/wait';
import { generateText, jsonSchema, type LanguageModel, Output, streamText, tool } from 'ai';
import { startRouterNode } from '../src/service';
import { observationProgram } from './support/node-process';
import { useTestNode } from './support/running-node';

const node = useTestNode();
let provider: Provider;
let behaviours: Record<string, Behaviour>;
let warnings: string[];

beforeAll(async () => void (provider = await startProvider(({ model }) => behaviours[model] ?? `I am ${model}`)));
afterAll(() => provider.close());
beforeEach(async () => {
  [behaviours, warnings, provider.calls.length] = [{}, [], 0];
  await node.start();
});

function createModel(options: Partial<Pick<RoutedModelOptions, 'defaultModel' | 'node'>> = {}) {
  const openai = createOpenAI({ baseURL: `${provider.url}/v1`, apiKey: 'none' });
  const models = {
    small: { model: openai.chat('small'), tools: false, images: false, contextTokens: 2000 },
    large: {
      model: openai.chat('large'),
      tools: true,
      structuredOutput: true,
      usdPerMillionTokens: { input: 2.5, output: 10 },
    },
  };
  const onWarning = (message: string) => void warnings.push(message);
  return createRoutedModel({ node: node.url, models, timeoutMs: 30_000, onWarning, ...options });
}

const listCalled = () => provider.calls.map(({ model }) => model);
const request = { prompt: 'Hello', maxRetries: 0, providerOptions: { secagg: { task: 'chat' } } };

describe.each(['generateText', 'streamText'])('with %s', (method) => {
  async function call(model: LanguageModel, settings: object = {}) {
    const options = { model, ...request, ...settings };
    const result = method === 'generateText' ? await generateText(options) : streamText({ ...options, onError() {} });
    const metadata = (await result.providerMetadata)?.secagg as RoutingMetadata;
    return { text: await result.text, toolCalls: await result.toolCalls, ...metadata };
  }

  it('answers with the default model, and delivers the report and a score', async () => {
    const model = createModel({ defaultModel: 'large' });
    const result = await call(model);
    expect(result).toMatchObject({ text: 'I am large', model: 'large', task: 'chat' });
    model.score(result.id, 1);
    expect([await model.flush(30_000), warnings]).toEqual([true, []]);
    expect(await node.waiting()).toEqual({ 'large:chat': 1 });
  });

  it('skips a model that lacks tools or context', async () => {
    const model = createModel();
    const tools = { search: tool({ inputSchema: jsonSchema({ type: 'object' }) }) };
    expect((await call(model, { tools })).toolCalls).toMatchObject([{ toolName: 'search' }]);
    await call(model, { prompt: 'word '.repeat(2000) });
    await model.flush(30_000);
    expect(listCalled()).toEqual(['large', 'large']);
  });

  it('falls back, reports both attempts and keeps the session there', async () => {
    const model = createModel();
    const providerOptions = { secagg: { task: 'chat', session: 's' } };
    behaviours = { small: 503 };
    expect(await call(model, { providerOptions })).toMatchObject({ text: 'I am large', reason: 'fallback' });
    await model.flush(30_000);
    expect(await node.waiting()).toEqual({ 'small:chat': 1, 'large:chat': 1 });
    behaviours = {};
    expect(await call(model, { providerOptions })).toMatchObject({ model: 'large', reason: 'affinity' });
    await model.flush(30_000);
  });

  it('does not fall back after a content policy error', async () => {
    const model = createModel();
    behaviours = { small: { status: 400, message: 'This request violates the content policy.' } };
    await expect(call(model)).rejects.toThrow();
    await model.flush(30_000);
    expect([listCalled(), await node.waiting()]).toEqual([['small'], {}]);
  });
});

describe('when the default model lacks a capability', () => {
  const { providerOptions } = request;

  it('sends an image to a model that may support images', async () => {
    const model = createModel();
    const content = [{ type: 'file' as const, data: new Uint8Array(8), mediaType: 'image/png' }];
    await generateText({ model, providerOptions, messages: [{ role: 'user', content }] });
    expect([listCalled(), await model.flush(30_000), warnings]).toEqual([['large'], true, []]);
  });

  it('sends a schema to the model that declares structured output', async () => {
    const model = createModel();
    behaviours = { large: '{"answer": 42}' };
    const output = Output.object({ schema: jsonSchema({ type: 'object' }) });
    expect((await generateText({ model, ...request, output })).output).toEqual({ answer: 42 });
    expect([listCalled(), await model.flush(30_000), warnings]).toEqual([['large'], true, []]);
  });
});

it('reports a stream that fails after its first content, without a fallback', async () => {
  const model = createModel();
  behaviours = { small: { fault: 'error_event' } };
  await streamText({ model, ...request, onError() {} }).consumeStream();
  await model.flush(30_000);
  expect([listCalled(), await node.waiting()]).toEqual([['small'], { 'small:chat': 1 }]);
});

it('neither falls back nor reports after an abort', async () => {
  const [model, controller] = [createModel(), new AbortController()];
  behaviours = { small: { fault: 'stall' } };
  const failure = generateText({ model, ...request, abortSignal: controller.signal }).catch(() => 'aborted');
  await eventually('the call', () => provider.calls.length > 0);
  controller.abort();
  expect([await failure, await model.flush(30_000)]).toEqual(['aborted', true]);
  expect([listCalled(), await node.waiting()]).toEqual([['small'], {}]);
});

it('uses the default model and queues the report if the node is down', async () => {
  const model = createModel({ defaultModel: 'large' });
  await node.stop();
  const { providerMetadata } = await generateText({ model, ...request });
  expect(providerMetadata?.secagg).toMatchObject({ model: 'large', reason: 'unranked' });
  expect([await model.flush(10), warnings[0]]).toEqual([false, expect.stringContaining('cannot connect')]);
});

it('ranks, reports and scores through an embedded node', async () => {
  await node.stop();
  const environment = node.fleet.environment('router-0', 9, { SECAGG_LOG_LEVEL: 'silent' });
  const embedded = await startRouterNode({}, { environment, workerScript: await observationProgram() });
  try {
    const model = createModel({ node: embedded });
    const metadata = (await generateText({ model, ...request })).providerMetadata?.secagg as RoutingMetadata;
    model.score(metadata.id, 1);
    expect([metadata.reason, await model.flush(30_000), warnings]).toEqual(['default', true, []]);
    expect(await embedded.status()).toMatchObject({ observations: { waiting: 1 }, scores: { received: 1 } });
  } finally {
    await embedded.close();
  }
});

it('rejects an unknown default model', () => {
  expect(() => createModel({ defaultModel: 'huge' })).toThrow('defaultModel: expected one of small, large');
});
