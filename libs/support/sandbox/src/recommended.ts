/** The policy that `secagg fleet init --owners` signs, for fleets whose documents a test or the demo signs itself. */
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { type PolicyTerms } from '@secagg/protocol';
import { planPairMinimum, recommendTerms } from '@secagg/protocol/internal';
import {
  type ClusterPolicy,
  type FederatedRewardSignal,
  type RewardObservation,
  signalFromObservations,
  type SignalHeader,
} from '@secagg/schema';
import { createSignedLayout, type PairMinimum, type SignedLayout } from '@secagg/schema/internal';
import { suiteUnderTest } from './suite';

/** The policy's fields and the limit per pair are the same for any number of nodes. */
const TERMS = recommendTerms({ owners: 'several', nodes: 6 });

export const RECOMMENDED_FLEET_TERMS = TERMS.policy satisfies Partial<PolicyTerms>;

interface PairOptions {
  readonly models: readonly string[];
  readonly tasks: readonly string[];
  readonly maxRequests?: number;
  readonly measures?: readonly string[];
  readonly minimum?: PairMinimum | undefined;
}

/** Returns a layout with signed pairs. It requires proofs unless `TEST_SUITE` names a lattice suite, which has none. */
export function createPairLayout({ measures = TERMS.measures, ...names }: PairOptions): SignedLayout {
  const suite = suiteUnderTest();
  const pairs = { maxRequests: TERMS.pairs.maxRequests, ...names, proofs: suite === 'pad' };
  return createSignedLayout({ measures, suites: [suite], pairs });
}

export const createRecommendedTerms = (pairs: PairOptions, periodMs: number): Partial<ClusterPolicy> => ({
  privacy_units: ['request'],
  layout: createPairLayout(pairs),
  periods: { min_ms: periodMs },
});

interface MinimumChoices {
  readonly nodes: number;
  readonly threshold: number;
  readonly minParticipants: number;
  /** All routers whose noise does not count, including the corrupt committee members. */
  readonly colluders: number;
  /** The cost of a round. */
  readonly rho: number;
}

/**
 * Adds the default minimum of routers per pair to a layout, and returns the requests with which a pair opens. Returns
 * undefined if `fleet init` would omit the minimum.
 */
export function addRecommendedMinimum(
  layout: SignedLayout,
  { nodes, threshold, minParticipants, colluders, rho }: MinimumChoices,
): { readonly layout: SignedLayout; readonly neededRequests: number } | undefined {
  const { pairs } = layout;
  const { routersPerPair } = recommendTerms({ owners: 'several', nodes, threshold, proofs: pairs?.proofs });
  if (!pairs || !routersPerPair) return undefined;
  const cluster = {
    layout: { ...layout, pairs },
    min_participants_per_group: minParticipants,
    min_assumed_colluders: colluders,
    max_round_rho_units: rhoToBudgetUnits(rho),
    budget_rho_units: rhoToBudgetUnits(rho),
  };
  const { minimum, neededRequests, problem } = planPairMinimum(cluster, routersPerPair, { routers: nodes });
  return problem ? undefined : { layout: { ...layout, version: 2, pairs: { ...pairs, minimum } }, neededRequests };
}

/** Returns the true signal of a round with signed pairs. Latency covers only successes, and is 0 if there are none. */
export function computePairSignal(rows: readonly RewardObservation[], header: SignalHeader): FederatedRewardSignal {
  const signal = signalFromObservations(rows, header);
  const successes = rows.filter(({ success }) => success);
  const latencies = signalFromObservations(successes, header).reward_signals;
  const entries = Object.entries(signal.reward_signals).map(
    ([key, entry]) => [key, { ...entry, avg_latency: latencies[key]?.avg_latency ?? 0 }] as const,
  );
  return { ...signal, reward_signals: Object.fromEntries(entries) };
}
