/** Validates the option `quotas` of the aggregator classes. */
import { SecaggError } from '@secagg/schema';
import { fitsQuotas, MAX_STORED_REQUESTS } from '@secagg/schema/internal';
import { type SecureAggregationOptions } from './secure-aggregation-options';

const invalid = (problem: string): SecaggError => new SecaggError('invalid', problem, { path: 'quotas' });

/** @throws SecaggError `invalid` if `quotas` is not a boolean. */
export function checkQuotasOption({ quotas = false }: SecureAggregationOptions): void {
  if (typeof quotas !== 'boolean')
    throw invalid(`quotas must be true or false, got ${typeof quotas} ${String(quotas)}`);
}

/**
 * The default of `owners: 'several'` always fits, because its limit allows quotas for as many pairs as a proof supports.
 * @throws SecaggError `invalid` if the policy cannot sign quotas for this many pairs.
 */
export function checkQuotasFit(pairs: number, requestsPerPair: number): void {
  if (fitsQuotas(pairs, requestsPerPair)) return;
  throw invalid(
    `with a limit of ${requestsPerPair} requests per pair, quotas allow ` +
      `${Math.floor(MAX_STORED_REQUESTS / requestsPerPair)} combinations of the catalogue's models and tasks, got ` +
      `${pairs}; shorten the catalogue, omit quotas, or pass owners: 'several', which has a lower limit`,
  );
}
