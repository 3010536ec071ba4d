/**
 * Tracks how the speed of a fixed workload varies over time. On a shared CPU it can vary by 50% or more, which affects
 * the results as much as the code does.
 */
import { Worker } from 'node:worker_threads';
import { median } from '@secagg/testbed/measure';
import { prepareSignature } from './floors';

const EVERY_MS = 200;
/** Enough samples for two hours. */
const MAX_SAMPLES = 36_000;
/** Each sample is the fastest of this many runs, because the others may have waited for a core. */
const RUNS_PER_SAMPLE = 5;

/**
 * Starts sampling in a worker thread, because benchmarks block the main thread. Sampling uses 0.2% of a core.
 * @param script a script that calls {@link samplePace} with its `workerData` when it runs in a worker
 * @returns a function that gives the ratio of the median sample to the fastest sample so far
 */
export function watchPace(script: string): () => number {
  /** The first element is the sample count, followed by the duration of each sample. */
  const samples = new Float64Array(new SharedArrayBuffer(8 * (1 + MAX_SAMPLES)));
  new Worker(script, { workerData: samples }).unref();
  return () => {
    const taken = [...samples.subarray(1, 1 + samples[0])];
    return median(taken) / Math.min(...taken);
  };
}

export function samplePace(samples: Float64Array): void {
  const { verify } = prepareSignature();
  const once = (): number => {
    const startMs = performance.now();
    verify();
    return performance.now() - startMs;
  };
  setInterval(() => {
    const count = samples[0];
    if (count === MAX_SAMPLES) return;
    samples[1 + count] = Math.min(...Array.from({ length: RUNS_PER_SAMPLE }, once));
    samples[0] = count + 1;
  }, EVERY_MS);
}
