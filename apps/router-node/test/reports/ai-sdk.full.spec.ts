/** Tests `@secagg/ai-sdk` with the real AI SDK and a real node. provider-behaviours.full.spec.ts covers providers' faults. */
import { setTimeout as pause } from 'node:timers/promises';
import { createOpenAI } from '@ai-sdk/openai';
import { type RouterNodeStatus } from '@secagg/client';
import { createRoutedModel, type RoutedModelOptions, type RoutingMetadata } from '@secagg/ai-sdk';
import { type Answer, type Behaviour, type Provider, startProvider } from '@secagg/mock-services/provider';
import { eventually } from '@secagg/test-support/wait';
import { generateText, jsonSchema, type LanguageModel, Output, streamText, tool, wrapLanguageModel } from 'ai';
import { startRouterNode } from '../../src/service';
import { findWorkerScript } from '../support/test-node';
import { useTestNode } from '../support/use-test-node';

const node = useTestNode();
let provider: Provider;
let behaviours: Record<string, Behaviour | Answer>;
let warnings: string[];

beforeAll(async () => void (provider = await startProvider(({ model }) => behaviours[model] ?? `I am ${model}`)));
afterAll(() => provider.close());
beforeEach(async () => {
  [behaviours, warnings, provider.calls.length] = [{}, [], 0];
  await node.start();
});

function createModel(options: Partial<Pick<RoutedModelOptions, 'defaultModel' | 'node'>> = {}, small: object = {}) {
  const openai = createOpenAI({ baseURL: `${provider.url}/v1`, apiKey: 'none' });
  const models = {
    small: { model: openai.chat('small'), tools: false, images: false, contextTokens: 2000, ...small },
    large: {
      model: openai.chat('large'),
      tools: true,
      structuredOutput: true,
      usdPerMillionTokens: { input: 2.5, output: 10 },
    },
  };
  // Bind this test's list, because a model may still warn after its test has finished.
  const ownWarnings = warnings;
  const onWarning = (message: string) => void ownWarnings.push(message);
  return createRoutedModel({ node: node.url, models, timeoutMs: 30_000, onWarning, ...options });
}

/** Reports the finish reason as Anthropic's provider does. OpenAI's provider would treat `end_turn` as unknown. */
function imitateClaude(model: Parameters<typeof wrapLanguageModel>[0]['model']) {
  const finishReason = { unified: 'stop', raw: 'end_turn' } as const;
  return wrapLanguageModel({
    model,
    middleware: {
      specificationVersion: 'v3',
      wrapGenerate: async ({ doGenerate }) => ({ ...(await doGenerate()), finishReason }),
      async wrapStream({ doStream }) {
        const result = await doStream();
        const stream: typeof result.stream = result.stream.pipeThrough(
          new TransformStream({
            transform: (part, controller) =>
              controller.enqueue(part.type === 'finish' ? { ...part, finishReason } : part),
          }),
        );
        return { ...result, stream };
      },
    },
  });
}

const listCalled = () => provider.calls.map(({ model }) => model);
const readStatus = async () => (await node.call('GET', '/v1/status')).json as RouterNodeStatus;
const request = { prompt: 'Hello', maxRetries: 0, providerOptions: { secagg: { task: 'chat' } } };

it('runs with the intended version of the AI SDK', () => {
  expect(createModel().specificationVersion).toBe(process.env.SECAGG_TEST_AI_SPECIFICATION ?? 'v4');
});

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
    expect(await readStatus()).toMatchObject({ reports: { accepted: 2 }, scores: { received: 1 } });
  });

  it('skips a model that lacks tools or context', async () => {
    const model = createModel();
    const tools = { search: tool({ inputSchema: jsonSchema({ type: 'object' }) }) };
    expect((await call(model, { tools })).toolCalls).toMatchObject([{ toolName: 'search' }]);
    await call(model, { prompt: 'word '.repeat(2000) });
    await model.flush(30_000);
    expect(listCalled()).toEqual(['large', 'large']);
  });

  const TOOL_CALL = { toolCallId: 'call_1', toolName: 'search' };
  const AFTER_TOOL = [
    { role: 'user', content: 'Hello' },
    { role: 'assistant', content: [{ type: 'tool-call', ...TOOL_CALL, input: {} }] },
    { role: 'tool', content: [{ type: 'tool-result', ...TOOL_CALL, output: { type: 'text', value: 'ok' } }] },
  ];

  it.each([
    ["Claude's empty answer after a tool result", 0, { text: '' }, AFTER_TOOL],
    ["Claude's empty answer to a user", 1, { text: '' }, AFTER_TOOL.slice(0, 1)],
    ["another model's empty answer after a tool result", 1, { text: '' }, AFTER_TOOL],
    ['the finish reason error', 1, { text: 'The beginning', finishReason: 'error' }, AFTER_TOOL.slice(0, 1)],
  ])('counts %s as %i failures', async (name, failures, answer, messages) => {
    behaviours.small = answer;
    const chat = createOpenAI({ baseURL: `${provider.url}/v1`, apiKey: 'none' }).chat('small');
    const models = { small: name.startsWith('Claude') ? imitateClaude(chat) : chat };
    const model = createRoutedModel({ node: node.url, models, timeoutMs: 30_000 });
    await call(model, { prompt: undefined, messages });
    await model.flush(30_000);
    expect((await readStatus()).routing?.models).toMatchObject([{ recent_calls: 1, recent_failures: failures }]);
  });

  it('validates only the final answer after commentary', async () => {
    const items = [
      ['commentary', 'Let me check.'],
      ['final_answer', '{"city":"Oslo"}'],
    ].map(([phase, text]) => ({
      ...{ type: 'message', id: phase, role: 'assistant', phase },
      content: [{ type: 'output_text', text, annotations: [] }],
    }));
    const response = {
      id: 'r',
      created_at: 1,
      model: 'small',
      output: items,
      usage: { input_tokens: 9, output_tokens: 9 },
    };
    const events = items.flatMap((item, index) => [
      { type: 'response.output_item.added', output_index: index, item },
      { type: 'response.output_text.delta', output_index: index, item_id: item.id, delta: item.content[0].text },
      { type: 'response.output_item.done', output_index: index, item },
    ]);
    const stream = [...events, { type: 'response.completed', response }].map(
      (event) => `data: ${JSON.stringify(event)}\n\n`,
    );
    const fetch = async () => new Response(method === 'streamText' ? stream.join('') : JSON.stringify(response));
    const models = { small: createOpenAI({ apiKey: 'none', baseURL: provider.url, fetch }).responses('small') };
    const model = createRoutedModel({ node: node.url, models, timeoutMs: 30_000 });
    // Version 6 of the AI SDK cannot parse such a response, but that is not the model's fault.
    await call(model, { output: Output.json() }).catch(() => undefined);
    await model.flush(30_000);
    expect((await readStatus()).routing?.models).toMatchObject([{ recent_calls: 1, recent_failures: 0 }]);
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

it('keeps a session on its model', async () => {
  const providerOptions = { secagg: { task: 'chat', session: 's' } };
  // The spending ceiling lets a session leave the default model only if that model has a price.
  const priced = { usdPerMillionTokens: { input: 2, output: 8 } };
  const [first, second] = [createModel({ defaultModel: 'large' }, priced), createModel({}, priced)];
  await generateText({ model: first, ...request, providerOptions });
  await first.flush(30_000);
  const { providerMetadata } = await generateText({ model: second, ...request, providerOptions });
  expect(providerMetadata?.secagg).toMatchObject({ model: 'large', reason: 'affinity' });
  await second.flush(30_000);
});

it('leaves a silent model within ten abandoned calls', async () => {
  const model = createModel();
  behaviours = { small: { fault: 'hang' } };
  const controller = new AbortController();
  const calls = Array.from({ length: 10 }, () => generateText({ model, ...request, abortSignal: controller.signal }));
  await eventually('ten calls', () => provider.calls.length === 10);
  // The node ignores shorter waits for a model without a history.
  await pause(1100);
  controller.abort();
  await Promise.allSettled(calls);
  await model.flush(30_000);
  behaviours = {};
  expect((await generateText({ model, ...request })).text).toBe('I am large');
  await model.flush(30_000);
});

it("shows an implausible price in the node's status", async () => {
  const small = createOpenAI({ baseURL: `${provider.url}/v1`, apiKey: 'none' }).chat('small');
  const models = { small: { model: small, usdPerMillionTokens: { input: 2.5e-6, output: 1e-5 } } };
  const model = createRoutedModel({ node: node.url, models, timeoutMs: 30_000, onWarning() {} });
  await generateText({ model, ...request });
  await eventually('the warning', async () => JSON.stringify((await readStatus()).warnings).includes('price of small'));
  await model.flush(30_000);
});

it('routes to a default model whose name has capital letters', async () => {
  const openai = createOpenAI({ baseURL: `${provider.url}/v1`, apiKey: 'none' });
  const models = { Small: openai.chat('small'), 'GPT-Large': openai.chat('large') };
  const model = createRoutedModel({ node: node.url, models, defaultModel: 'GPT-Large', timeoutMs: 30_000 });
  const { providerMetadata } = await generateText({ model, ...request });
  expect(providerMetadata?.secagg).toMatchObject({ model: 'GPT-Large', reason: 'default' });
  await model.flush(30_000);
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
  const environment = node.environment({ SECAGG_LOG_LEVEL: 'silent' });
  const embedded = await startRouterNode({}, { environment, workerScript: findWorkerScript() });
  try {
    const model = createModel({ node: embedded });
    const metadata = (await generateText({ model, ...request })).providerMetadata?.secagg as RoutingMetadata;
    model.score(metadata.id, 1);
    expect([metadata.reason, await model.flush(30_000), warnings]).toEqual(['default', true, []]);
    expect(await embedded.status()).toMatchObject({ reports: { accepted: 2 }, scores: { received: 1 } });
  } finally {
    await embedded.close();
  }
});

it('rejects an unknown default model', () => {
  expect(() => createModel({ defaultModel: 'huge' })).toThrow('defaultModel: expected one of small, large');
});
