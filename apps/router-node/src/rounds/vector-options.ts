/** Validates the options of the vector calls. Each function throws a `SecaggError` that names the option. */
import { SecaggError, type VectorShape } from '@secagg/schema';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';

export function checkAfter(after: number | undefined): void {
  if (after === undefined || (Number.isSafeInteger(after) && after >= 0)) return;
  const actual = typeof after === 'string' ? `the string "${String(after)}"` : String(after);
  throw new SecaggError('invalid', `invalid after: expected a round number or 0, got ${actual}`, { path: 'after' });
}

/** With the unit `example`, the trainer must state its clipping bound, because the node cannot clip a sum. */
export function checkExampleBound(bound: number | undefined, shape: VectorShape, unit: PrivacyUnit): void {
  const clusterUnit = shape.maxExamples === undefined ? 'router' : 'example';
  if (unit !== clusterUnit)
    throw new SecaggError('policy', `the cluster has the privacy unit ${clusterUnit}, but this node has ${unit}`);
  const isValid =
    unit === 'router' ? bound === undefined : typeof bound === 'number' && bound > 0 && bound <= shape.l2Bound;
  if (isValid) return;
  const expected =
    unit === 'router'
      ? 'none, because the privacy unit is router'
      : `the L2 norm to which you clipped each example, at most ${shape.l2Bound}`;
  const actual = bound === undefined ? 'none' : `${typeof bound} ${bound}`;
  throw new SecaggError('invalid', `invalid exampleBound (example_bound): expected ${expected}, got ${actual}`, {
    path: 'exampleBound',
  });
}
