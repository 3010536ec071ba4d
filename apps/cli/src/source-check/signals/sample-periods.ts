/** Measures the time that a sample covers. */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type ValidSignal } from './read-sample';
import { listSteps } from './series';

/** A longer gap indicates a wrong clock or separate exports, and not an idle router. */
const MAX_GAP_MS = 7 * DAY_MS;

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** Returns the time that the signals cover, or undefined if they do not show it. */
export function measureSpan(sample: readonly ValidSignal[], periodMs: number): number | undefined {
  const [{ signal, atMs }] = sample;
  const allGapsMs = listSteps(sample).map(([earlier, later]) => later.atMs - earlier.atMs);
  const gapsMs = allGapsMs.filter((gapMs) => gapMs <= Math.max(MAX_GAP_MS, 2 * periodMs));
  const typicalMs = Math.min(periodMs, findTypicalGap(gapsMs));
  const firstMs = signal.period_start === undefined ? typicalMs : atMs - Date.parse(signal.period_start);
  const spanMs = firstMs + sum(gapsMs) + typicalMs * (allGapsMs.length - gapsMs.length);
  return spanMs > 0 ? spanMs : undefined;
}

/** Returns the median. Gaps are weighted by their length, because workers can send in bursts. */
function findTypicalGap(gapsMs: readonly number[]): number {
  let remainingMs = sum(gapsMs) / 2;
  for (const gapMs of [...gapsMs].sort((a, b) => a - b)) {
    remainingMs -= gapMs;
    if (remainingMs <= 0) return gapMs;
  }
  return 0;
}
