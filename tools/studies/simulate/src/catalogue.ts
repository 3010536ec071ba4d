/** Builds signed pairs for a requested vector dimension. */
import { buildSignedFields, createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';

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
