/**
 * Checks and describes the policy terms of sampled rounds. A sampled round contains only the requests that nodes draw
 * secretly, so it needs less noise for the same epsilon. A policy allows such rounds by listing their round version.
 */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal';
import { findSamplingObstacle, getNoiseUnits, type PolicyTerms } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { MIN_ROUTERS_WITHOUT_SAMPLING, SAMPLED_ROUND_VERSION, TRIAL_SAMPLING_PPM } from '@secagg/schema/internal';
import { UsageError } from '../../base/output';

const DELTA_INVERSE = 1_000_000;
/** The scored answers per day, across the fleet, from which routing clearly gains. */
const MIN_DAILY_SCORES = 2000;

const getDeltaInverse = (policy: ClusterPolicy): number => Math.max(DELTA_INVERSE, policy.min_delta_inverse);

/** Returns why a cluster cannot have sampled rounds, or undefined if it can. */
const findObstacle = (policy: ClusterPolicy): string | undefined =>
  findSamplingObstacle(policy, {
    unit: policy.privacy_units.includes('request') ? 'request' : 'router',
    hasNoise: !policy.unsafe_no_noise,
    deltaInverse: getDeltaInverse(policy),
  });

/**
 * Returns the protocol versions of a policy that allows or forbids sampled rounds.
 * @throws UsageError if no cluster could use sampled rounds
 */
export function chooseVersions({ clusters, protocol_versions = [1] }: PolicyTerms, isSampled: boolean): number[] {
  const others = protocol_versions.filter((version) => version !== SAMPLED_ROUND_VERSION);
  if (!isSampled) return others;
  const obstacles = clusters.map(findObstacle);
  const canAnyClusterSample = obstacles.includes(undefined);
  if (!canAnyClusterSample) throw new UsageError(`cannot enable sampled rounds: ${obstacles[0]}`);
  return [...others, SAMPLED_ROUND_VERSION];
}

/** @throws UsageError if the limits were given at a delta for which a sampled round would exceed them */
export function checkSampledDelta(delta: number | undefined): void {
  if (delta === undefined || delta >= 1 / DELTA_INVERSE) return;
  throw new UsageError(
    `cannot enable sampled rounds: their epsilon is valid at delta 1e-6, but --delta is ${delta}; omit --delta or --sampled`,
  );
}

/** States both limits that a cluster's policy sets for a sampled round, or nothing if the cluster cannot have any. */
export function describeSampledRounds(terms: PolicyTerms, policy: ClusterPolicy): string | undefined {
  const drawn = findDrawnLimit(terms, policy);
  if (drawn === undefined) return undefined;
  const delta = 1 / getDeltaInverse(policy);
  const epsilon = rhoToEpsilon(unitsToRho(policy.max_round_rho_units), delta);
  return (
    `rounds contain only the ${TRIAL_SAMPLING_PPM / 10_000}% of requests that nodes secretly draw; the policy limits ` +
    `a round to epsilon ${epsilon.toFixed(2)}, or ${drawn.toFixed(2)} for a request that is known to be drawn; ` +
    `both values are valid only at a delta of ${delta} or more; ` +
    'nodes whose release does not support sampled rounds decline them'
  );
}

/** Returns the limit that nodes compute for a drawn request, or undefined if the cluster has no sampled rounds. */
export function findDrawnLimit({ protocol_versions }: PolicyTerms, policy: ClusterPolicy): number | undefined {
  if (!protocol_versions?.includes(SAMPLED_ROUND_VERSION) || findObstacle(policy) !== undefined) return undefined;
  const deltaInverse = getDeltaInverse(policy);
  const units = getNoiseUnits(policy.max_round_rho_units, TRIAL_SAMPLING_PPM, deltaInverse);
  const epsilon = rhoToEpsilon(unitsToRho(units), 1 / deltaInverse);
  // Round up to two decimals, so that the stated limit is never too low.
  return Math.ceil(100 * epsilon) / 100;
}

/** States what a fleet needs before its gateways route better than alone, as measured in docs/features/routing-study.md. */
export const describeRoutingGain = (terms: PolicyTerms, policy: ClusterPolicy): string =>
  describeSampledRounds(terms, policy) === undefined
    ? `ordinary rounds are too noisy to improve routing with fewer than ${MIN_ROUTERS_WITHOUT_SAMPLING} routers; ` +
      'a LiteLLM fleet gains more from watching models for regressions (--watch, or secagg cluster watch)'
    : `a clear gain over routing alone needs about ${MIN_DAILY_SCORES} scored answers a day across the fleet`;
