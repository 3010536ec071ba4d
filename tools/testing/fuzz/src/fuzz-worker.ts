/**
 * Runs the fuzzer in a worker thread, so that an infinite loop can be interrupted and running out of memory does not
 * lose the report. The worker copies each input to shared memory before running it.
 */
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { formatStack } from '@secagg/sandbox/report';
import { fuzzTarget, type Result, shares } from './fuzz';
import { createTargets } from './targets';

export interface ThreadWork {
  readonly seed: string;
  readonly inputs: number;
  readonly slowMs: number;
  readonly only?: string;
  readonly from: number;
  /** The index of this thread. Each thread runs every target on its own range of input indices. */
  readonly thread: number;
  readonly threads: number;
}

interface Shared {
  /** Three counters: progress ticks, and the length and index of the current input. */
  readonly progress: SharedArrayBuffer;
  readonly input: SharedArrayBuffer;
}

type Message = { readonly target: string } | Result;

const MAX_INPUT = 4 * 1024 * 1024;
const MEMORY_MB = 1024;
const HANG_MS = 60_000;

/** The entry point of the worker thread. */
export function runThread(): void {
  const work = workerData as ThreadWork & Shared;
  const { seed, inputs, slowMs, only, from, thread, threads } = work;
  const counters = new Int32Array(work.progress);
  const bytes = new Uint8Array(work.input);
  const targets = createTargets(seed).filter(({ name }) => only === undefined || name.includes(only));
  const counts = shares(targets, inputs);
  targets.forEach((target, i) => {
    const start = from + Math.floor((counts[i] * thread) / threads);
    const end = from + Math.floor((counts[i] * (thread + 1)) / threads);
    parentPort?.postMessage({ target: target.name } satisfies Message);
    const onInput = (index: number, input: Uint8Array) => {
      const kept = input.subarray(0, MAX_INPUT);
      bytes.set(kept);
      Atomics.store(counters, 1, kept.length);
      Atomics.store(counters, 2, index);
      Atomics.add(counters, 0, 1);
    };
    parentPort?.postMessage(fuzzTarget(target, start, end, { seed, slowMs, onInput }) satisfies Message);
  });
}

/** Starts a worker and waits for it to exit. The worker is terminated if it stops making progress. */
export async function watchThread(work: ThreadWork, onResult: (result: Partial<Result>) => void): Promise<void> {
  const shared: Shared = { progress: new SharedArrayBuffer(12), input: new SharedArrayBuffer(MAX_INPUT) };
  const counters = new Int32Array(shared.progress);
  let target = 'setup';
  const report = (problem: string): void => {
    const input = Buffer.from(shared.input, 0, Atomics.load(counters, 1)).toString('hex');
    onResult({ finding: { target, index: Atomics.load(counters, 2), problem, input } });
  };
  const worker = new Worker(new URL(import.meta.url), {
    workerData: { ...work, ...shared },
    resourceLimits: { maxOldGenerationSizeMb: MEMORY_MB },
  });
  let before = -1;
  let since = Date.now();
  const watchdog = setInterval(() => {
    const done = Atomics.load(counters, 0);
    if (done !== before) [before, since] = [done, Date.now()];
    else if (Date.now() - since > HANG_MS) {
      report(`hang: no progress for ${HANG_MS} ms`);
      void worker.terminate();
    }
  }, 500);
  worker.on('message', (message: Message) => ('target' in message ? (target = message.target) : onResult(message)));
  worker.on('error', (error) => report(formatStack(error)));
  await new Promise((resolve) => worker.on('exit', resolve));
  clearInterval(watchdog);
}
