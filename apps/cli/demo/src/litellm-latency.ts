/** Measures the latency that the hook adds, in paired calls to two otherwise identical LiteLLM proxies. */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { callLitellm, type Litellm } from '@secagg/sandbox/litellm';
import { type ToolContext } from './demo';
import { GATEWAY_HEADERS, GATEWAY_MODELS, LitellmGateway } from './litellm-gateway';

const WARM_UP_PAIRS = 100;
const PAIRS = 500;
/** LiteLLM logs a call after it has responded. The pause keeps that work out of the next measurement. */
const PAUSE_MS = 15;
/** The hook may add this percentage to a short call. The limit guards against regressions, and allows for noise. */
const MAX_ADDED_PERCENT = 45;
const GOAL_ADDED_PERCENT = 16;
/** The hook may add this many times as much latency to a call with a long prompt. */
const MAX_LONG_FACTOR = 2;
/** 200 KB of text. */
const DOCUMENT = 'def add(x, y): return x + y  # a line of the file\n'.repeat(4000);

interface Sample {
  readonly latency: number;
  /** CPU time of the proxy's event loop, including logging. Other load on the machine barely affects it. */
  readonly cpu: number;
}

const quantile = (values: readonly number[], fraction: number): number =>
  [...values].sort((a, b) => a - b)[Math.floor(fraction * values.length)];

/** Returns the CPU time of the proxy's main thread in milliseconds, or NaN if the system does not report it. */
function readCpuMs({ process }: Litellm): number {
  const path = `/proc/${process.pid}/schedstat`;
  return existsSync(path) ? parseInt(readFileSync(path, 'utf8'), 10) / 1e6 : NaN;
}

async function sample(proxy: Litellm, model: string, content: string): Promise<Sample> {
  const messages = [{ role: 'user', content }];
  const cpuBefore = readCpuMs(proxy);
  const start = performance.now();
  const { status, headers } = await callLitellm(proxy, '/v1/chat/completions', { model, messages }, GATEWAY_HEADERS);
  const latency = performance.now() - start;
  // The hook sets this header if the node did not rank the call.
  const warning = headers.get('x-secagg-warning');
  if (status !== 200 || warning) throw new Error(`invalid sample: status ${status}, warning ${warning}`);
  await pause(PAUSE_MS);
  return { latency, cpu: readCpuMs(proxy) - cpuBefore };
}

/** Prints the medians for one kind of call, and returns the latency without the hook and the added latency. */
async function compare(proxies: readonly Litellm[], model: string, context: string, print: ToolContext['print']) {
  const pairs: Sample[][] = [];
  for (let pair = -WARM_UP_PAIRS; pair < PAIRS; pair++) {
    const prompt = `${context}Write a Python function that returns the first ${pair} primes.`;
    const samples: Sample[] = [];
    // Alternate the order, so that neither proxy always runs first.
    for (const index of pair % 2 ? [0, 1] : [1, 0]) samples[index] = await sample(proxies[index], model, prompt);
    if (pair >= 0) pairs.push(samples);
  }
  const [latency] = (['latency', 'cpu'] as const).map((measure) => {
    const baseline = pairs.map(([plain]) => plain[measure]);
    const differences = pairs.map(([plain, hooked]) => hooked[measure] - plain[measure]);
    const [low, added, high] = [0.25, 0.5, 0.75].map((fraction) => quantile(differences, fraction));
    const without = quantile(baseline, 0.5);
    if (!Number.isNaN(added))
      print(
        `${model}${context && ' with 200 KB'}, ${measure}: the hook adds ${added.toFixed(2)} ms to ` +
          `${without.toFixed(2)} ms (quartiles ${low.toFixed(2)} to ${high.toFixed(2)})`,
      );
    return { without, added };
  });
  return latency;
}

/** Returns the exit status: 0 if the median added latencies are within their limits. */
export async function runLatency(callback: string, { scripts, print }: ToolContext): Promise<number> {
  const gateway = new LitellmGateway(scripts);
  try {
    print('Starting a node and two LiteLLM proxies, one with the hook and one without.');
    await gateway.start();
    const proxies = await Promise.all([gateway.startProxy({}), gateway.startProxy({ callback })]);
    print(`Medians of ${PAIRS} pairs:`);
    const short = await compare(proxies, 'best', '', print);
    const long = await compare(proxies, 'best', DOCUMENT, print);
    await compare(proxies, GATEWAY_MODELS[0], '', print);
    const percent = (100 * short.added) / short.without;
    const factor = long.added / short.added;
    print(
      `The hook adds ${percent.toFixed(1)}% to a short call (limit: ${MAX_ADDED_PERCENT}%, goal: ${GOAL_ADDED_PERCENT}%).`,
    );
    print(`It adds ${factor.toFixed(2)} times as much to a long call (limit: ${MAX_LONG_FACTOR}).`);
    return percent <= MAX_ADDED_PERCENT && factor <= MAX_LONG_FACTOR ? 0 : 1;
  } finally {
    await gateway.stop();
  }
}
