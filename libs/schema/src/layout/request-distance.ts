/**
 * Bounds the effect of changing a request, as opposed to removing it (docs/design/privacy-analysis.md,
 * "A changed request").
 */
import { fieldMagnitude, type FieldSpec, listRowKinds } from './fields';
import { getKnots } from './histogram';
import { requestNorm } from './request-norm';

/**
 * Returns the largest squared distance between two requests' vectors, divided by the squared sensitivity. The rho of
 * Gaussian noise grows by this factor (Bun and Steinke 2016, proposition 1.6). It is at most 4. If failures have no
 * latency, it is an upper bound, because a request cannot both change its outcome and move between knots.
 * @param pairs the number of model–task pairs in the catalogue
 * @param kind the kind of row, which matters only in a signed layout
 */
export function getChangedRequestFactor(
  fields: readonly FieldSpec[],
  pairs: number,
  kind: 'request' | 'comparison' = 'request',
): number {
  const sent = listRowKinds(fields)[kind];
  let samePair = 0;
  // Within one pair, a changed request leaves `samples` and `presence` unchanged.
  for (const field of sent.filter(({ name }) => !name.endsWith('samples') && name !== 'presence')) {
    // A value can cross its whole range. An optional value can instead disappear together with its count.
    const count = sent.find(({ name }) => name === `${field.name}_samples`);
    if (getKnots(field.name)) samePair += 2 * field.scale ** 2;
    else samePair += Math.max(field.bound_units ** 2, count ? fieldMagnitude(field) ** 2 + count.scale ** 2 : 0);
  }
  // Requests of different pairs are orthogonal, and a request outside the catalogue is zero.
  return Math.max(samePair / requestNorm({ fields }) ** 2, pairs > 1 ? 2 : 1);
}
