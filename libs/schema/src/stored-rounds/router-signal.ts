import { type RequestSignal } from '../signal';
import { getDeclaredCount, type SignalTotals, sumEntries } from '../signal/totals';

/** Sums a stored signal of the privacy unit `router`, which needed no declarations. */
export const sumRouterSignal = (signal: Pick<RequestSignal, 'reward_signals'>): SignalTotals => ({
  bounds: {},
  pairs: sumEntries(
    signal,
    ({ total_samples: samples, success_rate }) => ({ samples, successes: samples * success_rate }),
    (entry, measure) => getDeclaredCount(entry, measure) ?? entry.total_samples,
  ),
});
