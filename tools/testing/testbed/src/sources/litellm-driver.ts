/** Makes scripted calls through a real LiteLLM proxy, which reports them with the hook, its log or its spans. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type SpanRecorder, startSpanRecorder } from '@secagg/mock-services/span-recorder';
import { HOOK_CALLBACK, type Litellm, startLitellm } from '@secagg/sandbox/litellm';
import { listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { type Script } from './calls';
import { readLogRecipe, readSpanRecipe, type SpanFormat } from './litellm-recipes';

const HOOK = join(__dirname, '../../../../../deploy/litellm/secagg_router.py');
const INGEST_PATH = '/v1/ingest/litellm';
const DEADLINE_S = 2;
const JSON_HEADERS = { 'content-type': 'application/json' };

const PATHS = { chat: '/v1/chat/completions', responses: '/v1/responses', messages: '/v1/messages' };

export type Reporter = 'hook' | 'log' | 'request-span' | 'otel-v2' | 'otel-v2-content';

interface Settings {
  readonly environment?: Record<string, string>;
  readonly litellm_settings: object;
  readonly callback_settings?: object;
}

function configureReporter(reporter: Reporter, relayUrl: string, recorderUrl: string, token: string): Settings {
  if (reporter === 'log') return readLogRecipe(relayUrl, token);
  if (reporter === 'hook') {
    const environment = { ROUTER_NODE_URL: relayUrl, ROUTER_NODE_TOKEN: token, ROUTER_NODE_TIMEOUT_MS: '60000' };
    return { environment, litellm_settings: { callbacks: [HOOK_CALLBACK] } };
  }
  const format: SpanFormat = reporter === 'request-span' ? 'USE_OTEL_LITELLM_REQUEST_SPAN' : 'LITELLM_OTEL_V2';
  const environment = readSpanRecipe(format, recorderUrl);
  if (reporter === 'otel-v2-content') environment.OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT = 'span_only';
  return { environment, litellm_settings: { callbacks: ['otel'] } };
}

export async function runLitellm(reporter: Reporter, script: Script): Promise<number[]> {
  const folder = mkdtempSync(join(tmpdir(), 'secagg-source-'));
  const unreported = new Set<string>();
  const relay = createRelay((script.environment ?? { ROUTER_NODE_URL: script.nodeUrl }).ROUTER_NODE_URL, (callId) =>
    unreported.delete(callId),
  );
  const recorder = await startSpanRecorder();
  let proxy: Litellm | undefined;
  try {
    const relayUrl = await listen(relay);
    const token = script.environment?.ROUTER_NODE_TOKEN ?? (reporter === 'log' ? 'unused' : '');
    const { environment, ...settings } = configureReporter(reporter, relayUrl, recorder.url, token);
    proxy = await startLitellm({
      folder,
      modules: [script.hookFile ?? HOOK],
      environment: {
        // LiteLLM reads a stopped Responses stream to its end before it reports the call, by default for ten minutes.
        RESPONSES_API_DISCONNECT_DRAIN_TIMEOUT_SECONDS: '1',
        ...environment,
      },
      config: {
        model_list: listDeployments(script),
        router_settings: { num_retries: 0, disable_cooldowns: true },
        ...settings,
        litellm_settings: { ...settings.litellm_settings, ...script.litellmSettings },
        ...script.litellmConfig,
      },
    });
    const { url } = proxy;
    const queue = script.calls.entries();
    const durationsMs: number[] = [];
    const work = async (): Promise<void> => {
      for (const [index, call] of queue) {
        const startMs = performance.now();
        for (let step = 0; step < (call.steps ?? 1); step++) {
          const callId = crypto.randomUUID();
          if (isReported(reporter, call)) unreported.add(callId);
          await makeCall(url, call, callId);
        }
        durationsMs[index] = performance.now() - startMs;
      }
    };
    await Promise.all(Array.from({ length: script.concurrency }, work));
    await eventually('a report of every call', () => {
      for (const callId of listCallIds(recorder)) unreported.delete(callId);
      return unreported.size === 0;
    });
    await forwardSpans(recorder, script.nodeUrl);
    return durationsMs;
  } finally {
    await proxy?.process.stop();
    recorder.close();
    relay.close();
    relay.closeAllConnections();
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * The hook reports an abandoned call only after the node has ranked a request. LiteLLM reports no stopped stream from
 * Bedrock, and on a busy machine, `total_timeout` can expire before the call has a deployment.
 */
function isReported(reporter: Reporter, { stop, deadline, deployment }: Script['calls'][number]): boolean {
  if (!stop && !deadline) return true;
  return reporter !== 'hook' && deadline !== 'total_timeout' && !deployment?.startsWith('bedrock/');
}

const listCallIds = ({ received }: SpanRecorder): string[] =>
  received
    .flatMap(({ request }) => request.resourceSpans)
    .flatMap(({ scopeSpans }) => scopeSpans)
    .flatMap(({ spans }) => spans)
    .filter(({ attributes }) => attributes?.some(({ key }) => key === 'litellm.provider.model'))
    .flatMap(({ attributes }) => attributes?.find(({ key }) => key === 'litellm.call_id')?.value?.stringValue ?? []);

/** Sends the exporter's own bytes to the node. */
async function forwardSpans({ received }: SpanRecorder, nodeUrl: string): Promise<void> {
  for (const { body } of received) {
    const headers = { 'content-type': 'application/x-protobuf' };
    const response = await fetch(`${nodeUrl}/v1/traces`, { method: 'POST', headers, body: Buffer.from(body) });
    await response.arrayBuffer();
    if (!response.ok) throw new Error(`the node rejected LiteLLM's spans with the status ${response.status}`);
  }
}

interface Endpoint {
  readonly api_base?: string;
  readonly aws_region_name?: string;
}

/** An entry of LiteLLM's `model_list`. */
interface Deployment {
  readonly model_name: string;
  readonly litellm_params: Endpoint & {
    readonly model: string;
    readonly api_key: string;
    readonly num_retries: number | undefined;
    readonly timeout: number | undefined;
  };
}

/** Retries and timeouts belong to the deployment, so the last call to each model sets them. */
function listDeployments({ calls, providerUrl, cloudUrl }: Script): Deployment[] {
  const endpoints: Readonly<Record<string, Endpoint>> = {
    openai: { api_base: `${providerUrl}/v1` },
    hosted_vllm: { api_base: `${providerUrl}/v1` },
    deepseek: { api_base: `${providerUrl}/v1` },
    anthropic: { api_base: providerUrl },
    gemini: { api_base: cloudUrl },
    bedrock: { api_base: cloudUrl, aws_region_name: 'us-east-1' },
  };
  const byModel = new Map(calls.map((call) => [call.model, call]));
  return [...byModel.values()].map(({ model, deployment = `openai/${model}`, retries, timeoutMs }) => ({
    model_name: model,
    litellm_params: {
      model: deployment,
      ...endpoints[deployment.split('/')[0]],
      api_key: 'none',
      num_retries: retries,
      timeout: timeoutMs && timeoutMs / 1000,
    },
  }));
}

/** Forwards requests unchanged. LiteLLM reports in the background, and only this shows when a call has arrived. */
function createRelay(nodeUrl: string, onReport: (callId: string) => void): Server {
  return createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    const { url, method } = request;
    const { authorization } = request.headers;
    const headers = { ...JSON_HEADERS, ...(authorization && { authorization }) };
    void text(request)
      .then(async (body) => {
        const answer = await fetch(`${nodeUrl}${url}`, { method, headers, body: body || undefined });
        response.writeHead(answer.status, JSON_HEADERS).end(await answer.text());
        if (url !== INGEST_PATH || !answer.ok) return;
        for (const row of JSON.parse(body) as { litellm_call_id: string }[]) onReport(row.litellm_call_id);
      })
      .catch(() => response.destroy());
  });
}

async function makeCall(url: string, call: Script['calls'][number], callId: string): Promise<void> {
  const { model, stream, prompt, stop, deadline, route = 'chat' } = call;
  const field = route === 'responses' ? 'input' : 'messages';
  const request: Partial<Record<typeof field, object[]>> = {
    ...call.request,
    ...(deadline && { [deadline]: DEADLINE_S }),
  };
  const conversation = [{ role: 'user', content: prompt }, ...(request[field] ?? [])];
  const limit = route === 'messages' ? 1000 : undefined;
  const response = await fetch(url + PATHS[route], {
    method: 'POST',
    headers: { ...JSON_HEADERS, 'x-litellm-call-id': callId },
    body: JSON.stringify({ model, stream, max_tokens: limit, ...request, [field]: conversation }),
  });
  let received = '';
  for await (const chunk of response.body ?? []) {
    received += Buffer.from(chunk).toString();
    if (stop && /"(?:content|text|delta)": ?"[^"]/.test(received)) break;
  }
}
