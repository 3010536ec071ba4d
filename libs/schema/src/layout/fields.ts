import { z } from 'zod';

/** The fields that are summed for each key, in coordinate order. */
export const FIELD_NAMES = [
  'samples',
  'successes',
  'latency',
  'quality',
  'quality_samples',
  'cost',
  'cost_samples',
] as const;
/** Adds the optional count of latencies. `FIELD_NAMES` is a released export, so its value must not change. */
export const LAYOUT_FIELD_NAMES = [...FIELD_NAMES, 'latency_samples'] as const;
export type FieldName = (typeof LAYOUT_FIELD_NAMES)[number];

/** The fields that count requests. Each request adds 0 or 1. */
const COUNTS: ReadonlySet<FieldName> = new Set(LAYOUT_FIELD_NAMES.filter((name) => name.endsWith('samples')));
/** The fields whose unscaled value lies in [0, 1]. */
const UNIT_RANGE: ReadonlySet<FieldName> = new Set<FieldName>([...COUNTS, 'successes', 'quality']);
/** Maps each field to the count that is the denominator of its mean, in a layout without `latency_samples`. */
export const DENOMINATOR = {
  successes: 'samples',
  latency: 'samples',
  quality: 'quality_samples',
  cost: 'cost_samples',
} as const;

/** Returns true if a layout counts latencies separately, so that a request can omit its latency. */
export const countsLatencies = (fields: readonly FieldSpec[]): boolean =>
  fields.some(({ name }) => name === 'latency_samples');

/** Returns the count that is the denominator of a field's mean. */
export const getDenominator = (name: keyof typeof DENOMINATOR, fields: readonly FieldSpec[]): FieldName =>
  name === 'latency' && countsLatencies(fields) ? 'latency_samples' : DENOMINATOR[name];

/** Removes `latency_samples`, which would only add noise to a round in which every request has a latency. */
export const omitLatencyCount = (fields: readonly FieldSpec[]): FieldSpec[] =>
  fields.filter(({ name }) => name !== 'latency_samples');

/** The upper limit on a field's scale, bound and centre, in units. */
export const MAX_UNITS = 2 ** 44;

/**
 * Defines how a field is encoded as an integer. A request with the value v >= 0 adds `min(round(v * scale),
 * bound_units) - centre_units`, or 0 if it lacks the field.
 *
 * The centre is public, and decoding adds it back as `centre_units` times the count. Centring halves the magnitude of a
 * request, and therefore the noise. Its only cost is an error proportional to the mean's distance from the centre.
 */
export const fieldSpecSchema = z
  .strictObject({
    name: z.enum(LAYOUT_FIELD_NAMES),
    /** Integer units per 1.0 of the field (a request, a second, a quality of 1, or 1 USD per token), from 1 to 2^44. */
    scale: z.int().min(1).max(MAX_UNITS),
    /** The largest value of one request in units, from 1 to 2^44. Equals `scale` except for latency and cost. */
    bound_units: z.int().min(1).max(MAX_UNITS),
    /** The offset subtracted from each request's value, from 0 to `bound_units`. Always 0 for counts. */
    centre_units: z.int().min(0).max(MAX_UNITS),
  })
  .refine((field) => field.centre_units <= field.bound_units, {
    error: 'must not exceed bound_units',
    path: ['centre_units'],
  })
  .refine((field) => !COUNTS.has(field.name) || field.centre_units === 0, {
    error: 'must be 0 for a count field',
    path: ['centre_units'],
  })
  .refine((field) => !UNIT_RANGE.has(field.name) || field.bound_units === field.scale, {
    error: 'must equal scale for this field',
    path: ['bound_units'],
  });
export type FieldSpec = z.infer<typeof fieldSpecSchema>;

/** Returns the largest magnitude that one request adds to a coordinate of this field, in units. */
export const fieldMagnitude = (field: FieldSpec): number =>
  Math.max(field.centre_units, field.bound_units - field.centre_units);

/** Describes why a field list is invalid (wrong order, missing field or incomplete pair), or returns undefined. */
export function fieldListProblem(names: readonly FieldName[]): string | undefined {
  const has = new Set(names);
  const canonical = LAYOUT_FIELD_NAMES.filter((name) => has.has(name));
  if (canonical.length !== names.length || canonical.some((name, index) => name !== names[index])) {
    return `fields must be unique and in the order ${LAYOUT_FIELD_NAMES.join(', ')}`;
  }
  if (!has.has('samples') || !has.has('successes') || !has.has('latency'))
    return 'samples, successes and latency are required';
  if (has.has('quality') !== has.has('quality_samples')) return 'quality and quality_samples must be used together';
  if (has.has('cost') !== has.has('cost_samples')) return 'cost and cost_samples must be used together';
  return undefined;
}
