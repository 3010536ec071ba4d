/** Chooses the minimum of routers per pair for the aggregator classes, by the same rules as `secagg fleet init`. */
import { SecaggError } from '@secagg/schema';
import { MAX_ROUTERS_PER_PAIR, type PairMinimum } from '@secagg/schema/internal';
import { type Owners, type RecommendedTerms, recommendRoutersPerPair } from '../core/fleet/recommended-terms';
import { type PlannedMinimum } from '../core/round/pair-minimum';
import { type SecureAggregationOptions } from './secure-aggregation-options';
import { emitWarning } from './system';

const WARNING_CODE = 'secagg_pair_minimum';

const invalid = (problem: string): SecaggError => new SecaggError('invalid', problem, { path: 'minRoutersPerPair' });

/** @throws SecaggError `invalid` if `minRoutersPerPair` is out of range. */
export function checkMinimumOption({ minRoutersPerPair: routers = 1 }: SecureAggregationOptions): void {
  if (!Number.isInteger(routers) || routers < 1 || routers > MAX_ROUTERS_PER_PAIR)
    throw invalid(
      `minRoutersPerPair must be an integer from 1 to ${MAX_ROUTERS_PER_PAIR}, got ${typeof routers} ${routers}`,
    );
}

/**
 * Returns the minimum that the policy signs, if any. Emits a process warning if an explicit one is weaker than the default
 * of several owners.
 * @param plan Derives the terms of a minimum from the fleet's noise.
 * @throws SecaggError `invalid` if as many routers as the minimum names could not open a pair.
 */
export function choosePairMinimum(
  owners: Owners,
  { minRoutersPerPair: explicit, minParticipants = Infinity }: SecureAggregationOptions,
  { committee: { threshold } }: RecommendedTerms,
  plan: (routers: number) => PlannedMinimum,
): PairMinimum | undefined {
  const safe = recommendRoutersPerPair({ owners: 'several', nodes: Infinity, threshold }) as number;
  // A higher default would leave every pair encrypted in a round that has exactly `minParticipants` routers.
  const recommended = Math.min(safe, minParticipants);
  const routers = explicit ?? (owners === 'several' ? recommended : 1);
  if (routers === 1) return undefined;
  const { minimum, problem } = plan(routers);
  if (problem)
    throw invalid(
      `${problem}; add routers, raise privacy.epsilon or minParticipants, or lower minRoutersPerPair. With ` +
        'minRoutersPerPair: 1, every party can read the totals of a router that alone uses a model',
    );
  if (routers < recommended)
    emitWarning(
      `a minimum of ${routers} routers per pair tolerates too few dishonest routers for this committee; ` +
        `set minRoutersPerPair to ${recommended}`,
      WARNING_CODE,
    );
  return minimum;
}

/** The threshold of a pair rises with each round's noise, whereas the requests that a router can supply are fixed. */
export const warnAboutDecay = (): void =>
  emitWarning(
    'with privacy.decay, later rounds have more noise, so their pairs need more routers, and more pairs stay encrypted',
    WARNING_CODE,
  );
