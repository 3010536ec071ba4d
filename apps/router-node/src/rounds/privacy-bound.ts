/**
 * Bounds the epsilon of this node's requests, including what its limits add to the ledger's charges. The bound reveals
 * whether the store was full, so only the status contains it, and no decision depends on it.
 */
import { type RouterNodeStatus } from '@secagg/client';
import { rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { whileCounted } from '@secagg/protocol/internal/core/round/budget';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { windowEpsilon } from '@secagg/protocol/internal/stored-rounds/sampled-ledger';
import { type ClusterPolicy } from '@secagg/schema';
import { type Config } from '../config';
import { findRoundLimits, NO_LIMITS, type RoundLimits, selectWeaker } from '../store/router/round-limits';
import { bindingBudget, type BudgetSources } from './budget';
import { getRouterState } from './router-state';

type PrivacyBound = NonNullable<RouterNodeStatus['privacy_bound']>;
type Settings = Pick<Config, 'cluster' | 'privacyUnit' | 'requestsPerRequester'>;

const findPolicy = ({ policy }: FleetView, { cluster }: Settings): ClusterPolicy | undefined =>
  policy.clusters.find((entry) => entry.cluster === cluster);

/** The other privacy units are clipped as a whole, so no limit affects them. */
const findLimits = (view: FleetView, settings: Settings, isStoreFull: boolean): RoundLimits =>
  settings.privacyUnit === 'request'
    ? findRoundLimits(
        findPolicy(view, settings)?.layout,
        isStoreFull ? 'full' : 'spare',
        settings.requestsPerRequester !== undefined,
      )
    : NO_LIMITS;

/** Returns the limits to record with a charge. */
export const findChargedLimits = ({ view }: VerifiedRound, settings: Settings, wasStoreFull: boolean): RoundLimits =>
  findLimits(view, settings, wasStoreFull);

/** Returns the weakest limits of the next round and of the rounds in the budget's window. */
function findWeakestLimits(router: BudgetSources, isStoreFull: boolean): RoundLimits {
  const { config, store, now } = router;
  if (config.privacyUnit !== 'request') return NO_LIMITS;
  const { view, ledger, sampled, restoredAtMs } = getRouterState(store);
  const budget = bindingBudget(router);
  // No request displaced another in a sampled round, and such a cluster has no next round until it signs pairs.
  const isUnconverted = whileCounted(sampled, budget, now()) && !findPolicy(view, config)?.layout?.pairs;
  const next = isUnconverted ? NO_LIMITS : findLimits(view, config, isStoreFull);
  const rounds = [next, ...store.budgetHistory.listLimits(ledger, budget, now())];
  // A restored node has no record of its latest rounds. It assumes that they had quotas only if all the others have.
  const isRestored = restoredAtMs !== undefined && whileCounted({ atMs: restoredAtMs }, budget, now()) !== undefined;
  const isUnknown = rounds.some(({ store: state }) => state === 'unknown' || (isRestored && state !== undefined));
  // The settings of an unrecorded round are assumed to equal today's.
  const unknown = isUnknown
    ? findRoundLimits(undefined, 'unknown', config.requestsPerRequester !== undefined)
    : NO_LIMITS;
  return [...rounds, unknown].reduce(selectWeaker);
}

const STORE_CAUSES = {
  spare: [],
  full: ['a full store (maxObservations)'],
  unknown: ['a store that may have been full before an upgrade or a restore'],
};

function explain({ store, hasRequesterLimit }: RoundLimits, hasQuotas: boolean): string {
  const causes = [
    ...(store ? ["a round's limit on requests", ...STORE_CAUSES[store]] : []),
    ...(hasRequesterLimit ? ['requestsPerRequester'] : []),
  ];
  const effect = `The ledger does not charge for requests that displace others, so the bound allows for ${causes.join(', and for ')}.`;
  if (!store) return effect;
  return hasQuotas
    ? `${effect} The fleet has quotas, but the budget's window still has a round without them.`
    : `${effect} Ask the fleet's operator for quotas, with which traffic does not raise epsilon.`;
}

export function describePrivacyBound(router: BudgetSources, isStoreFull: boolean): PrivacyBound {
  const { config, context, now } = router;
  const { view, ledger, sampled } = getRouterState(router.store);
  const budget = bindingBudget(router);
  const policy = findPolicy(view, config);
  const hasQuotas = policy?.layout?.pairs?.quota !== undefined;
  const limits = findWeakestLimits(router, isStoreFull);
  const { factor } = limits;
  const counted = whileCounted(sampled, budget, now());
  const { spentUnits } = ledgerBalance(ledger, budget, now());
  const roundUnits = Math.min(context.limits.maxRoundRhoUnits, policy?.max_round_rho_units ?? Infinity, budget.units);
  const scale = (units: number): number => Math.ceil(factor * units);
  return {
    quotas: hasQuotas,
    factor,
    reason: factor > 1 ? explain(limits, hasQuotas) : null,
    round_rho: unitsToRho(roundUnits),
    round_epsilon: rhoToEpsilon(unitsToRho(scale(roundUnits)), config.budgetDelta),
    spent_epsilon: windowEpsilon(scale(spentUnits), config.budgetDelta, counted),
    budget_epsilon: windowEpsilon(scale(budget.units), config.budgetDelta, counted),
  };
}
