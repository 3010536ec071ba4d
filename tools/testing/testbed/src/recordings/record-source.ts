/**
 * Installs one source in a temporary directory, makes its calls against the mock providers, and stores its spans.
 *
 * The source's application reads one call per line. It makes the call, flushes its spans and prints a `Reply`.
 */
import { execFileSync, spawn } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { NO_CLOUD_DISCOVERY } from '@secagg/mock-services/cloud-discovery';
import { type SpanRecorder, startSpanRecorder } from '@secagg/mock-services/span-recorder';
import { NO_VENDOR_REQUESTS } from '@secagg/mock-services/vendor-requests';
import { formatPrompt, type ScriptedProviders, startScriptedProviders } from '../sources/calls';
import { RECORDED_CALLS, TIMEOUT_MS } from './calls';
import { type CallRecord, detectLanguage, readPinnedVersions, writeRecording } from './recording';

interface Reply {
  readonly unsupported?: true;
  readonly raised?: string;
}

const UV = join(homedir(), '.cache/secagg-tools/uv/bin/uv');
/** Agent frameworks need a later version than the oldest that Secagg supports. */
const NODE = process.execPath;
const INSTALLERS = { java: installJava, javascript: installJavaScript, python: installPython };

export async function recordSource(directory: string): Promise<void> {
  const scratch = mkdtempSync(join(tmpdir(), 'secagg-recording-'));
  const providers = await startScriptedProviders(RECORDED_CALLS, { streamsUsage: true });
  const collector = await startSpanRecorder();
  try {
    const command = INSTALLERS[detectLanguage(directory)](directory, scratch);
    const calls = await makeCalls(command, directory, providers, collector);
    if (collector.problems.size > 0) throw new Error(`an export was rejected: ${[...collector.problems].join('; ')}`);
    const text = JSON.stringify(calls);
    const path = [scratch, directory, `${homedir()}/`].find((local) => text.includes(local));
    if (path) throw new Error(`the spans contain the local path ${path}; remove it in record-source.ts`);
    writeRecording(directory, { versions: readPinnedVersions(directory), calls });
  } finally {
    providers.close();
    collector.close();
    rmSync(scratch, { recursive: true });
  }
}

function run(program: string, ...args: string[]): void {
  execFileSync(program, args, { stdio: 'inherit' });
}

/** @returns the command that starts the application */
function installPython(directory: string, scratch: string): string[] {
  run(UV, 'venv', '--quiet', '--python', join(dirname(UV), 'python'), scratch);
  run(UV, 'pip', 'install', '--quiet', '--python', scratch, '--requirements', join(directory, 'requirements.txt'));
  return [join(scratch, 'bin/python'), '-B', join(directory, 'application.py')];
}

/** @returns the command that starts the application */
function installJava(directory: string, scratch: string): string[] {
  const pom = join(directory, 'pom.xml');
  run('mvn', '--quiet', '--batch-mode', '--file', pom, 'dependency:copy-dependencies', `-DoutputDirectory=${scratch}`);
  const classPath = [scratch, directory, join(scratch, '*')].join(delimiter);
  run('javac', '-cp', classPath, '-d', scratch, join(directory, 'Application.java'));
  return ['java', '-cp', classPath, 'recording.Application'];
}

/** @returns the command that starts the application */
function installJavaScript(directory: string, scratch: string): string[] {
  const packages = Object.entries(readPinnedVersions(directory)).map(([name, version]) => `${name}@${version}`);
  run('npm', 'install', '--silent', '--ignore-scripts', '--no-audit', '--prefix', scratch, ...packages);
  const application = join(scratch, 'application.mjs');
  copyFileSync(join(directory, 'application.mjs'), application);
  return [NODE, application];
}

async function makeCalls(
  [program, ...args]: readonly string[],
  directory: string,
  providers: ScriptedProviders,
  collector: SpanRecorder,
): Promise<CallRecord[]> {
  // Inherit only the search path, to exclude the developer's own exporters, proxies and keys.
  const env = {
    ...NO_CLOUD_DISCOVERY,
    ...NO_VENDOR_REQUESTS,
    HF_HUB_OFFLINE: '1',
    PATH: process.env.PATH,
    PYTHONPATH: dirname(directory),
    PROVIDER_URL: providers.providerUrl,
    CLOUD_URL: providers.cloudUrl,
    COLLECTOR_URL: collector.url,
    TIMEOUT_MS: String(TIMEOUT_MS),
  };
  const application = spawn(program, args, { env, stdio: ['pipe', 'pipe', 'inherit'] });
  const replies = createInterface(application.stdout)[Symbol.asyncIterator]();
  const records: CallRecord[] = [];
  try {
    for (const [index, call] of RECORDED_CALLS.entries()) {
      const { model, definition, responses } = call;
      application.stdin.write(`${JSON.stringify({ ...call, prompt: formatPrompt(index) })}\n`);
      const reply = await replies.next();
      if (reply.done) throw new Error(`the application exited during the call to ${model}`);
      const { unsupported, raised } = JSON.parse(reply.value) as Reply;
      if (unsupported) continue;
      const attempts = providers.attempts[index];
      if (attempts !== responses.length)
        throw new Error(`expected ${responses.length} requests for ${model}, got ${attempts} (error: ${raised})`);
      if (raised && definition === 'success') throw new Error(`the call to ${model} failed with ${raised}`);
      records.push({ model, raised, exports: collector.received.splice(0).map(({ request }) => request) });
    }
    application.stdin.end();
    await replies.next();
    if (collector.received.length > 0) throw new Error('the application exported spans after its last call');
    return records;
  } finally {
    application.kill();
  }
}
