/**
 * Makes the calls of a Script (calls.ts) with the Vercel AI SDK, and exports the spans.
 *
 *     node ai-application.mjs [installation of .ci/previous-sdks] < script.json
 *
 * The workspace has `ai` 7 and OpenTelemetry's SDK 3. The other installation has `ai` 6 and SDK 2.
 */
import { createRequire } from 'node:module';
import { performance } from 'node:perf_hooks';
import { json } from 'node:stream/consumers';

const [previousSdks] = process.argv.slice(2);
const load = createRequire(previousSdks ? `${previousSdks}/package.json` : import.meta.url);
const { providerUrl, calls, concurrency } = await json(process.stdin);
const { context, trace } = load('@opentelemetry/api');
const { AsyncLocalStorageContextManager } = load('@opentelemetry/context-async-hooks');
const { OTLPTraceExporter } = load('@opentelemetry/exporter-trace-otlp-proto');
const sdk = load(previousSdks ? '@opentelemetry/sdk-trace-node' : '@opentelemetry/sdk-trace');

const exporter = new OTLPTraceExporter({ timeoutMillis: 60_000 });
// The delay is shorter than the SDK's backoff, so the attempts of a call arrive in different batches.
const batching = { scheduledDelayMillis: 500, maxQueueSize: 100_000 };
const tracing = previousSdks
  ? new sdk.NodeTracerProvider({ spanProcessors: [new sdk.BatchSpanProcessor(exporter, batching)] })
  : new sdk.TracerProvider({ spanProcessors: [new sdk.BatchSpanProcessor({ exporter, ...batching })] });
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
trace.setGlobalTracerProvider(tracing);

const { generateText, jsonSchema, streamText } = load('ai');
const openai = load('@ai-sdk/openai').createOpenAI({ baseURL: `${providerUrl}/v1`, apiKey: 'none' });
const telemetry = previousSdks
  ? { experimental_telemetry: { isEnabled: true } }
  : { telemetry: { integrations: [new (load('@ai-sdk/otel').OpenTelemetry)()] } };
const tools = { weather: { inputSchema: jsonSchema({ type: 'object' }), execute: () => 'sunny' } };

async function makeCall({ model, prompt, stream, stop, retries = 0, timeoutMs, steps }) {
  const controller = new globalThis.AbortController();
  const options = {
    model: openai.chat(model),
    prompt,
    maxRetries: retries,
    timeout: timeoutMs,
    abortSignal: controller.signal,
    ...(steps && { tools, stopWhen: (loop) => loop.steps.length === steps }),
    ...telemetry,
  };
  if (!stream) return generateText(options);
  for await (const text of streamText({ ...options, onError: () => undefined }).textStream)
    if (text && stop) controller.abort();
}

const queue = calls.entries();
const durationsMs = [];
async function work() {
  for (const [index, call] of queue) {
    const startMs = performance.now();
    await makeCall(call).catch(() => undefined);
    durationsMs[index] = performance.now() - startMs;
  }
}
// Like a web framework's span, this one is the parent of separate and concurrent calls.
await tracing.getTracer('application').startActiveSpan('request', async (span) => {
  await Promise.all(Array.from({ length: concurrency }, work));
  span.end();
});
process.stdout.write(`${JSON.stringify(durationsMs)}\n`);
// A stream's span can end after the caller has read the stream.
process.once('beforeExit', () => void tracing.shutdown());
