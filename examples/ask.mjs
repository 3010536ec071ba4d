/**
 * Makes one instrumented model call. Replace the client and the instrumentation with your own.
 *
 *     npm install openai@7 @arizeai/openinference-instrumentation-openai
 *     npm install @opentelemetry/api@1 @opentelemetry/sdk-trace@3 @opentelemetry/exporter-trace-otlp-proto@0.303
 *     secagg check-source -- node ask.mjs
 */
import { setImmediate } from 'node:timers/promises';
import { OpenAIInstrumentation } from '@arizeai/openinference-instrumentation-openai';
import { trace } from '@opentelemetry/api';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import OpenAI from 'openai';

// The exporter and the client read their URLs from the variables that the check sets.
const provider = new TracerProvider({
  spanProcessors: [new BatchSpanProcessor({ exporter: new OTLPTraceExporter() })],
});
trace.setGlobalTracerProvider(provider);
new OpenAIInstrumentation().manuallyInstrument(OpenAI);

// The check shortens this timeout when its provider does not respond.
const client = new OpenAI({ timeout: 1000 * Number(process.env.CHECK_SOURCE_TIMEOUT_S) });

// The check sends this signal to test a cancellation.
const cancellation = new AbortController();
process.once('SIGINT', () => cancellation.abort());

try {
  const messages = [{ role: 'user', content: 'What is the capital of France?' }];
  // Without streaming, this instrumentation exports no span if the connection breaks during the response.
  const options = { stream: true, stream_options: { include_usage: true } };
  const request = { model: 'gpt-4o-mini', messages, ...options };
  const stream = await client.chat.completions.create(request, { signal: cancellation.signal });
  for await (const { choices } of stream) process.stdout.write(choices[0]?.delta.content ?? '');
} finally {
  // The instrumentation reads its own copy of the stream. Let it end the span, and flush even if the call fails.
  await setImmediate();
  await provider.shutdown();
}
