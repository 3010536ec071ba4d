/** Measures the time that a sample covers, and selects the period that a local fleet receives. */
import { createRoundMatcher } from '@secagg/gateway-formats/pair-matcher';
import { DAY_MS, type SignalTotals } from '@secagg/schema/internal';
import { type PlannedRounds } from '../../authority/init/plan-rounds';
import { type ValidSignal } from './read-sample';
import { listSteps } from './series';

export interface SamplePeriod {
  /** The timestamps of the period's first and last signals. */
  readonly fromMs: number;
  readonly toMs: number;
  /** The requests by which the pairs differ from an average round, as a share of that round's requests. */
  readonly difference: number;
}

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

/** Returns the period whose requests per pair are closest to those of the average round, which the check predicts. */
export function findTypicalPeriod(
  sample: readonly ValidSignal[],
  average: SignalTotals,
  { layout, intervalMs }: PlannedRounds,
): SamplePeriod {
  const matchKey = createRoundMatcher(layout);
  const requestsByKey = new Map<string, number>();
  const changeRequests = ({ signal }: ValidSignal, sign: 1 | -1): void => {
    for (const [name, entry] of Object.entries(signal.reward_signals)) {
      const key = matchKey(name);
      requestsByKey.set(key, (requestsByKey.get(key) ?? 0) + sign * entry.total_samples);
    }
  };
  const limit = (requests = 0): number => Math.min(requests, layout.max_requests_per_pair ?? Infinity);
  const expected = Object.entries(average.pairs).map(([key, { requests }]) => ({ key, requests: limit(requests) }));
  const expectedTotal = sum(expected.map(({ requests }) => requests));

  let best: SamplePeriod = { fromMs: sample[0].atMs, toMs: sample[0].atMs, difference: Infinity };
  let end = 0;
  for (const [start, first] of sample.entries()) {
    while (end < sample.length && sample[end].atMs < first.atMs + intervalMs) changeRequests(sample[end++], 1);
    const distance = sum(expected.map(({ key, requests }) => Math.abs(limit(requestsByKey.get(key)) - requests)));
    const difference = distance / expectedTotal;
    // A period includes all signals that have the same timestamp.
    const isFirstAtItsTime = start === 0 || sample[start - 1].atMs < first.atMs;
    // Next to a nightly batch, an idle period is closest to the average, but its round would publish nothing.
    const isIdle = sum(expected.map(({ key }) => limit(requestsByKey.get(key)))) < expectedTotal / 2;
    if (start === 0 || (isFirstAtItsTime && !isIdle && difference < best.difference))
      best = { fromMs: first.atMs, toMs: sample[end - 1].atMs, difference: isIdle ? Infinity : difference };
    changeRequests(first, -1);
  }
  return best;
}
