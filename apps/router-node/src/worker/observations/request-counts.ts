/** Reads the counts in a vector that can single out a router. */
import { type RoundLayout } from '@secagg/schema';
import { CONTINUOUS_MEASURE_NAMES, isWatchKey, omitsFailedLatencies } from '@secagg/schema/internal';

export interface RequestCounts {
  /** The measure that these requests lack. If it is undefined, all requests are counted. */
  readonly without?: string;
  /** The number of requests of each model–task pair. */
  readonly counts: Float64Array;
  /** The standard error of a count if each coordinate has noise with a standard deviation of one unit. */
  readonly unitError: number;
}

/** The work depends only on the layout. A vector round has no counts. */
export function readRequestCounts(
  { keys, fields }: Pick<RoundLayout, 'keys' | 'fields'>,
  vector: ArrayLike<number>,
): RequestCounts[] {
  const listTerms = (names: readonly string[], sign = 1) =>
    fields.flatMap(({ name, scale }, offset) => (names.includes(name) ? { offset, weight: sign / scale } : []));
  const listMeasured = (measure: string, sign = 1) => listTerms([`${measure}_samples`, `${measure}_knot`], sign);
  const add = (terms: ReturnType<typeof listTerms>): Pick<RequestCounts, 'counts' | 'unitError'> => ({
    counts: Float64Array.from(keys, (key, k) =>
      isWatchKey(key)
        ? 0
        : terms.reduce((sum, { offset, weight }) => sum + weight * vector[k * fields.length + offset], 0),
    ),
    unitError: Math.hypot(...terms.map(({ weight }) => weight)),
  });
  const all = listTerms(['samples']);
  if (all.length === 0) return [];
  const isCounted = (measure: string): boolean => listMeasured(measure).length > 0;
  // The requests without a latency are then the failures, whose latency every router omits.
  const optional = CONTINUOUS_MEASURE_NAMES.filter((name) => name !== 'latency' || !omitsFailedLatencies(fields));
  return [
    add(all),
    ...optional.filter(isCounted).map((without) => ({ without, ...add([...all, ...listMeasured(without, -1)]) })),
  ];
}
