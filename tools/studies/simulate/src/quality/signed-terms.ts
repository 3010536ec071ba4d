/** Derives the layout that the policy of a simulated fleet signs. */
import { epsilonToRho } from '@secagg/dp-noise';
import { addRecommendedMinimum } from '@secagg/fixtures/recommended';
import { type Owners } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { splitSignalKey } from '@secagg/schema';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';

/** The options of `secagg fleet init`. An omitted option has its default. */
export interface StudyTerms {
  readonly owners: Owners;
  readonly routers: number;
  /** The cost of a round at delta 10^-6. */
  readonly epsilon: number;
  readonly measures?: readonly string[] | undefined;
  readonly proofs?: boolean;
}

export const getRho = (epsilon: number): number => epsilonToRho(epsilon, 1e-6);

/** @param keys every combination of the fleet's models and tasks */
export function planSignedLayout(keys: readonly string[], terms: StudyTerms): SignedLayout {
  const { owners, routers: nodes, proofs } = terms;
  const recommended = recommendTerms({ owners, nodes, proofs, pairs: keys.length });
  const pairs = keys.map(splitSignalKey);
  const names = { models: pairs.map(({ model }) => model), tasks: pairs.map(({ task }) => task) };
  const measures = terms.measures ?? recommended.measures;
  const layout = createSignedLayout({ measures, pairs: { ...names, ...recommended.pairs } });
  if (!recommended.routersPerPair) return layout;
  const { committee, minParticipants, colluders } = recommended;
  const choices = { nodes, threshold: committee.threshold, minParticipants, colluders, rho: getRho(terms.epsilon) };
  return addRecommendedMinimum(layout, choices)?.layout ?? layout;
}
