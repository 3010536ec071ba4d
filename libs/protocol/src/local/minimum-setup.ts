/** Chooses the minimum of routers per pair for the aggregator classes, by the same rules as `secagg fleet init`. */
import { SecaggError } from '@secagg/schema';
import { MAX_ROUTERS_PER_PAIR, type PairMinimum } from '@secagg/schema/internal';
import { type RecommendedTerms, recommendRoutersPerPair } from '../core/fleet/recommended-terms';
import { type PlannedMinimum } from '../core/round/pair-minimum';
import { type SecureAggregationOptions } from './secure-aggregation-options';
import { emitWarning } from './system';

const WARNING_CODE = 'secagg_pair_minimum';

const invalid = (problem: string): SecaggError => new SecaggError('invalid', problem, { path: 'minRoutersPerPair' });

/** @throws SecaggError `invalid` if `minRoutersPerPair` is out of range, or if it is set without `owners`. */
export function checkMinimumOption({ owners, minRoutersPerPair: routers = 1 }: SecureAggregationOptions): void {
  if (!Number.isInteger(routers) || routers < 1 || routers > MAX_ROUTERS_PER_PAIR)
    throw invalid(
      `minRoutersPerPair must be an integer from 1 to ${MAX_ROUTERS_PER_PAIR}, got ${typeof routers} ${routers}`,
    );
  if (routers > 1 && owners === undefined)
    throw invalid("minRoutersPerPair requires owners, which selects proofs; pass owners: 'one' or 'several'");
}

/**
 * Returns the minimum that the policy signs, if any. Emits a process warning if several owners cannot have the default
 * minimum, or if an explicit one is weaker than the committee.
 * @param plan Derives the terms of a minimum from the fleet's noise.
 * @throws SecaggError `invalid` if as many routers as an explicit minimum names could not open a pair.
 */
export function choosePairMinimum(
  { owners, minRoutersPerPair: explicit }: SecureAggregationOptions,
  { routersPerPair, committee }: RecommendedTerms,
  plan: (routers: number) => PlannedMinimum,
): PairMinimum | undefined {
  if (explicit === undefined) return owners === 'several' ? chooseDefault(routersPerPair, plan) : undefined;
  if (explicit === 1) return undefined;
  const { minimum, problem } = plan(explicit);
  if (problem) throw invalid(`${problem}; lower minRoutersPerPair, or change those terms`);
  const safe = recommendRoutersPerPair({ owners: 'several', nodes: Infinity, threshold: committee.threshold });
  if (safe !== undefined && explicit < safe)
    emitWarning(
      `a minimum of ${explicit} routers per pair tolerates too few dishonest routers for this committee; ` +
        `set minRoutersPerPair to ${safe}`,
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

function chooseDefault(
  routers: number | undefined,
  plan: (routers: number) => PlannedMinimum,
): PairMinimum | undefined {
  const planned = routers === undefined ? undefined : plan(routers);
  if (planned && !planned.problem) return planned.minimum;
  emitWarning(
    `this fleet has no minimum of routers per pair, because ${planned?.problem ?? 'it has too few routers'}. Every ` +
      'party can therefore read the totals of a router that alone uses a model; pass minRoutersPerPair: 1 to accept ' +
      'that without this warning',
    WARNING_CODE,
  );
  return undefined;
}
