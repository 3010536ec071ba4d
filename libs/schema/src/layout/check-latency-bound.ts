/** Rejects a signal whose latency a fleet measures, but could not count. The nodes and the classes share this rule. */
import { SecaggError } from '../problems';
import { type SignalTotals } from '../signal/totals';
import { getSignedBounds, type SignedLayout } from './signed-layout';

/**
 * The check uses only declarations, so that no request decides whether the others count.
 * @param advice Tells the owner how to declare the latency, or how to get a fleet that does not measure it.
 * @throws SecaggError `policy` if the signal is rounded, or if its latency bound is absent or exceeds the fleet's.
 */
export function checkLatencyBound(layout: SignedLayout, { bounds }: SignalTotals, advice: string): void {
  const maxLatency = getSignedBounds(layout).latency;
  if (!layout.measures.includes('latency') || (bounds.latency ?? Infinity) <= maxLatency) return;
  throw new SecaggError(
    'policy',
    `expected unrounded values and a declared latency bound of at most ${maxLatency} s, got ${bounds.latency ?? 'no usable bound'}; ` +
      `a signal without latency would reveal this router's volume; ${advice}`,
    { path: 'request_bounds.latency_s' },
  );
}
