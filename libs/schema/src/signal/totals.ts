/** Converts the means of a signal to sums, which can be added up over periods without a loss. */
import { BOUNDED_MEASURES, CONTINUOUS_MEASURES, type ContinuousMeasure, toRecord } from './measures';
import { type ClippedName, type RequestSignal, type SignalEntry } from './request-signal';

type Sum =
  /** The requests as the router reported them. */
  | 'requests'
  /** The requests that have an exact success rate, and their successes. */
  | 'samples'
  | 'successes'
  /** The reduced weight of the requests that have a rounded success rate, and the successes at that weight. */
  | 'rounded_samples'
  | 'rounded_successes'
  | Name
  | `${Name}_samples`
  /** The requests whose value the producer lowered to its declared bound. */
  | `${Name}_clipped`
  /** The requests of the entries whose mean was discarded, because one request has an unbounded effect on it. */
  | `${Name}_withheld`;

type Name = ContinuousMeasure['name'];
/** The sums of one model–task pair. An absent sum is 0. */
export type PairTotals = Partial<Record<Sum, number>>;

/** The names of each measure's counts. Building a property name for every pair costs more than the arithmetic. */
export const COUNT_NAMES = toRecord(CONTINUOUS_MEASURES, ({ name }) => [
  name,
  { samples: `${name}_samples`, clipped: `${name}_clipped`, withheld: `${name}_withheld` } as const,
]);

/** The sums of one or more signals. Nodes store this type as JSON. */
export interface SignalTotals {
  readonly pairs: Readonly<Record<string, PairTotals>>;
  /** The largest effect of one request on each sum. `rounded` applies to `rounded_successes - rounded_samples / 2`. */
  readonly bounds: Readonly<Partial<Record<Name | 'rounded', number>>>;
}

export interface Rounding {
  readonly decimals: number;
  /** The largest effect that one request may have on the centred number of successes. */
  readonly maxEffect: number;
}

/**
 * Returns the weight of an entry with a rounded rate. One of n requests moves the rate by up to 1/n plus one rounding
 * step. See docs/design/privacy-analysis.md, "Rounded rates", for the proof that this weight limits its effect to
 * `maxEffect`.
 */
const weighRounded = (requests: number, { decimals, maxEffect }: Rounding): number =>
  requests * Math.min(1, maxEffect / (1 + requests * 10 ** -decimals));

export const getDeclaredCount = (entry: SignalEntry, { count }: ContinuousMeasure): number | undefined =>
  entry[count === 'samples' ? 'total_samples' : count];

/** @param getCount returns the number of requests behind a mean. Without that number, the mean is withheld. */
export function sumEntries(
  { reward_signals: entries }: Pick<RequestSignal, 'reward_signals'>,
  sumSuccesses: (entry: SignalEntry) => PairTotals,
  getCount?: typeof getDeclaredCount,
): SignalTotals['pairs'] {
  const sumEntry = (entry: SignalEntry): PairTotals => {
    const sums = sumSuccesses(entry);
    sums.requests = entry.total_samples;
    for (const measure of CONTINUOUS_MEASURES) {
      const mean = entry[measure.mean];
      const count = getCount?.(entry, measure);
      if (mean === undefined) continue;
      if (count === undefined) sums[COUNT_NAMES[measure.name].withheld] = entry.total_samples;
      else {
        sums[measure.name] = Math.min(mean * count, Number.MAX_SAFE_INTEGER);
        sums[COUNT_NAMES[measure.name].samples] = count;
        const clipped = measure.bound && entry[COUNT_NAMES[measure.name].clipped as ClippedName];
        if (clipped) sums[COUNT_NAMES[measure.name].clipped] = Math.min(clipped, count);
      }
    }
    return sums;
  };
  return Object.fromEntries(Object.entries(entries).map(([key, entry]) => [key, sumEntry(entry)]));
}

/** Sums a signal that has passed `checkEntries`, and retains only the sums on which a request has a bounded effect. */
export function sumRequestSignal(
  signal: Pick<RequestSignal, 'reward_signals' | 'request_bounds'>,
  rounding?: Rounding,
): SignalTotals {
  if (rounding) {
    const pairs = sumEntries(signal, (entry) => {
      const weight = weighRounded(entry.total_samples, rounding);
      return { rounded_samples: weight, rounded_successes: weight * entry.success_rate };
    });
    return { pairs, bounds: { rounded: rounding.maxEffect } };
  }
  const bounds = toRecord(BOUNDED_MEASURES, ({ name, bound }) => [name, signal.request_bounds?.[bound.declared]]);
  const pairs = sumEntries(
    signal,
    ({ total_samples: samples, success_rate }) => ({ samples, successes: Math.round(samples * success_rate) }),
    (entry, measure) =>
      measure.bound && bounds[measure.name] === undefined ? undefined : getDeclaredCount(entry, measure),
  );
  return { pairs, bounds };
}

/**
 * Adds up the totals of separate periods.
 * @param rename returns the name under which a pair counts, or undefined to omit the pair
 */
export function addTotals(
  parts: readonly SignalTotals[],
  rename: (key: string) => string | undefined = (key) => key,
): SignalTotals {
  const pairs = new Map<string, Record<string, number>>();
  const bounds: Record<string, number> = {};
  for (const part of parts) {
    for (const [name, bound] of Object.entries<number | undefined>(part.bounds))
      if (bound !== undefined) bounds[name] = Math.max(bounds[name] ?? 0, bound);
    for (const [given, sums] of Object.entries(part.pairs)) {
      const key = rename(given);
      if (key === undefined) continue;
      const total = pairs.get(key) ?? {};
      pairs.set(key, total);
      for (const [name, sum] of Object.entries(sums)) total[name] = (total[name] ?? 0) + sum;
    }
  }
  return { pairs: Object.fromEntries(pairs), bounds };
}

/** Adds up one sum over all model–task pairs. */
export const sumPairs = ({ pairs }: Pick<SignalTotals, 'pairs'>, name: Sum): number =>
  Object.values(pairs).reduce((total, sums) => total + (sums[name] ?? 0), 0);
