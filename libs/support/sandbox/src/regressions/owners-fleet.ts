/** The layout, quorum and noise that `secagg fleet init --owners` selects for six or more nodes. */
import { getAdaptiveMinimum, type RoundLayout } from '@secagg/schema';
import { createSignedLayout, REQUESTS_PER_PAIR, sumPairLimits } from '@secagg/schema/internal';
import { ASSUMED_COLLUDERS, createSignedRoundLayout, MIN_PARTICIPANTS, planShareVariance } from './noisy-round';

/** From this size, the committee is 3 of 7, so one more member may be corrupt. */
const LARGE_FLEET = 20;

export const countColluders = (nodes: number): number => ASSUMED_COLLUDERS + Number(nodes >= LARGE_FLEET);

/** Returns the minimum that the policy signs. A period needs three quarters of the routers. */
export const getSignedMinimum = (nodes: number): number => Math.max(MIN_PARTICIPANTS, Math.ceil((3 * nodes) / 4));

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
  const minimum = Math.max(getSignedMinimum(nodes), getAdaptiveMinimum(nodes));
  return planShareVariance(layout, minimum, countColluders(nodes));
}
