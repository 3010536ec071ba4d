/** The fields of rounds whose policy signed no layout. */
import { SecaggError } from '../problems';
import { BOUNDED_MEASURES, findMeasure, OPTIONAL_MEASURES } from '../signal/measures';
import { LAYOUT_FIELD_NAMES, type FieldName, type FieldSpec, MAX_UNITS } from '../layout/fields';

export interface FieldOptions {
  /**
   * The largest magnitude that a request adds to a coordinate of weight 1, in units, from 16 to 2^30. Defaults to
   * 65536. See {@link unitsPerRequest} for the value that clusters use.
   */
  readonly unitsPerRequest?: number;
  /** Latencies are clamped to this many seconds, at most 1e6. Defaults to 60. */
  readonly latencyBoundSeconds?: number;
  /** Costs are clamped to this many USD per token, from 1e-9 to 1e6. Defaults to 1e-4 (100 USD per million tokens). */
  readonly costBoundUsdPerToken?: number;
  /** Each field's relative share of the privacy budget, from 1/64 to 64. Defaults to 1. */
  readonly weights?: Partial<Record<FieldName, number>>;
  /** Whether to send quality scores, which adds two coordinates per key. Defaults to false. */
  readonly quality?: boolean;
  /** Whether to send costs, which adds two coordinates per key. Defaults to false. */
  readonly cost?: boolean;
  /**
   * Whether to count latencies separately, so that a precomputed signal can withhold its latency without changing the
   * mean. This adds one coordinate per key, with the weight of `latency` by default. Defaults to false.
   */
  readonly latencySamples?: boolean;
}

/**
 * Returns the default resolution for a catalogue with this many keys. Each bit of resolution adds a bit to every word,
 * so large catalogues use only 256 units. Rounding changes a sum of m requests by at most m/2 units. At epsilon 1 the
 * noise has a standard deviation of at least 9 requests, or 2,300 units at that resolution. Rounding error is therefore
 * below the noise for keys with up to 4,600 requests per round, and a large catalogue has few requests per key.
 */
export const unitsPerRequest = (keys: number): number => (keys < 4096 ? 32_768 : 256);

/** Returns `value` if it lies in the inclusive range, and throws otherwise, including for NaN. */
function within(value: number, least: number, most: number, path: string): number {
  if (value >= least && value <= most) return value;
  throw new SecaggError('invalid', `${path} must be between ${least} and ${most}`, { path });
}

/**
 * Returns field specifications that are scaled so that noise affects all fields equally.
 *
 * The noise has the same variance on every coordinate, and its scale is proportional to the L2 norm of the largest
 * request (`requestNorm`). A field's accuracy therefore depends on its integer range. Field f uses [-w_f U, w_f U], or
 * [0, w_f U] for a count, where U = `unitsPerRequest`. If sigma is the noise in multiples of the norm, the standard
 * errors are:
 *     total_samples:  sigma * |w| / w_samples
 *     a mean r of a field with range [0, B] over n requests:
 *                     sigma * |w| * B / n * sqrt(1 / (2 w_f)^2 + (r / B - 1/2)^2 / w_count^2)
 * where |w| = sqrt(sum of w_f^2). Doubling a weight halves its first term and increases all other errors through |w|.
 * Equal weights come close to minimising the sum of the squared relative errors. If latencies are much smaller than
 * their bound, raise the `latency` weight or lower `latencyBoundSeconds`. Only the ratios of the weights affect the
 * noise.
 *
 * Without noise, counts are exact and means are accurate to half a unit (0.5 / scale). With the defaults, that is about
 * 2.3e-4 s and 3.8e-10 USD per token.
 * @throws `invalid` if an option is out of range, or if a bound would put a scale outside [1, 2^44].
 */
export function defaultFields(options: FieldOptions = {}): FieldSpec[] {
  const units = within(options.unitsPerRequest ?? 65536, 16, 2 ** 30, 'unitsPerRequest');
  const bounds: Partial<Record<FieldName, number>> = {};
  for (const { name, bound } of BOUNDED_MEASURES)
    bounds[name] = within(options[bound.option] ?? bound.default, bound.min, 1e6, bound.option);
  const weights = { latency_samples: options.weights?.latency, ...options.weights };
  const wanted = LAYOUT_FIELD_NAMES.filter((name) => {
    if (name === 'latency_samples') return options.latencySamples;
    const optional = OPTIONAL_MEASURES.find((measure) => measure.name === name || measure.count === name);
    return !optional || options[optional.name];
  });
  return wanted.map((name) => {
    const range = Math.max(1, Math.round(units * within(weights[name] ?? 1, 1 / 64, 64, `weights.${name}`)));
    if (!findMeasure(name)) return { name, scale: range, bound_units: range, centre_units: 0 };
    const bound = bounds[name];
    const scale =
      bound === undefined
        ? 2 * range
        : within(Math.round((2 * range) / bound), 1, MAX_UNITS, `units per 1.0 of ${name}`);
    const boundUnits = bound === undefined ? scale : Math.round(bound * scale);
    return { name, scale, bound_units: boundUnits, centre_units: Math.floor(boundUnits / 2) };
  });
}

/**
 * The usual fields of such a round. Only a few requests are scored, so the two quality fields get 75% of
 * the privacy budget. A field's share is proportional to the square of its weight.
 */
export const QUALITY_FIELD_OPTIONS = {
  quality: true,
  weights: { samples: 0.5, successes: 0.375, latency: 0.25, quality: 1, quality_samples: 0.75 },
} as const satisfies FieldOptions;
