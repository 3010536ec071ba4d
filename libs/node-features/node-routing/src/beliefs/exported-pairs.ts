/** Selects the priors that the node exports as metrics. */
import { type PairEstimates } from '@secagg/metrics';
import { type Prior } from '@secagg/priors';
import { summariseBeta } from '@secagg/priors/internal/combine';

/** Each pair has up to eight series, and a catalogue can have many thousands of pairs. */
const MAX_EXPORTED_PAIRS = 200;

/**
 * Returns the pairs that the dashboard's heat map shows, with two restrictions. A pair must pass `isLabel`, so that a
 * caller cannot choose a label. Beyond the limit, the pairs that this gateway and then the fleet use most win.
 */
export const selectExportedPairs = (
  priors: readonly Prior[],
  isLabel = (prior: Prior) => prior.listed,
): PairEstimates[] =>
  priors
    .filter((prior) => isLabel(prior) && (prior.own_requests > 0 || prior.rounds > prior.rounds_withheld))
    .sort((a, b) => b.own_requests - a.own_requests || b.mass - a.mass)
    .slice(0, MAX_EXPORTED_PAIRS)
    .map((prior) => ({ ...prior, success: summariseBeta(prior.success) }));
