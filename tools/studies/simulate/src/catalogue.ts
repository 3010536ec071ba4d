/** Builds a catalogue of model–task pairs and fields for a requested vector dimension. */
import { type FieldOptions, type FieldSpec } from '@secagg/schema';
import {
  buildSignedFields,
  createSignedLayout,
  defaultFields,
  MAX_LAYOUT_KEYS,
  type SignedLayout,
  unitsPerRequest,
} from '@secagg/schema/internal';

export interface Catalogue {
  /** `model:task` strings in strictly increasing order. */
  readonly keys: readonly string[];
  readonly fields: readonly FieldSpec[];
  /** Number of pairs times number of fields. The requested dimension is rounded up to a multiple of 3, 5 or 7. */
  readonly dimension: number;
}

const fieldChoices: readonly FieldOptions[] = [{ cost: true, quality: true }, { cost: true }, {}];

/**
 * Selects the catalogue that exceeds `dimension` by the least, preferring more fields on a tie.
 * @throws RangeError if the dimension is out of range
 */
export function catalogueFor(dimension: number): Catalogue {
  const largest = MAX_LAYOUT_KEYS * defaultFields(fieldChoices[0]).length;
  if (!Number.isInteger(dimension) || dimension < 1 || dimension > largest)
    throw new RangeError(`invalid dimension: expected an integer from 1 to ${largest}, got ${dimension}`);
  const choices = fieldChoices
    .map((options) => {
      const { length } = defaultFields(options);
      const count = Math.ceil(dimension / length);
      return { options, count, dimension: count * length };
    })
    .filter(({ count }) => count <= MAX_LAYOUT_KEYS);
  const best = choices.reduce((a, b) => (b.dimension < a.dimension ? b : a));
  const digits = String(best.count - 1).length;
  const keys = Array.from({ length: best.count }, (_, i) => `model:task-${String(i).padStart(digits, '0')}`);
  const fields = defaultFields({ ...best.options, unitsPerRequest: unitsPerRequest(best.count) });
  return { keys, fields, dimension: best.dimension };
}

const MEASURE_CHOICES = [
  ['success', 'latency', 'quality', 'cost'],
  ['success', 'latency', 'quality'],
  ['success', 'latency'],
  ['success', 'cost'],
];

/** Returns signed pairs with proofs, with the measures whose vector exceeds `dimension` by the least. */
export function createProvenLayout(dimension: number, maxRequests: number): SignedLayout {
  const choices = MEASURE_CHOICES.map((measures) => {
    const { length } = buildSignedFields(createSignedLayout({ measures }));
    const count = Math.ceil(dimension / length);
    return { measures, count, dimension: count * length };
  });
  const { measures, count } = choices.reduce((a, b) => (b.dimension < a.dimension ? b : a));
  const models = Array.from({ length: count }, (_, i) => `model-${i}`);
  return createSignedLayout({ measures, pairs: { models, maxRequests } });
}
