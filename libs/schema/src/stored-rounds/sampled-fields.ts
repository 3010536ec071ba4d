/** The fields of a stored sampled round with a signed layout (docs/design/protocol.md, "Signed layouts"). */
import { type FieldSpec } from '../layout/fields';
import { buildLinearFields, type SignedLayout } from '../layout/signed-layout';

/** Returns the only fields that a sampled round may have under these terms. They include cost only with a signed bound. */
export function buildSampledFields(layout: SignedLayout): FieldSpec[] {
  const { measures, max_cost_nano_usd_per_token: costBound } = layout;
  return buildLinearFields(layout, {
    samples: 0.5,
    successes: 0.375,
    ...(measures.includes('latency') && { latency: 0.25 }),
    ...(measures.includes('quality') && { quality: 1, quality_samples: 0.75 }),
    ...(measures.includes('cost') && costBound !== undefined && { cost: 0.25, cost_samples: 0.25 }),
  });
}
