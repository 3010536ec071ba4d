/** The layout and noise that `secagg fleet init --owners` selects. */
import { createSignedRoundLayout, planShareVariance } from '@secagg/fixtures/noisy-round';
import { recommendTerms } from '@secagg/protocol/internal';
import { getAdaptiveMinimum, type RoundLayout } from '@secagg/schema';
import { createSignedLayout, REQUESTS_PER_PAIR, sumPairLimits } from '@secagg/schema/internal';

export function createOwnersLayout(keys: readonly string[], limit: number = REQUESTS_PER_PAIR.several): RoundLayout {
  // The fields do not depend on the signed names.
  const signed = createSignedLayout({ pairs: { models: ['any'], maxRequests: limit } });
  return {
    ...createSignedRoundLayout(keys, signed),
    max_requests_per_pair: limit,
    max_requests_per_router: sumPairLimits(keys, limit),
  };
}

/** Returns the variance of each router's noise, if all routers took part in the previous round. */
export function planOwnersShare(layout: RoundLayout, nodes: number): number {
  const { minParticipants, colluders } = recommendTerms({ owners: 'several', nodes });
  return planShareVariance(layout, Math.max(minParticipants, getAdaptiveMinimum(nodes)), colluders);
}
