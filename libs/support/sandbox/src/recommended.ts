/** The policy that `secagg fleet init --owners` signs, for fleets whose documents a test or the demo signs itself. */
import { type PolicyTerms } from '@secagg/protocol';
import { recommendTerms } from '@secagg/protocol/internal';
import {
  type ClusterPolicy,
  type FederatedRewardSignal,
  type RewardObservation,
  signalFromObservations,
  type SignalHeader,
} from '@secagg/schema';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal';
import { suiteUnderTest } from './suite';

/** The policy's fields and the limit per pair are the same for any number of nodes. */
const TERMS = recommendTerms({ owners: 'several', nodes: 6 });

export const RECOMMENDED_FLEET_TERMS = TERMS.policy satisfies Partial<PolicyTerms>;

interface PairOptions {
  readonly models: readonly string[];
  readonly tasks: readonly string[];
  readonly maxRequests?: number;
  readonly measures?: readonly string[];
}

/** Returns a layout with signed pairs. It requires proofs unless `TEST_SUITE` names a lattice suite, which has none. */
export function createPairLayout({ measures, ...names }: PairOptions): SignedLayout {
  const suite = suiteUnderTest();
  const pairs = { maxRequests: TERMS.pairs.maxRequests, ...names, proofs: suite === 'pad' };
  return createSignedLayout({ measures, suites: [suite], pairs });
}

export const createRecommendedTerms = (pairs: PairOptions, periodMs: number): Partial<ClusterPolicy> => ({
  privacy_units: ['request'],
  layout: createPairLayout(pairs),
  periods: { min_ms: periodMs },
});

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
