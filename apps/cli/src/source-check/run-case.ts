/** Runs one case with its own provider, recorder and store, so that a late span cannot affect another case. */
import { type Socket } from 'node:net';
import { type SpanCount } from '@secagg/gateway-formats/span-count';
import { type ExportRequest } from '@secagg/mock-services/otlp';
import { startProvider } from '@secagg/mock-services/provider';
import { type ReceivedExport, startSpanRecorder } from '@secagg/mock-services/span-recorder';
import { CANCELLATION, type Case, TIMEOUT } from './cases';
import { buildEnvironment } from './environment';
import { countSpans } from './node-thread';
import { isSdkRequest } from './provider-sdk';
import { type CommandRun, runCommand } from './run-command';

export interface CaseRun extends CommandRun, SpanCount {
  /** The number of requests for an answer that reached the provider, including retries. */
  readonly requests: number;
  /** True if the SDK of OpenAI or Anthropic sent one of these requests. */
  readonly usesSdk: boolean;
  /** True if the command continued to wait for a provider that did not respond. */
  readonly hasKeptWaiting: boolean;
  readonly spans: number;
  readonly exports: readonly ExportRequest[];
}

/** Excludes other requests, such as token counts and embeddings. */
const MODEL_PATH = /\/(completions|responses|messages)\/?(\?|$)/;

/** The timeout that the command receives when the provider does not respond. Its retries multiply this time. */
const CALL_TIMEOUT_S = 2;
/** A request that is still open after this time shows that the command ignores its timeout or the interruption. */
const MAX_SILENCE_MS = 10_000;

export async function runCase(testCase: Case, command: readonly string[], timeoutMs: number): Promise<CaseRun> {
  const isSilent = testCase === TIMEOUT || testCase === CANCELLATION;
  const interruption = new AbortController();
  let usesSdk = false;
  let requests = 0;
  let hasWaited = false;
  const provider = await startProvider(
    async (call, { url = '', headers, socket }) => {
      if (!MODEL_PATH.test(url)) return { status: 404, message: 'The mock provider does not serve this path.' };
      requests += 1;
      usesSdk ||= isSdkRequest(headers);
      if (testCase === CANCELLATION) interruption.abort();
      if (isSilent && !hasWaited) {
        if (await waitForClose(socket)) return { fault: 'hang' };
        hasWaited = true;
      }
      return testCase.respond(call);
    },
    { streamsUsage: true },
  );
  const recorder = await startSpanRecorder();
  try {
    const callTimeoutS = testCase === TIMEOUT ? CALL_TIMEOUT_S : timeoutMs / 1000;
    const env = buildEnvironment(process.env, provider.url, recorder.url, callTimeoutS);
    const run = await runCommand(command, env, timeoutMs, interruption.signal);
    // The run's own limit can be shorter than the provider's silence.
    const hasKeptWaiting = hasWaited || (isSilent && run.hasTimedOut && requests === 1);
    const exports = recorder.received.map(({ request }) => request);
    const groups = exports.flatMap(({ resourceSpans }) => resourceSpans.flatMap(({ scopeSpans }) => scopeSpans));
    const spans = groups.flatMap((group) => group.spans).length;
    const count = await countWithNode(recorder.received);
    const rejected = [...recorder.problems, ...count.rejected];
    return { ...run, ...count, rejected, requests, usesSdk, hasKeptWaiting, spans, exports };
  } finally {
    provider.close();
    recorder.close();
  }
}

/** Returns false if the client is still connected after `MAX_SILENCE_MS`. */
function waitForClose(socket: Socket): Promise<boolean> {
  return new Promise((resolve) => {
    if (socket.destroyed) return resolve(true);
    const timer = setTimeout(resolve, MAX_SILENCE_MS, false);
    socket.once('close', () => {
      clearTimeout(timer);
      resolve(true);
    });
  });
}

const countWithNode = (received: readonly ReceivedExport[]): Promise<SpanCount> =>
  countSpans({ exports: received.map(({ format, body }) => ({ format, body })) });
