/** The policies of the coordinator's and the node's test fleets (docs/design/adr/0150-test-the-recommended-policy.md). */
import { epsilonToRho } from '@secagg/dp-noise';
import { type PolicyTerms } from '@secagg/protocol';
import { addRecommendedMinimum, createRecommendedTerms, RECOMMENDED_FLEET_TERMS } from '@secagg/sandbox/recommended';
import { type ClusterPolicy } from '@secagg/schema';
import { recommendTerms } from '@secagg/protocol/internal';

/**
 * - `recommended`: what `fleet init --owners several` signs, including its minimum per pair. This is the default.
 * - `recommended-exact`: the same without noise and without that minimum, for tests of exact sums or of attribution.
 * - `unsigned-layout`: the policy of the first release, for tests of the modes that the recommendation excludes. It has
 *   no signed layout, proofs or periods, and anyone can read. Its rounds have no noise unless the test plans some.
 */
export type PolicyPreset = 'recommended' | 'recommended-exact' | 'unsigned-layout';

type Pairs = Parameters<typeof createRecommendedTerms>[0];

export interface PresetOptions {
  /** Defaults to `recommended`. If the test signs its own layout and names no preset, only its own terms apply. */
  readonly preset?: PolicyPreset;
  /** Overrides for the signed pairs. The default has only two pairs, because proofs cost CPU time per coordinate. */
  readonly pairs?: Partial<Pairs>;
  /** The length of a period. By default, rounds can follow each other without a pause. */
  readonly periodMs?: number;
}

interface FleetSize {
  readonly routers: number;
  readonly committee: { readonly threshold: number };
  readonly minParticipants?: number;
}

export interface PresetTerms {
  readonly fleet: Partial<Pick<PolicyTerms, 'protocol_versions' | 'readers'>>;
  readonly cluster: Partial<ClusterPolicy>;
  /** The cost of a round, unless the test plans another. */
  readonly rho: number | 'unsafe-none';
}

const DELTA = 1e-6;

/** @param overrides the test's own terms for the cluster */
export function createPresetTerms(
  options: PresetOptions & FleetSize,
  overrides: Partial<ClusterPolicy> = {},
): PresetTerms {
  const { preset = overrides.layout ? undefined : 'recommended', pairs, periodMs = 1 } = options;
  if (preset === undefined || preset === 'unsigned-layout')
    return { fleet: {}, cluster: { unsafe_no_noise: true }, rho: 'unsafe-none' };
  const terms = createRecommendedTerms({ models: ['m1'], tasks: ['t1'], ...pairs }, periodMs);
  if (preset === 'recommended-exact')
    return { fleet: RECOMMENDED_FLEET_TERMS, cluster: { ...terms, unsafe_no_noise: true }, rho: 'unsafe-none' };
  const { routers: nodes, committee, minParticipants = 2 } = options;
  const rho = epsilonToRho(recommendTerms({ owners: 'several', nodes }).epsilon, DELTA);
  const { threshold } = committee;
  const colluders = Math.min(overrides.min_assumed_colluders ?? threshold - 1, minParticipants - 1);
  const added =
    terms.layout && addRecommendedMinimum(terms.layout, { nodes, threshold, minParticipants, colluders, rho });
  return {
    fleet: RECOMMENDED_FLEET_TERMS,
    cluster: { ...terms, ...(added && { layout: added.layout }), unsafe_no_noise: false },
    rho,
  };
}
