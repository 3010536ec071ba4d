/**
 * Reads the numbers of requests from a contribution or from a published sum. rounds/exposure.ts compares the two, to
 * find the counts that mostly consist of this node's requests.
 *
 * A vector has one block for each model–task pair, and each block has one integer for each field of the layout
 * (docs/design/protocol.md, "Layout: from observations to integers"). A request adds `scale` to each count field that
 * includes it. In a histogram, it divides `scale` between the two knots (grid points) around its value, so the knots
 * together count it once. Every count is therefore a linear combination of the integers in the pair's block:
 *
 *     all requests                = samples / scale
 *     requests without a measure  = samples / scale − Σ field / scale, over the fields that count the measure
 *
 * With `scoresPerPair`, a pair's scores can include those of uncounted requests. The count without quality is then the
 * number by which its requests exceed its scores. It is never negative, and a reader of the sum sees the same difference.
 * The same applies to carried scores, whose span can be longer than that of the requests.
 */
import { type FieldSpec, type RoundLayout } from '@secagg/schema';
import { omitsFailedLatencies } from '@secagg/schema/internal/layout/fields';
import { CONTINUOUS_MEASURE_NAMES } from '@secagg/schema/internal/signal/measures';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';

type Layout = Pick<RoundLayout, 'keys' | 'fields'>;

/** Counts one group of requests: either all of them, or those that lack one measure. */
export interface RequestCounts {
  /** The measure that the counted requests lack, such as `quality`. If it is undefined, all requests are counted. */
  readonly without?: string;
  /** The number of requests of each model–task pair, in the order of the layout's keys. */
  readonly counts: Float64Array;
  /** Multiply this by the standard deviation of the noise on each integer to obtain the standard error of a count. */
  readonly noiseGain: number;
}

/** One term of a linear combination: `weight` times the integer at `offset` in a pair's block. */
interface Term {
  readonly offset: number;
  readonly weight: number;
}

/**
 * Counts all requests first, and then the requests without each optional measure of the layout. A vector round sums
 * arbitrary vectors instead of requests, so its result is empty. The running time depends only on the layout, and not
 * on the values.
 */
export function readRequestCounts(layout: Layout, vector: ArrayLike<number>): RequestCounts[] {
  const allRequests = listTerms(layout.fields, ['samples']);
  if (allRequests.length === 0) return [];
  const groups = [countRequests(layout, vector, allRequests)];
  for (const measure of CONTINUOUS_MEASURE_NAMES) {
    // A linear measure has a field for its count. The count of a histogram is the sum of its knots.
    const withMeasure = listTerms(layout.fields, [`${measure}_samples`, `${measure}_knot`]);
    if (withMeasure.length === 0) continue;
    // No router sends the latency of failures to this layout, so only a success without one sets a router apart.
    const isOfSuccesses = measure === 'latency' && omitsFailedLatencies(layout.fields);
    const eligible = isOfSuccesses ? listSuccessTerms(layout.fields, allRequests) : allRequests;
    const withoutMeasure = [...eligible, ...withMeasure.map(negateTerm)];
    groups.push({ without: measure, ...countRequests(layout, vector, withoutMeasure) });
  }
  return groups;
}

/** Returns the terms that count the successes. Their field is centred, so each request adds the centre back. */
function listSuccessTerms(fields: readonly FieldSpec[], allRequests: readonly Term[]): Term[] {
  const [successes] = listTerms(fields, ['successes']);
  const centre = fields[successes.offset].centre_units * successes.weight;
  return [successes, ...allRequests.map(({ offset, weight }) => ({ offset, weight: centre * weight }))];
}

/** Returns the terms that add up the fields with these names, in units of requests. */
function listTerms(fields: readonly FieldSpec[], names: readonly string[]): Term[] {
  const terms: Term[] = [];
  for (const [offset, { name, scale }] of fields.entries()) {
    if (names.includes(name)) terms.push({ offset, weight: 1 / scale });
  }
  return terms;
}

const negateTerm = ({ offset, weight }: Term): Term => ({ offset, weight: -weight });

/**
 * Evaluates a linear combination for each pair. Watch keys count as 0, because they are reserved for the fleet's shared
 * comparisons of models and describe no traffic.
 */
function countRequests({ keys, fields }: Layout, vector: ArrayLike<number>, terms: readonly Term[]): RequestCounts {
  const counts = new Float64Array(keys.length);
  for (const [pairIndex, key] of keys.entries()) {
    if (isWatchKey(key)) continue;
    const blockStart = pairIndex * fields.length;
    for (const { offset, weight } of terms) counts[pairIndex] += weight * vector[blockStart + offset];
  }
  // The integers have independent noise with one variance σ², so a count has the variance σ² · Σ weight².
  const noiseGain = Math.hypot(...terms.map(({ weight }) => weight));
  return { counts, noiseGain };
}
