/** Publishes one pair of a round under the terms that `secagg fleet init --owners` signs, but without encryption. */
import { epsilonToRho } from '@secagg/dp-noise';
import { MAX_VARIANCE_DENOMINATOR } from '@secagg/dp-noise/internal/samplers/variance';
import { createSignedRoundLayout, type Rows, sumRows } from '@secagg/fixtures/noisy-round';
import { type Owners } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { addFleetNoise, type ModelledRound, openSums, serveRounds } from '@secagg/protocol/internal/local/round-model';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { addRecommendedMinimum } from '@secagg/fixtures/recommended';
import { planOwnersShare } from '@secagg/sandbox/regressions/owners-fleet';
import { sum } from '@secagg/sandbox/statistics';
import { type RandomBytes, type RoundLayout } from '@secagg/schema';
import { type DisplayedValue, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { type PairQuota } from '@secagg/schema/internal/layout/quotas';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import {
  findPairQuota,
  listSignedKeys,
  type SignedPairs,
  sumPairLimits,
} from '@secagg/schema/internal/layout/signed-pairs';
import { type DisplayedQuantity } from '@secagg/schema/internal/signal/quantities';
import { DELTA_INVERSE } from '../checked-fleet';

export interface RecommendedRound {
  readonly layout: RoundLayout;
  /** Undefined if the pairs share each node's store. */
  readonly quota: PairQuota | undefined;
  readonly routers: number;
  readonly shareVariance: number;
  readonly noise: RandomBytes;
}

/** Returns undefined for a withheld value. */
export type Display = (quantity: DisplayedQuantity) => DisplayedValue | undefined;

/** Replaces recommended terms. */
interface TermChanges {
  readonly maxScores?: number | undefined;
  readonly carry?: boolean;
}

export function planRound(
  models: readonly string[],
  owners: Owners,
  routers: number,
  noise: RandomBytes,
  { maxScores, carry = true }: TermChanges = {},
): RecommendedRound {
  const {
    measures,
    pairs: limits,
    routersPerPair,
    carries,
    committee,
    minParticipants,
    colluders,
    epsilon,
  } = recommendTerms({ owners, nodes: routers });
  const base = createSignedLayout({ measures, pairs: { models, ...limits, ...(maxScores && { maxScores }) } });
  const rho = epsilonToRho(epsilon, 1 / DELTA_INVERSE);
  const choices = { nodes: routers, threshold: committee.threshold, minParticipants, colluders, rho };
  // Carrying adds noise, on which the minimum depends.
  const carrying = carries && carry ? { ...base, pairs: { ...(base.pairs as SignedPairs), carry } } : base;
  const signed = (routersPerPair ? addRecommendedMinimum(carrying, choices)?.layout : undefined) ?? base;
  const pairs = signed.pairs as SignedPairs;
  const keys = listSignedKeys(pairs);
  const layout = {
    ...createSignedRoundLayout(keys, signed),
    max_requests_per_pair: pairs.max_requests,
    max_requests_per_router: sumPairLimits(keys, pairs.max_requests),
    pair_minimum: pairs.minimum,
  };
  return { layout, quota: findPairQuota(pairs), routers, shareVariance: planOwnersShare(layout, routers), noise };
}

/** @param counts the number of the rows that each router contributes */
export function sumPair({ layout, noise }: RecommendedRound, rows: Rows, counts: readonly number[]): Float64Array {
  const { sums } = sumRows(layout, rows, 0, noise);
  if (!layout.pair_minimum) return sums;
  // Each router caps its own part, which is assumed to be proportional to its requests.
  const parts = counts.map((count) => sums.map((units) => Math.round((units * count) / Math.max(1, sum(counts)))));
  for (const part of parts) limitPresence(layout, part);
  for (const [f, { name }] of layout.fields.entries())
    if (name.endsWith('presence')) sums[f] = sum(parts.map((part) => part[f]));
  return sums;
}

export const toModel = ({ layout, routers, shareVariance }: RecommendedRound): ModelledRound => ({
  layout,
  routers,
  privacy: {
    noise_variance_numerator: shareVariance * MAX_VARIANCE_DENOMINATOR,
    noise_variance_denominator: MAX_VARIANCE_DENOMINATOR,
  },
});

function drawRound(round: RecommendedRound, exact: Float64Array, forged?: readonly number[]): PoolableRound {
  const model = toModel(round);
  const honest = addFleetNoise(model, exact, round.noise, round.routers - (forged ? 1 : 0));
  return openSums(
    model,
    honest.map((value, f) => value + (forged?.[f] ?? 0)),
  );
}

/** Returns what these rounds together display for each pair, in the order of the layout's keys. */
export function displayPairs(round: RecommendedRound, drawn: readonly PoolableRound[]): Display[] {
  const result = serveRounds(toModel(round), drawn);
  return round.layout.keys.map((key) => (quantity) => {
    const shown = readDisplayedValue(result, key, quantity);
    return shown?.isWithheld ? undefined : shown;
  });
}

/**
 * @param round a round whose layout has only this pair
 * @param forged the contribution of one of the routers, which then adds no noise
 */
export const publishPair = (round: RecommendedRound, exact: Float64Array, forged?: readonly number[]): Display =>
  displayPairs(round, [drawRound(round, exact, forged)])[0];

/** Like {@link publishPair}, but pools several rounds that differ only in their noise. */
export const publishRounds = (round: RecommendedRound, exact: Float64Array, count: number): Display =>
  displayPairs(
    round,
    Array.from({ length: count }, () => drawRound(round, exact)),
  )[0];
