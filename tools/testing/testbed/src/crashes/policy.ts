/** The policies of the fleets that the simulator and the crash test run. */
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { createRecommendedTerms } from '@secagg/fixtures/recommended';
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { type ClusterPolicy } from '@secagg/schema';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type PairMinimum } from '@secagg/schema/internal/layout/signed-pairs';
import { type FleetKind, fleetTerms } from './terms';

export const MEASURES = ['success', 'latency'];

interface AttributionOptions {
  readonly routers: readonly string[];
  readonly tasks: readonly string[];
  readonly periodMs: number;
  /** The limit per pair. Defaults to the recommended limit. */
  readonly maxRequests?: number;
  /** Closes each router's own pairs, so that only their presence shows its requests, and adds quality. Defaults to none. */
  readonly minimum?: PairMinimum | undefined;
  /** Requires a minimum. */
  readonly carry?: boolean;
}

/**
 * Returns the recommended terms for a fleet in which each router reports a model of its own, so that a result shows
 * whose requests it contains.
 */
export const createAttributionTerms = ({ routers, periodMs, ...pairs }: AttributionOptions): Partial<ClusterPolicy> =>
  createRecommendedTerms(
    { ...pairs, models: routers, measures: pairs.minimum ? [...MEASURES, 'quality'] : MEASURES },
    periodMs,
  );

interface BasicOptions extends Pick<AttributionOptions, 'routers' | 'tasks'> {
  readonly input: SignedLayout['input'];
  readonly maxRequests: number;
  readonly proofs: boolean;
}

/** Returns signed pairs without quotas or a minimum per pair, in which each router has a model of its own. */
export const createBasicLayout = ({ routers, input, ...pairs }: BasicOptions): SignedLayout =>
  createSignedLayout({ input, measures: MEASURES, suites: [suiteUnderTest()], pairs: { ...pairs, models: routers } });

/** Returns a cluster's privacy terms. They allow less noise than a real fleet, so that batches can be small. */
export function createPrivacyTerms(kind: FleetKind) {
  const { assumedColluders, maxRoundRho, budgetRho, noise } = fleetTerms(kind);
  return {
    min_assumed_colluders: assumedColluders,
    privacy_units: ['request'],
    max_round_rho_units: rhoToBudgetUnits(maxRoundRho),
    budget_rho_units: rhoToBudgetUnits(budgetRho),
    unsafe_no_noise: !noise,
  } satisfies Partial<ClusterPolicy>;
}
