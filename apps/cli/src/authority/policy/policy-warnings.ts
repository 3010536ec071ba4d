/** Warns about terms of a cluster that are allowed, but rarely intended. */
import { type PolicyTerms } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { pluralise } from '../../base/output';
import { countOtherColluders } from './colluders';

/** Warns if training examples have a budget that refills. */
export function warnAboutRefill({ privacy_units: privacyUnits, budget_window_days: days }: ClusterPolicy): string[] {
  if (!privacyUnits.includes('example') || days === 0) return [];
  return [
    `the budget refills after ${pluralise(days, 'day')}, so it does not limit the total cost of an example that is used for ` +
      'longer; the authority can sign a lifetime budget with secagg fleet policy --cluster <id> --budget-days 0',
  ];
}

export function listPolicyWarnings(terms: PolicyTerms, cluster: ClusterPolicy): string[] {
  const warnings = warnAboutRefill(cluster);
  if (cluster.layout?.pairs?.proofs === false)
    warnings.push('without proofs, one router can falsify or void every result, and is never named');
  if (cluster.budget_protects === 'event')
    warnings.push(
      'each request is protected individually, so protection weakens with the number of requests that a ' +
        "user sends; each owner must set their node's budgetProtects (SECAGG_BUDGET_PROTECTS) to event, or the node " +
        'can exhaust its budget and skip rounds for a whole window',
    );
  if (cluster.unsafe_no_noise) warnings.push('rounds without noise are allowed; they provide no differential privacy');
  if (countOtherColluders(terms.committee, cluster) === 0)
    warnings.push(
      'only corrupt committee members are assumed to collude; if any other router omits or subtracts its ' +
        'noise, every round costs the remaining routers more than their ledgers record',
    );
  return warnings;
}
