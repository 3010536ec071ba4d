/** Detects the limits of the node's store that weaken its guarantees. */
import { type Condition } from '@secagg/conditions/condition';
import { type OwnLimits } from '@secagg/schema/internal/layout/quotas';
import { findPairQuota, type SignedPairs, WATCHED_PAIR_QUOTA } from '@secagg/schema/internal/layout/signed-pairs';
import { type Sampler } from '../store/observations/sample/sampler';
import { quotaLimited, storeFull } from './limit-conditions';

/** With fewer places, withdrawn rows can use up a pair's spare places with more than negligible probability. */
const MIN_PLACES = WATCHED_PAIR_QUOTA.places;

export function checkStoreLimits(
  signed: SignedPairs | undefined,
  { isFull }: Pick<Sampler, 'isFull'>,
  settings: OwnLimits & { readonly cluster: string },
): Condition[] {
  if (isFull) return [storeFull({ cluster: settings.cluster })];
  const limits = findPairQuota(signed, settings);
  const presenceCap = signed?.minimum?.requests ?? 0;
  const isTooLow = (name: keyof OwnLimits): boolean => {
    const own = findPairQuota(signed, { [name]: settings[name] });
    return own !== undefined && (own.places < MIN_PLACES || own.requests < presenceCap);
  };
  const names = (['maxObservations', 'maxRequestsPerRound'] as const).filter(isTooLow);
  return limits && names.length > 0 ? [quotaLimited({ ...limits, names, minPlaces: MIN_PLACES, presenceCap })] : [];
}
