/** Makes calls with real gateways and SDKs, which report them to a node. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { NO_CLOUD_DISCOVERY } from '@secagg/mock-services/cloud-discovery';
import { litellmProgram } from '@secagg/sandbox/litellm';
import { type Connection, formatPrompt, type Script, type ScriptedCall, startScriptedProviders } from './calls';
import { type Reporter, runLitellm } from './litellm-driver';
import { hasPreviousSdks, PREVIOUS_SDKS } from './previous-sdks';

interface Driver {
  readonly isInstalled: boolean;
  run(script: Script): Promise<number[]>;
}

const CONCURRENT_CALLS = 8;
const PYTHON = join(homedir(), '.cache/secagg-tools/instrumentations/bin/python');

const createApplicationDriver = (program: string, file: string, ...args: string[]): Driver => ({
  isInstalled: existsSync(program),
  async run(script) {
    // Inherit nothing, to exclude the developer's own exporters, proxies and keys.
    const exporter = script.environment ?? { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${script.nodeUrl}/v1/traces` };
    const env = { ...NO_CLOUD_DISCOVERY, ...exporter };
    const running = promisify(execFile)(program, [join(__dirname, file), ...args], { env });
    running.child.stdin?.end(JSON.stringify(script));
    const lines = (await running).stdout.trim().split('\n');
    return JSON.parse(lines[lines.length - 1]) as number[];
  },
});

const createLitellmDriver = (reporter: Reporter): Driver => ({
  isInstalled: litellmProgram !== undefined,
  run: (script) => runLitellm(reporter, script),
});

const pythonDriver = createApplicationDriver(PYTHON, 'python_application.py');

const DRIVERS = {
  'litellm-hook': createLitellmDriver('hook'),
  'litellm-log': createLitellmDriver('log'),
  'litellm-request-span': createLitellmDriver('request-span'),
  'litellm-otel-v2': createLitellmDriver('otel-v2'),
  'litellm-otel-v2-content': createLitellmDriver('otel-v2-content'),
  'python-openai': pythonDriver,
  'python-anthropic': pythonDriver,
  /** The spans of Anthropic's Python SDK itself, without an instrumentation. */
  'anthropic-sdk': pythonDriver,
  'python-gemini': pythonDriver,
  'python-bedrock': pythonDriver,
  'ai-6': {
    ...createApplicationDriver(process.execPath, 'ai-application.mjs', PREVIOUS_SDKS),
    isInstalled: hasPreviousSdks,
  },
  'ai-7': createApplicationDriver(process.execPath, 'ai-application.mjs'),
};

export type Source = keyof typeof DRIVERS;

export const isSourceInstalled = (source: Source): boolean => DRIVERS[source].isInstalled;

/**
 * Starts the source and a mock provider, makes the calls, and stops both once the node has received the reports.
 * @returns how many milliseconds the caller waited for each call
 */
export const sendCalls = (
  source: Source,
  nodeUrl: string,
  calls: readonly ScriptedCall[],
  connection: Connection = {},
): Promise<number[]> =>
  sendCallsTogether(
    nodeUrl,
    calls.map((call) => ({ ...call, source })),
    connection,
  );

/** Like {@link sendCalls}, but for several sources that run in one process, as all Python sources do. */
export async function sendCallsTogether(
  nodeUrl: string,
  calls: readonly (ScriptedCall & { readonly source: Source })[],
  connection: Connection = {},
): Promise<number[]> {
  const [driver, ...others] = new Set(calls.map(({ source }) => DRIVERS[source]));
  if (others.length > 0) throw new Error('these sources cannot share a process; send their calls separately');
  const providers = await startScriptedProviders(calls);
  try {
    const durationsMs = await driver.run({
      ...connection,
      nodeUrl,
      providerUrl: providers.providerUrl,
      cloudUrl: providers.cloudUrl,
      calls: calls.map((call, index) => ({ ...call, prompt: formatPrompt(index) })),
      concurrency: CONCURRENT_CALLS,
    });
    // Drivers ignore the errors of calls. On a busy machine, a call may time out before it reaches the provider.
    const missing = calls.find((call, index) => !call.timeoutMs && !call.deadline && providers.attempts[index] === 0);
    if (missing) throw new Error(`${missing.source} did not send its call to ${missing.model}`);
    return durationsMs;
  } finally {
    providers.close();
  }
}
