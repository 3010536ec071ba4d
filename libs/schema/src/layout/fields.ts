import { z } from 'zod';
import { findMeasure, MEASURES, type MeasureSpec, OPTIONAL_MEASURES, toRecord } from '../signal/measures';

/** The fields of the first layouts, in coordinate order. This released export does not grow with new measures. */
export const FIELD_NAMES = [
  'samples',
  'successes',
  'latency',
  'quality',
  'quality_samples',
  'cost',
  'cost_samples',
] as const;
export type FieldName = MeasureSpec['name' | 'count'] | 'latency_samples';
/** All fields that a layout can have, in coordinate order. */
export const LAYOUT_FIELD_NAMES: readonly FieldName[] = [
  ...new Set<FieldName>([...FIELD_NAMES, 'latency_samples', ...MEASURES.flatMap(({ name, count }) => [name, count])]),
];

/** Maps each field to the count that is the denominator of its mean, in a layout without `latency_samples`. */
export const DENOMINATOR = toRecord(MEASURES, ({ name, count }) => [name, count]) as {
  readonly [Spec in MeasureSpec as Spec['name']]: Spec['count'];
};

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
  .refine((field) => findMeasure(field.name) !== undefined || field.centre_units === 0, {
    error: 'must be 0 for a count field',
    path: ['centre_units'],
  })
  .refine((field) => findMeasure(field.name)?.bound !== undefined || field.bound_units === field.scale, {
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
  const incomplete = OPTIONAL_MEASURES.find(({ name, count }) => has.has(name) !== has.has(count));
  return incomplete && `${incomplete.name} and ${incomplete.count} must be used together`;
}
