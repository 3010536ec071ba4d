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
const TARGET_MS = 2;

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

async function sample(proxy: Litellm, model: string, pair: number): Promise<Sample> {
  const messages = [{ role: 'user', content: `Write a Python function that returns the first ${pair} primes.` }];
  const cpuBefore = readCpuMs(proxy);
  const start = performance.now();
  const { status, reason } = await callLitellm(proxy, '/v1/chat/completions', { model, messages }, GATEWAY_HEADERS);
  const latency = performance.now() - start;
  if (status !== 200 || reason === 'default') throw new Error(`invalid sample: status ${status}, reason ${reason}`);
  await pause(PAUSE_MS);
  return { latency, cpu: readCpuMs(proxy) - cpuBefore };
}

/** Returns the exit status: 0 if the median added latency is within the target. */
export async function runLatency(callback: string, { scripts, print }: ToolContext): Promise<number> {
  const gateway = new LitellmGateway(scripts);
  try {
    print('Starting a node and two LiteLLM proxies, one with the hook and one without.');
    await gateway.start();
    const proxies = await Promise.all([gateway.startProxy({}), gateway.startProxy({ callback })]);
    print(`Medians of ${PAIRS} pairs:`);
    let isWithinTarget = true;
    for (const model of ['best', GATEWAY_MODELS[0]]) {
      const pairs: Sample[][] = [];
      for (let pair = -WARM_UP_PAIRS; pair < PAIRS; pair++) {
        const samples: Sample[] = [];
        // Alternate the order, so that neither proxy always runs first.
        for (const index of pair % 2 ? [0, 1] : [1, 0]) samples[index] = await sample(proxies[index], model, pair);
        if (pair >= 0) pairs.push(samples);
      }
      for (const measure of ['latency', 'cpu'] as const) {
        const baseline = pairs.map(([plain]) => plain[measure]);
        const added = pairs.map(([plain, hooked]) => hooked[measure] - plain[measure]);
        if (added.some(Number.isNaN)) continue;
        const [low, median, high] = [0.25, 0.5, 0.75].map((fraction) => quantile(added, fraction).toFixed(2));
        const without = quantile(baseline, 0.5).toFixed(2);
        print(`${model}, ${measure}: the hook adds ${median} ms to ${without} ms (quartiles ${low} to ${high})`);
        if (measure === 'latency' && Number(median) > TARGET_MS) isWithinTarget = false;
      }
    }
    return isWithinTarget ? 0 : 1;
  } finally {
    await gateway.stop();
  }
}
