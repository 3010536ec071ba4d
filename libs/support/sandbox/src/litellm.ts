/** Starts a real LiteLLM proxy for tests and demos. */
import { copyFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, join } from 'node:path';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { NO_CLOUD_DISCOVERY } from '@secagg/mock-services/cloud-discovery';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';

/** The `litellm` command on the PATH or from `.ci/install-programs`, or undefined if it is not installed. */
export const litellmProgram = [
  ...(process.env.PATH ?? '').split(':'),
  join(homedir(), '.cache/secagg-tools/litellm-latest/bin'),
]
  .map((folder) => join(folder, 'litellm'))
  .find((path) => existsSync(path));

/** The `callbacks` entry that enables deploy/litellm/secagg_router.py. */
export const HOOK_CALLBACK = 'secagg_router.secagg_router';

/** Returns a `model_list` entry for a self-hosted chat model. */
export const deployment = (name: string, providerUrl: string, info: object = {}, parameters: object = {}) => ({
  model_name: name,
  litellm_params: { model: `hosted_vllm/${name}`, api_base: `${providerUrl}/v1`, api_key: 'none', ...parameters },
  model_info: { mode: 'chat', ...info },
});

const COMMON_ENVIRONMENT = {
  // Prevent all requests to other machines.
  ...NO_CLOUD_DISCOVERY,
  LITELLM_OFFLINE_MODE: 'true',
  LITELLM_LOCAL_MODEL_COST_MAP: 'True',
  LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS: 'True',
  LITELLM_LOCAL_POLICY_TEMPLATES: 'true',
  LITELLM_LOCAL_BLOG_POSTS: 'True',
  LITELLM_LOCAL_AUTOROUTER_PRESETS: 'True',
  LITELLM_TELEMETRY: 'False',
  // The proxy listens only on the loopback interface, in front of a mock provider.
  LITELLM_DANGEROUSLY_PERMIT_WEAK_OR_UNSET_MASTER_KEY: 'true',
  // LiteLLM's built-in log sends a batch every 5 s by default.
  DEFAULT_FLUSH_INTERVAL_SECONDS: '1',
};

export interface LitellmOptions {
  /** The directory for the configuration. It is created if necessary. */
  readonly folder: string;
  /** The contents of `config.yaml`. */
  readonly config: object;
  /** Python files to copy next to the configuration. */
  readonly modules: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly workers?: number;
  /** By default, the proxy listens on any free port. */
  readonly port?: number;
}

export interface Litellm {
  readonly url: string;
  /** The proxy's output so far. */
  readonly lines: readonly string[];
  readonly process: ServiceProcess;
}

/**
 * Resolves when every worker is ready.
 * @throws if LiteLLM is not installed or exits during startup
 */
export async function startLitellm(options: LitellmOptions): Promise<Litellm> {
  const { folder, config, modules, environment = {}, workers = 1 } = options;
  if (litellmProgram === undefined) throw new Error('LiteLLM is not installed: run .ci/install-programs');
  mkdirSync(folder, { recursive: true });
  for (const module of modules) copyFileSync(module, join(folder, basename(module)));
  const configFile = join(folder, 'config.yaml');
  writeFileSync(configFile, JSON.stringify(config));
  const port = options.port ?? (await freePort());
  const args = ['--config', configFile, '--host', '127.0.0.1', '--port', String(port)];
  // Unlike uvicorn's supervisor, gunicorn does not restart workers that start slowly on a busy machine.
  if (workers > 1) args.push('--num_workers', String(workers), '--run_gunicorn');
  const lines: string[] = [];
  const running = new ServiceProcess({
    name: 'litellm',
    onLine: (line) => lines.push(line),
    script: configFile,
    wrap: () => [litellmProgram, ...args],
    environment: { ...COMMON_ENVIRONMENT, HOME: folder, ...environment },
  });
  const url = `http://127.0.0.1:${port}`;
  const isReady = async () => {
    if (!running.isRunning) return true;
    if (lines.filter((line) => line.includes('Application startup complete')).length < workers) return false;
    return (await fetch(`${url}/health/liveliness`).catch(() => undefined))?.ok === true;
  };
  try {
    await eventually('LiteLLM to start', isReady, 240_000);
  } catch (error) {
    await running.kill();
    throw error;
  }
  if (!running.isRunning) throw new Error(`LiteLLM did not start:\n${running.readLogTail()}`);
  return { url, lines, process: running };
}

export interface LitellmResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** The values of `x-secagg-model` and `x-secagg-reason`. */
  readonly model: string | null;
  readonly reason: string | null;
}

/** Posts a JSON body to the proxy and reads the whole response. */
export async function callLitellm(
  { url }: Litellm,
  path: string,
  body: object,
  requestHeaders: Readonly<Record<string, string>> = {},
  signal?: AbortSignal,
): Promise<LitellmResponse> {
  const response = await fetch(`${url}${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...requestHeaders },
    body: JSON.stringify(body),
    signal,
  });
  const { status, headers } = response;
  const text = await response.text();
  return { status, headers, text, model: headers.get('x-secagg-model'), reason: headers.get('x-secagg-reason') };
}
