/** The layout and noise that `secagg fleet init --owners several` selects. */
import { createSignedRoundLayout, planShareVariance } from '@secagg/fixtures/noisy-round';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { type RoundLayout } from '@secagg/schema';
import { getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';

/** Omits speed and the minimum per pair. */
export function createOwnersLayout(keys: readonly string[]): RoundLayout {
  // The fields depend neither on the number of nodes nor on the signed names.
  const { pairs } = recommendTerms({ owners: 'several', nodes: 6 });
  const signed = createSignedLayout({ pairs: { models: ['any'], ...pairs } });
  return {
    ...createSignedRoundLayout(keys, signed),
    max_requests_per_pair: pairs.maxRequests,
    max_requests_per_router: sumPairLimits(keys, pairs.maxRequests),
  };
}

/** Returns the variance of each router's noise, if all routers took part in the previous round. */
export function planOwnersShare(layout: RoundLayout, nodes: number): number {
  const { minParticipants, colluders } = recommendTerms({ owners: 'several', nodes });
  return planShareVariance(layout, Math.max(minParticipants, getAdaptiveMinimum(nodes)), colluders);
}
