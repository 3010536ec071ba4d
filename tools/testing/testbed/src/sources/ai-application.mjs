/**
 * Makes the calls of a Script (calls.ts) with the Vercel AI SDK, and exports the spans.
 *
 *     node ai-application.mjs [directory with ai 7] < script.json
 */
import { createRequire } from 'node:module';
import { performance } from 'node:perf_hooks';
import { json } from 'node:stream/consumers';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import { BatchSpanProcessor, NodeTracerProvider } from '@opentelemetry/sdk-trace-node';

const [ai7] = process.argv.slice(2);
const load = createRequire(ai7 ? `${ai7}/package.json` : import.meta.url);
const { providerUrl, calls, concurrency } = await json(process.stdin);
const exporter = new OTLPTraceExporter({ timeoutMillis: 60_000 });
// The delay is shorter than the SDK's backoff, so the attempts of a call arrive in different batches.
const processor = new BatchSpanProcessor(exporter, { scheduledDelayMillis: 500, maxQueueSize: 100_000 });
const tracing = new NodeTracerProvider({ spanProcessors: [processor] });
tracing.register();

const { generateText, jsonSchema, streamText } = load('ai');
const openai = load('@ai-sdk/openai').createOpenAI({ baseURL: `${providerUrl}/v1`, apiKey: 'none' });
const telemetry = ai7
  ? { telemetry: { integrations: [new (load('@ai-sdk/otel').OpenTelemetry)()] } }
  : { experimental_telemetry: { isEnabled: true } };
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
