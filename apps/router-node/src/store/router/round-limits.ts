/**
 * Describes the limits at which one request could displace others in a round. The ledger does not charge for them
 * (docs/design/annex.md, "A limit per pair").
 */
import { getLimitFactor } from '@secagg/schema/internal/layout/limit-factor';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';

/** `router.db` stores this as JSON, so its names must not change. */
export interface RoundLimits {
  /** How many times the charged rho a request can cost. */
  readonly factor: number;
  /** Absent with quotas. Without them, the round's own limit is always assumed to apply. */
  readonly store?: StoreState;
  readonly hasRequesterLimit?: true;
}

type StoreState = 'spare' | 'full' | 'unknown';

/** Without quotas, each limit can double the number of changed rows, and rho grows with the square of that number. */
const FACTOR_PER_LIMIT = 4;
/**
 * With quotas, each of the two rows of an exchange can displace or admit one more row of its requester. These three steps
 * each have the sensitivity as their bound (docs/design/privacy-analysis.md, "What quotas do not cover").
 */
const REQUESTER_FACTOR_WITH_QUOTAS = 3 ** 2;

export const NO_LIMITS: RoundLimits = { factor: 1 };

export function findRoundLimits(
  layout: SignedLayout | undefined,
  store: StoreState,
  hasRequesterLimit: boolean,
): RoundLimits {
  const requester = hasRequesterLimit && { hasRequesterLimit };
  if (layout?.pairs?.quota !== undefined)
    return requester ? { factor: REQUESTER_FACTOR_WITH_QUOTAS, ...requester } : NO_LIMITS;
  const count = 1 + Number(store !== 'spare') + Number(hasRequesterLimit);
  return { factor: count === 1 ? getLimitFactor(layout) : FACTOR_PER_LIMIT ** count, store, ...requester };
}

/** Releases before 0.13.0 had no quotas, and did not record whether the store was full. */
export const UNRECORDED_LIMITS = findRoundLimits(undefined, 'unknown', false);

/** Returns the limits with the higher factor, or `first` if the factors are equal. */
export const selectWeaker = (first: RoundLimits, second: RoundLimits): RoundLimits =>
  second.factor > first.factor ? second : first;
