import { RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { type ClusterPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';

/** Returns the options that let a `LocalFleet` sign the pair `m:general`, without proofs or periods. */
export function signPairs(cluster: Partial<ClusterPolicy> = {}) {
  const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 1000, proofs: false, quotas: true } });
  const terms: Partial<ClusterPolicy> = { layout, privacy_units: ['request'], ...cluster };
  return { policy: { protocol_versions: RECOMMENDED_FLEET_TERMS.protocol_versions }, cluster: terms };
}
