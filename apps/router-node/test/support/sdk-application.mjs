/**
 * Calls a mock provider through a real SDK, once for each model, and exports the spans with OpenTelemetry's exporter.
 * Any input on stdin aborts the current call.
 *
 *     node sdk-application.mjs <provider's url> <url of /v1/traces> <protobuf or json> <sdk> <model>...
 *
 * tracing.mjs selects the libraries' versions. If `OPENAI_DIRECTORY` is set, `openai` comes from that installation.
 */
import { createRequire } from 'node:module';
import { load, startTracing } from './tracing.mjs';

const { metrics } = load('@opentelemetry/api');
const { OPENAI_DIRECTORY } = process.env;
const [baseURL, url, encoding, sdk, ...models] = process.argv.slice(2);
const provider = startTracing(encoding, { url, timeoutMillis: 60_000 });

let controller;
process.stdin.on('data', () => controller.abort());
const messages = [{ role: 'user', content: 'Write a poem about the sea in autumn.' }];
const metadataOf = (model) => (model === 'tagged' ? { 'secagg.task': 'support' } : {});

async function consume(stream, model) {
  for await (const chunk of stream) if (chunk && model === 'stream-abort') controller.abort();
}

function useVercel() {
  const { generateText, jsonSchema, streamText } = load('ai');
  const openai = load('@ai-sdk/openai').createOpenAI({ baseURL, apiKey: 'unused' });
  return (model) => {
    const options = {
      model: model === 'responses' ? openai.responses(model) : openai.chat(model),
      messages,
      tools: { weather: { inputSchema: jsonSchema({ type: 'object' }) } },
      maxRetries: 0,
      abortSignal: controller.signal,
      experimental_telemetry: { isEnabled: true, metadata: metadataOf(model) },
    };
    if (!model.startsWith('stream')) return generateText(options);
    return consume(streamText({ ...options, onError: () => undefined }).textStream, model);
  };
}

function useOpenAi(wrap = (client) => client) {
  // The instrumentations patch `openai` when it is loaded with `require`.
  const { OpenAI } = (OPENAI_DIRECTORY ? createRequire(`${OPENAI_DIRECTORY}/package.json`) : load)('openai');
  return async (model) => {
    const client = wrap(new OpenAI({ baseURL, apiKey: 'unused', maxRetries: 0 }), model);
    const options = { signal: controller.signal };
    if (model === 'responses')
      return client.responses.create(
        { model, input: messages, tools: [{ type: 'function', name: 'weather' }] },
        options,
      );
    const body = { model, messages, tools: [{ type: 'function', function: { name: 'weather' } }] };
    if (!model.startsWith('stream')) return client.chat.completions.create(body, options);
    return consume(await client.chat.completions.create({ ...body, stream: true }, options), model);
  };
}

function useInstrumentation({ OpenAIInstrumentation }) {
  new OpenAIInstrumentation().setMeterProvider(metrics.getMeterProvider());
  return useOpenAi();
}

const call = {
  vercel: useVercel,
  opentelemetry: () => useInstrumentation(load('@opentelemetry/instrumentation-openai')),
  openinference: () => useInstrumentation(load('@arizeai/openinference-instrumentation-openai')),
  langfuse: () =>
    useOpenAi((client, model) =>
      load('@langfuse/openai').observeOpenAI(client, { generationMetadata: metadataOf(model) }),
    ),
}[sdk]();

// Failing calls are part of the scenario, and some instrumentations also raise their own unhandled rejections for them.
process.on('unhandledRejection', () => undefined);
for (const model of models) {
  controller = new globalThis.AbortController();
  await call(model).catch(() => undefined);
}
// Some instrumentations end a stream's span only after the caller has read it, so flush once all other work has
// finished.
process.stdin.destroy();
process.once('beforeExit', () => void provider.shutdown());
