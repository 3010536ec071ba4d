/** Summarises what one router contributes to the rounds of a sample. */
import { findScales } from '@secagg/schema/internal/layout/encode-totals';
import { addTotals, type SignalTotals } from '@secagg/schema/internal/signal/totals';
import { type PlannedRounds } from '../../authority/init/plan-rounds';

type PairTotals = SignalTotals['pairs'][string];

/** The totals of one round, after the limit per pair. */
export interface RoundTraffic {
  readonly average: SignalTotals;
  /** Each pair has the totals of its own quietest round. */
  readonly quietest: SignalTotals;
  readonly busiest: SignalTotals;
}

/** A round that the sample covers apart from this share counts as complete, because signals can be late. */
const MAX_MISSING_SHARE = 0.05;

function mapPairs({ pairs, bounds }: SignalTotals, map: (pair: PairTotals, key: string) => PairTotals): SignalTotals {
  return { bounds, pairs: Object.fromEntries(Object.entries(pairs).map(([key, pair]) => [key, map(pair, key)])) };
}

const scalePair = (pair: PairTotals, factor: number): PairTotals =>
  Object.fromEntries(Object.entries(pair).map(([name, sum]) => [name, sum * factor]));

/**
 * @param replayed the totals of each round that received a signal, in order
 * @param spanMs the time that the sample covers
 */
export function summariseTraffic(
  replayed: readonly SignalTotals[],
  spanMs: number,
  { layout, intervalMs }: PlannedRounds,
): RoundTraffic {
  const limited = replayed.map((totals) => {
    const { getLimit } = findScales(layout, totals);
    return mapPairs(totals, (pair) => scalePair(pair, getLimit(pair)));
  });
  const average = mapPairs(addTotals(limited), (pair) => scalePair(pair, intervalMs / spanMs));

  const completeRounds = Math.floor(spanMs / intervalMs + MAX_MISSING_SHARE);
  const complete = limited.slice(0, completeRounds);
  if (complete.length < completeRounds) complete.push(addTotals([]));
  const selectRound = (isPreferred: (requests: number, otherRequests: number) => boolean): SignalTotals =>
    mapPairs(average, (averagePair, key) =>
      complete
        .map(({ pairs }): PairTotals => pairs[key] ?? {})
        .reduce((best, pair) => (isPreferred(pair.requests ?? 0, best.requests ?? 0) ? pair : best), averagePair),
    );
  return { average, quietest: selectRound((a, b) => a < b), busiest: selectRound((a, b) => a > b) };
}
