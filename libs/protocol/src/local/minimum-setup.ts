/** Chooses the minimum of routers per pair for the aggregator classes, by the same rules as `secagg fleet init`. */
import { SecaggError } from '@secagg/schema';
import { MAX_ROUTERS_PER_PAIR } from '@secagg/schema/internal/layout/signed-pairs';
import { recommendRoutersPerPair } from '../policy/terms/pair-minimum';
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

/** A higher default would leave every pair encrypted in a round that has exactly `minParticipants` routers. */
const recommend = (threshold: number, { minParticipants = Infinity }: SecureAggregationOptions): number =>
  Math.min(recommendRoutersPerPair(threshold), minParticipants);

export const chooseRoutersPerPair = (threshold: number, options: SecureAggregationOptions): number =>
  options.minRoutersPerPair ?? (options.owners === 'one' ? 1 : recommend(threshold, options));

/** @param problem why as many routers as the minimum names could not open a pair */
export const explainClosedPairs = (problem: string): SecaggError =>
  invalid(
    `${problem}; add routers, raise privacy.epsilon or minParticipants, or lower minRoutersPerPair. With ` +
      'minRoutersPerPair: 1, every party can read the totals of a router that alone uses a model',
  );

/** Emits a process warning if the signed minimum is weaker than the default of several owners, or the noise grows. */
export function warnAboutMinimum(
  routers: number | undefined,
  threshold: number,
  options: SecureAggregationOptions,
): void {
  if (routers === undefined) return;
  const recommended = recommend(threshold, options);
  if (routers < recommended)
    emitWarning(
      `a minimum of ${routers} routers per pair tolerates too few dishonest routers for this committee; ` +
        `set minRoutersPerPair to ${recommended}`,
      WARNING_CODE,
    );
  // The threshold of a pair rises with each round's noise, whereas the requests that a router can supply are fixed.
  if (options.privacy?.decay !== undefined)
    emitWarning(
      'with privacy.decay, later rounds have more noise, so their pairs need more routers, and more pairs stay encrypted',
      WARNING_CODE,
    );
}
