/** Measures the time that a sample covers, and selects the period that a local fleet receives. */
import { type ValidSignal } from './read-sample';
import { listSteps } from './series';

export interface SamplePeriod {
  /** The timestamps of the period's first and last signals. */
  readonly fromMs: number;
  readonly toMs: number;
  /** The period's requests, divided by those of an average period. */
  readonly share: number;
}

/** Returns the time that the signals cover, or undefined if they do not show it. */
export function measureSpan(sample: readonly ValidSignal[], periodMs: number): number | undefined {
  const [{ signal, atMs }] = sample;
  const startMs =
    signal.period_start === undefined
      ? atMs - Math.min(periodMs, estimateSignalLength(sample))
      : Date.parse(signal.period_start);
  const spanMs = sample[sample.length - 1].atMs - startMs;
  return spanMs > 0 ? spanMs : undefined;
}

/** Returns the median gap between signals. Gaps are weighted by their length, because workers can send in bursts. */
function estimateSignalLength(sample: readonly ValidSignal[]): number {
  const gapsMs = listSteps(sample).map(([earlier, later]) => later.atMs - earlier.atMs);
  let remainingMs = (sample[sample.length - 1].atMs - sample[0].atMs) / 2;
  for (const gapMs of gapsMs.sort((a, b) => a - b)) {
    remainingMs -= gapMs;
    if (remainingMs <= 0) return gapMs;
  }
  return 0;
}

/** Returns the period whose traffic is closest to the average, because the prediction is for an average round. */
export function findTypicalPeriod(sample: readonly ValidSignal[], spanMs: number, lengthMs: number): SamplePeriod {
  const average = (sample.reduce((sum, { requests }) => sum + requests, 0) * lengthMs) / spanMs;
  const periods: SamplePeriod[] = [];
  let end = 0;
  let requests = 0;
  for (const first of sample) {
    for (; end < sample.length && sample[end].atMs < first.atMs + lengthMs; end++) requests += sample[end].requests;
    // A period includes all signals that have the same timestamp.
    if (requests > 0 && periods.at(-1)?.fromMs !== first.atMs)
      periods.push({ fromMs: first.atMs, toMs: sample[end - 1].atMs, share: requests / average });
    requests -= first.requests;
  }
  const getDistance = ({ share }: SamplePeriod): number => Math.abs(Math.log(share));
  return periods.reduce((best, period) => (getDistance(period) < getDistance(best) ? period : best));
}
