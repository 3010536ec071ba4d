/** Runs one real LiteLLM proxy with the hook, the log and spans, and finds each source's reports of a call. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { type ScriptedResponse, startProvider } from '@secagg/mock-services/provider';
import { startSpanRecorder } from '@secagg/mock-services/span-recorder';
import { callLitellm, HOOK_CALLBACK, startLitellm } from '@secagg/sandbox/litellm';
import { listen } from '@secagg/test-support/ports';
import { type CloudResponse, startCloudProvider } from './cloud-provider';
import { type Script } from './calls';
import { readLogRecipe, readSpanRecipe } from './litellm-recipes';

const HOOK = join(__dirname, '../../../../../deploy/litellm/secagg_router.py');
export const PROXY_KEY = 'sk-master';

export type ReportingSource = 'hook' | 'log' | 'spans';
export type Report = Readonly<Record<string, unknown>>;

export interface ProxySetup {
  /** Top-level entries of `config.yaml`. */
  readonly config: { readonly model_list: readonly object[]; readonly general_settings?: object };
  readonly environment: Readonly<Record<string, string>>;
}

export interface ReportedCall {
  readonly status: number;
  /** False if the proxy responded without contacting the provider. */
  readonly hasReachedProvider: boolean;
  /** Returns the rows or spans that have arrived so far. */
  listReports(source: ReportingSource): Report[];
}

export interface ReportingProxy {
  readonly url: string;
  /** The rows of the log's first batch, which received 503 as from a busy node. */
  readonly rejectedRows: readonly Report[];
  /** Returns the reports of all calls. */
  listReports(source: ReportingSource): Report[];
  /** Records the calls that a client makes while `send` runs. The provider returns the responses in turn. */
  record(responses: readonly ScriptedResponse[], send: () => Promise<{ status: number }>): Promise<ReportedCall>;
  /** Calls must not overlap, because pass-through routes ignore call ids, so only its time links a report to a call. */
  call(path: string, body: object, response: ScriptedResponse, headers?: Record<string, string>): Promise<ReportedCall>;
  stop(): Promise<void>;
}

export async function startReportingProxy(
  configure: (urls: Pick<Script, 'providerUrl' | 'cloudUrl'>) => ProxySetup,
): Promise<ReportingProxy> {
  const folder = mkdtempSync(join(tmpdir(), 'secagg-proxy-'));
  const rows: Record<'hook' | 'log', Report[]> = { hook: [], log: [] };
  const rejectedRows: Report[] = [];
  const node = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    void json(request)
      .catch(() => [])
      .then((body) => {
        if (request.url === '/v1/ingest/litellm') rows.hook.push(...(body as Report[]));
        if (request.url === '/log/v1/ingest/litellm') {
          const isFirst = rejectedRows.length === 0;
          (isFirst ? rejectedRows : rows.log).push(...(body as Report[]));
          if (isFirst) response.statusCode = 503;
        }
        response.end('{}');
      });
  });
  let scripted: readonly ScriptedResponse[] = [500];
  let requests = 0;
  const respond = (): ScriptedResponse => scripted[requests++ % scripted.length];
  const provider = await startProvider(respond, { streamsUsage: true });
  const cloud = await startCloudProvider(() => Promise.resolve({ behaviour: respond() } as CloudResponse));
  const recorder = await startSpanRecorder();
  const nodeUrl = await listen(node);
  const release = (): void => {
    for (const server of [provider, cloud, recorder]) server.close();
    node.close().closeAllConnections();
    rmSync(folder, { recursive: true, force: true });
  };

  const { config, environment } = configure({ providerUrl: provider.url, cloudUrl: cloud.url });
  const log = readLogRecipe(`${nodeUrl}/log`);
  const proxy = await startLitellm({
    folder,
    modules: [HOOK],
    environment: {
      ROUTER_NODE_URL: nodeUrl,
      ...readSpanRecipe('LITELLM_OTEL_V2', recorder.url),
      ...environment,
    },
    config: {
      ...config,
      general_settings: { master_key: PROXY_KEY, ...config.general_settings },
      router_settings: { num_retries: 0, disable_cooldowns: true },
      litellm_settings: {
        ...log.litellm_settings,
        callbacks: [HOOK_CALLBACK, ...log.litellm_settings.callbacks, 'otel'],
        drop_params: true,
      },
      callback_settings: log.callback_settings,
    },
  }).catch((error: unknown) => {
    release();
    throw error;
  });

  const listAll = (source: ReportingSource): Report[] =>
    source === 'spans'
      ? recorder.received
          .flatMap(({ request }) => request.resourceSpans)
          .flatMap(({ scopeSpans }) => scopeSpans)
          .flatMap(({ spans }) => spans.map((span) => ({ ...span })))
      : rows[source];

  const record: ReportingProxy['record'] = async (responses, send) => {
    [scripted, requests] = [responses, 0];
    const startMs = Date.now();
    const { status } = await send();
    const endMs = Date.now() + 1;
    // The next call must start in a later millisecond.
    await pause(3);
    const isDuringCall = ({ startTime, startTimeUnixNano }: Report): boolean => {
      const atMs = startTime === undefined ? Number(startTimeUnixNano) / 1e6 : 1000 * Number(startTime);
      return atMs >= startMs && atMs < endMs;
    };
    const listReports = (source: ReportingSource): Report[] => listAll(source).filter(isDuringCall);
    return { status, hasReachedProvider: requests > 0, listReports };
  };

  return {
    url: proxy.url,
    rejectedRows,
    listReports: listAll,
    record,
    call(path, body, response, extraHeaders) {
      // LiteLLM drops the connection after an internal error, which would fail the next call.
      const login = { authorization: `Bearer ${PROXY_KEY}`, 'x-goog-api-key': PROXY_KEY, connection: 'close' };
      return record([response], () => callLitellm(proxy, path, body, { ...login, ...extraHeaders }));
    },
    async stop() {
      await proxy.process.stop();
      release();
    },
  };
}
