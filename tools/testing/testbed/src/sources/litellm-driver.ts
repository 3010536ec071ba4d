/** Makes scripted calls through a real LiteLLM proxy, which reports them with the hook or with its built-in log. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { HOOK_CALLBACK, type Litellm, startLitellm } from '@secagg/sandbox/litellm';
import { listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { type Script } from './calls';

const HOOK = join(__dirname, '../../../../../deploy/litellm/secagg_router.py');
const INGEST_PATH = '/v1/ingest/litellm';
const JSON_HEADERS = { 'content-type': 'application/json' };

export async function runLitellm(reporter: 'hook' | 'log', script: Script): Promise<number[]> {
  const folder = mkdtempSync(join(tmpdir(), 'secagg-source-'));
  const unreported = new Set<string>();
  const relay = createRelay((script.environment ?? { ROUTER_NODE_URL: script.nodeUrl }).ROUTER_NODE_URL, (callId) =>
    unreported.delete(callId),
  );
  let proxy: Litellm | undefined;
  try {
    const relayUrl = await listen(relay);
    const log = { callback_type: 'generic_api', endpoint: relayUrl + INGEST_PATH, headers: JSON_HEADERS };
    proxy = await startLitellm({
      folder,
      modules: [script.hookFile ?? HOOK],
      environment: { ROUTER_NODE_URL: relayUrl, ROUTER_NODE_TIMEOUT_MS: '60000' },
      config: {
        model_list: listDeployments(script),
        router_settings: { num_retries: 0, disable_cooldowns: true },
        litellm_settings: { callbacks: [reporter === 'hook' ? HOOK_CALLBACK : 'secagg'] },
        ...(reporter === 'log' && { callback_settings: { secagg: log } }),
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
          // The hook reports a stopped stream only after the node has ranked a request, and the log omits Bedrock's.
          if (!call.stop || (reporter === 'log' && !call.deployment?.startsWith('bedrock/'))) unreported.add(callId);
          await makeCall(url, call, callId);
        }
        durationsMs[index] = performance.now() - startMs;
      }
    };
    await Promise.all(Array.from({ length: script.concurrency }, work));
    await eventually('a report of every call', () => unreported.size === 0);
    return durationsMs;
  } finally {
    await proxy?.process.stop();
    relay.close();
    relay.closeAllConnections();
    rmSync(folder, { recursive: true, force: true });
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
    void text(request)
      .then(async (body) => {
        const answer = await fetch(`${nodeUrl}${url}`, { method, headers: JSON_HEADERS, body: body || undefined });
        response.writeHead(answer.status, JSON_HEADERS).end(await answer.text());
        if (url !== INGEST_PATH || !answer.ok) return;
        for (const row of JSON.parse(body) as { litellm_call_id: string }[]) onReport(row.litellm_call_id);
      })
      .catch(() => response.destroy());
  });
}

async function makeCall(url: string, call: Script['calls'][number], callId: string): Promise<void> {
  const { model, stream, prompt, stop } = call;
  const response = await fetch(`${url}/v1/chat/completions`, {
    method: 'POST',
    headers: { ...JSON_HEADERS, 'x-litellm-call-id': callId },
    body: JSON.stringify({ model, stream, messages: [{ role: 'user', content: prompt }] }),
  });
  let received = '';
  for await (const chunk of response.body ?? []) {
    received += Buffer.from(chunk).toString();
    if (stop && /"content": ?"[^"]/.test(received)) break;
  }
}
