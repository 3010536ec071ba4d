/** Reads the counts in a vector that can single out a router. */
import { type RoundLayout } from '@secagg/schema';
import { CONTINUOUS_MEASURE_NAMES, isWatchKey, omitsFailedLatencies } from '@secagg/schema/internal';

export interface RequestCounts {
  /** The measure that these requests lack, or undefined if all requests are counted. */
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
  return [undefined, ...CONTINUOUS_MEASURE_NAMES].flatMap((without) => {
    // These requests are the failures, whose latency every router omits.
    if (without === 'latency' && omitsFailedLatencies(fields)) return [];
    const terms = fields.flatMap(({ name, scale }, offset) => {
      if (name === 'samples') return { offset, weight: 1 / scale };
      return name === `${without}_samples` || name === `${without}_knot` ? { offset, weight: -1 / scale } : [];
    });
    if (terms.length < (without ? 2 : 1)) return [];
    const counts = Float64Array.from(keys, (key, k) =>
      isWatchKey(key)
        ? 0
        : terms.reduce((sum, { offset, weight }) => sum + weight * vector[k * fields.length + offset], 0),
    );
    return { without, counts, unitError: Math.hypot(...terms.map(({ weight }) => weight)) };
  });
}
