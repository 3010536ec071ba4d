/** The policies of the fleets that the simulator and the crash test run. */
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { createRecommendedTerms } from '@secagg/fixtures/recommended';
import { type ClusterPolicy } from '@secagg/schema';
import { type PairMinimum } from '@secagg/schema/internal';
import { type FleetKind, fleetTerms } from './terms';

export const MEASURES = ['success', 'latency'];

interface AttributionOptions {
  readonly routers: readonly string[];
  readonly tasks: readonly string[];
  readonly periodMs: number;
  /** The limit per pair. Defaults to the recommended limit. */
  readonly maxRequests?: number;
  /** Closes each router's own pairs, so that only their presence shows its requests. Defaults to none. */
  readonly minimum?: PairMinimum | undefined;
  /** Defaults to true. */
  readonly quotas?: boolean;
}

/**
 * Returns the recommended terms for a fleet in which each router reports a model of its own, so that a result shows
 * whose requests it contains.
 */
export const createAttributionTerms = ({ routers, periodMs, ...pairs }: AttributionOptions): Partial<ClusterPolicy> =>
  createRecommendedTerms({ ...pairs, models: routers, measures: MEASURES }, periodMs);

/** Returns a cluster's privacy terms. They allow less noise than a real fleet, so that batches can be small. */
export function createPrivacyTerms(kind: FleetKind) {
  const { assumedColluders, privacyUnit, maxRoundRho, budgetRho, noise } = fleetTerms(kind);
  return {
    min_assumed_colluders: assumedColluders,
    privacy_units: [privacyUnit],
    max_round_rho_units: rhoToBudgetUnits(maxRoundRho),
    budget_rho_units: rhoToBudgetUnits(budgetRho),
    unsafe_no_noise: !noise,
  } satisfies Partial<ClusterPolicy>;
}
