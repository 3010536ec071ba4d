/** Runs a Mastra agent on OpenAI's chat API, with its own exporter. record-source.ts describes the input and output. */
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { createOpenAI } from '@ai-sdk/openai';
import { Mastra } from '@mastra/core';
import { Agent } from '@mastra/core/agent';
import { createTool } from '@mastra/core/tools';
import { Observability } from '@mastra/observability';
import { OtelExporter } from '@mastra/otel-exporter';
import { z } from 'zod';

const { PROVIDER_URL, COLLECTOR_URL, TIMEOUT_MS } = process.env;
const openai = createOpenAI({ baseURL: `${PROVIDER_URL}/v1`, apiKey: 'none' });
const exporter = new OtelExporter({
  provider: { custom: { endpoint: `${COLLECTOR_URL}/v1/traces`, protocol: 'http/protobuf' } },
  signals: { logs: false },
});
const observability = new Observability({ configs: { otel: { serviceName: 'recording', exporters: [exporter] } } });
const mastra = new Mastra({ observability, logger: false });
const getTime = createTool({ id: 'get_time', description: 'Returns the time.', inputSchema: z.object({}) });

async function makeCall({ model, fallback, retries, tool, prompt, stream, stop, cancelAfterMs }) {
  const models = [model, fallback].filter(Boolean).map((name) => ({ model: openai.chat(name) }));
  const tools = tool ? { get_time: getTime } : {};
  // The default processors retry twice.
  const errorProcessorDefaults = retries !== undefined;
  const agent = new Agent({
    id: model,
    name: model,
    instructions: 'Answer.',
    model: models,
    tools,
    errorProcessorDefaults,
  });
  mastra.addAgent(agent);
  const caller = new globalThis.AbortController();
  if (cancelAfterMs) setTimeout(() => caller.abort(), cancelAfterMs);
  const options = { abortSignal: caller.signal, modelSettings: { timeout: { stepMs: Number(TIMEOUT_MS) } } };
  if (!stream) return void (await agent.generate(prompt, options));
  for await (const chunk of (await agent.stream(prompt, options)).fullStream) {
    if (chunk.type === 'error') throw chunk.payload.error;
    if (chunk.type === 'text-delta' && stop) caller.abort();
  }
}

for await (const line of createInterface(process.stdin)) {
  const call = JSON.parse(line);
  let reply = {};
  // This application stops a stream only with its abort signal.
  if (call.stop === 'leave') reply = { unsupported: true };
  else await makeCall(call).catch((error) => (reply = { raised: error.name }));
  // The agent ends its spans after it has returned the result.
  await sleep(500);
  await exporter.flush();
  console.log(JSON.stringify(reply));
}
await mastra.shutdown();
