/** Makes calls with real gateways and SDKs, which report them to a node. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { litellmProgram } from '@secagg/sandbox/litellm';
import { type Connection, formatPrompt, type Script, type ScriptedCall, startScriptedProvider } from './calls';
import { runLitellm } from './litellm-driver';

interface Driver {
  readonly isInstalled: boolean;
  run(script: Script): Promise<number[]>;
}

const CONCURRENT_CALLS = 8;
const TOOLS = join(homedir(), '.cache/secagg-tools');
const PYTHON = join(TOOLS, 'instrumentations/bin/python');

const createApplicationDriver = (program: string, file: string, ...args: string[]): Driver => ({
  isInstalled: existsSync(program),
  async run(script) {
    // Inherit nothing, to exclude the developer's own exporters, proxies and keys.
    const env = script.environment ?? { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${script.nodeUrl}/v1/traces` };
    const running = promisify(execFile)(program, [join(__dirname, file), ...args], { env });
    running.child.stdin?.end(JSON.stringify(script));
    const lines = (await running).stdout.trim().split('\n');
    return JSON.parse(lines[lines.length - 1]) as number[];
  },
});

const createLitellmDriver = (reporter: 'hook' | 'log'): Driver => ({
  isInstalled: litellmProgram !== undefined,
  run: (script) => runLitellm(reporter, script),
});

const DRIVERS = {
  'litellm-hook': createLitellmDriver('hook'),
  'litellm-log': createLitellmDriver('log'),
  'python-openai': createApplicationDriver(PYTHON, 'python_application.py', 'openai'),
  'python-anthropic': createApplicationDriver(PYTHON, 'python_application.py', 'anthropic'),
  /** The spans of Anthropic's Python SDK itself, without an instrumentation. */
  'anthropic-sdk': createApplicationDriver(PYTHON, 'python_application.py', 'anthropic-sdk'),
  'ai-6': createApplicationDriver(process.execPath, 'ai-application.mjs'),
  'ai-7': createApplicationDriver(join(TOOLS, 'node-22/bin/node'), 'ai-application.mjs', join(TOOLS, 'ai-7')),
};

export type Source = keyof typeof DRIVERS;

export const isSourceInstalled = (source: Source): boolean => DRIVERS[source].isInstalled;

/**
 * Starts the source and a mock provider, makes the calls, and stops both once the node has received the reports.
 * @returns how many milliseconds the caller waited for each call
 */
export async function sendCalls(
  source: Source,
  nodeUrl: string,
  calls: readonly ScriptedCall[],
  connection: Connection = {},
): Promise<number[]> {
  const provider = await startScriptedProvider(calls);
  try {
    const durationsMs = await DRIVERS[source].run({
      ...connection,
      nodeUrl,
      providerUrl: provider.url,
      calls: calls.map((call, index) => ({ ...call, prompt: formatPrompt(index) })),
      concurrency: CONCURRENT_CALLS,
    });
    // Drivers ignore the errors of calls. On a busy machine, a call may time out before it reaches the provider.
    const received = JSON.stringify(provider.calls);
    const missing = calls.find((call, index) => !call.timeoutMs && !received.includes(formatPrompt(index)));
    if (missing) throw new Error(`${source} did not send its call to ${missing.model}`);
    return durationsMs;
  } finally {
    provider.close();
  }
}
