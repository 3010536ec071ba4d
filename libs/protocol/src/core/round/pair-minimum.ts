/**
 * Decides which model–task pairs and measures the committee may decrypt, and derives the terms of that rule for a
 * policy (docs/design/protocol.md, "A minimum of routers per pair" and "A minimum per measure").
 * Wilson et al., "Differentially Private SQL with Bounded
 * User Contribution" (PETS 2020), also publish a partition only if a noisy count of its contributors passes a
 * threshold.
 */
import { getSumExcess, type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { planNoise } from '@secagg/dp-noise';
import { type ClusterPolicy, type FieldSpec, type RoundConfig } from '@secagg/schema';
import { fitMeasureCaps } from '@secagg/schema/internal/layout/measure-counts';
import { countScoresToPublish } from '@secagg/schema/internal/layout/noisy-values';
import { findPresence, locateGatedMeasures, THRESHOLD_DEVIATIONS } from '@secagg/schema/internal/layout/presence';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type PairMinimum, type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { toRecord } from '@secagg/schema/internal/signal/measures';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { withPrivacyErrors } from './privacy';

/** With this margin, exactly k routers open a pair as reliably as k - 1 routers leave it closed. */
const PLANNED_DEVIATIONS = 2 * THRESHOLD_DEVIATIONS;
/** With this margin, exactly k routers still open a pair in 98% of rounds. */
const MIN_DEVIATIONS = THRESHOLD_DEVIATIONS + 2;
/** A lower cap would let a router with very little traffic count in full, although it hides nothing. */
const DEFAULT_REQUESTS = 400;
/** The same applies to the values of a measure, although fewer requests have them. */
const DEFAULT_VALUES = 100;

type PresenceLayout = Pick<RoundConfig['layout'], 'fields' | 'pair_minimum'>;
type Variance = InputTerms['variance'];

export interface RoundTerms extends Pick<RoundConfig, 'layout'> {
  readonly privacy: Pick<RoundConfig['privacy'], 'noise_variance_numerator' | 'noise_variance_denominator'>;
}

export const readVariance = (privacy: RoundTerms['privacy']): Variance => ({
  numerator: privacy.noise_variance_numerator,
  denominator: privacy.noise_variance_denominator,
});

/** A minimum of k tolerates k - 2 lying routers. A minimum of 2 has the same margin as one of 3. */
const getMargin = (routers: number, variance: Variance, contributions: number, deviations: number): number =>
  getSumExcess(variance, { contributions, malicious: Math.max(1, routers - 2), deviations });

/** Returns the largest sum of presence, in units, at which a pair remains closed. */
export const getPresenceThreshold = (
  { routers, requests }: PairMinimum,
  scale: number,
  variance: Variance,
  size: number,
): number => (routers - 1) * requests * scale + getMargin(routers, variance, size, THRESHOLD_DEVIATIONS);

/**
 * Returns whether each key is open. Only the presence coordinates of `sums` are read.
 * @param size The number of contributions in the decided set.
 */
export function listOpenPairs({ layout, privacy }: RoundTerms, size: number, sums: Float64Array): boolean[] {
  const { keys, fields, pair_minimum: minimum } = layout;
  if (!minimum) return keys.map(() => true);
  const offset = findPresence(fields);
  const threshold = getPresenceThreshold(minimum, fields[offset].scale, readVariance(privacy), size);
  return keys.map((key, k) => isWatchKey(key) || sums[k * fields.length + offset] > threshold);
}

/** The margin of a measure covers only noise, because a lying router can open the measure anyway by supplying it. */
const getNoiseMargin = (variance: Variance, contributions: number, deviations: number): number =>
  getSumExcess(variance, { contributions, malicious: 0, deviations });

/** Returns the largest sum of a measure's presence, in units, at which the measure remains closed. */
export const getMeasureThreshold = (cap: number, scale: number, variance: Variance, size: number): number =>
  cap * scale + getNoiseMargin(variance, size, THRESHOLD_DEVIATIONS);

/** Returns the number of values above which each measure with a minimum opens. Every message states these numbers. */
export const countNeededValues = (
  { fields, pair_minimum: minimum }: PresenceLayout,
  variance: Variance,
  size: number,
): NonNullable<PairMinimum['measures']> =>
  toRecord(locateGatedMeasures(fields), ({ name, presence }) => {
    const { scale } = fields[presence];
    return [name, Math.ceil(getMeasureThreshold(minimum?.measures?.[name] ?? 0, scale, variance, size) / scale)];
  });

/**
 * Returns the number of scores that a round needs to publish a pair's quality, or undefined if it has no quality. That
 * is the minimum, unless the result would withhold so few scores as noise.
 */
export function countNeededScores(layout: PresenceLayout, variance: Variance, size: number): number | undefined {
  const aboveNoise = countScoresToPublish(layout.fields, (size * variance.numerator) / variance.denominator);
  return aboveNoise === undefined
    ? undefined
    : Math.max(aboveNoise, countNeededValues(layout, variance, size).quality ?? 0);
}

/**
 * Returns whether the presence of each key exceeds its threshold, for each measure of `locateGatedMeasures`. The result
 * applies only to open pairs that are not watched.
 */
export function listOpenMeasures({ layout, privacy }: RoundTerms, size: number, sums: Float64Array): boolean[][] {
  const { keys, fields, pair_minimum: minimum } = layout;
  return locateGatedMeasures(fields).map(({ name, presence }) => {
    const cap = minimum?.measures?.[name] ?? Infinity;
    const threshold = getMeasureThreshold(cap, fields[presence].scale, readVariance(privacy), size);
    return keys.map((_, k) => sums[k * fields.length + presence] > threshold);
  });
}

export interface ExpectedRound {
  /** The number of routers on the roster. */
  readonly routers: number;
  /** The cost of a round, in units of 2^-40 rho. Defaults to the most that the policy allows. */
  readonly costUnits?: number | undefined;
  /** True if later rounds can cost less than that. */
  readonly hasVaryingCost?: boolean;
}

export interface PlannedMinimum {
  readonly minimum: PairMinimum;
  /** A pair opens above this many requests, of which each router supplies at most `minimum.requests`. */
  readonly neededRequests: number;
  /** Each measure opens above this many values, of which each router supplies at most the measure's cap. */
  readonly neededValues: NonNullable<PairMinimum['measures']>;
  /** The lowest cap with which exactly k routers reliably open a pair. */
  readonly lowestCap: number;
  /** Explains why exactly k routers would not reliably open a pair. Undefined if they would. */
  readonly problem: string | undefined;
}

type MinimumTerms = Pick<
  ClusterPolicy,
  'min_participants_per_group' | 'min_assumed_colluders' | 'max_round_rho_units' | 'budget_rho_units'
> & { readonly layout: SignedLayout & { readonly pairs: SignedPairs } };

/**
 * Returns the variance of each router's noise in a round at the policy's minimum of participants.
 * @throws SecaggError `policy` if the sampler does not support that noise.
 */
export function planPairVariance(cluster: MinimumTerms, fields: FieldSpec[], costUnits = Infinity): Variance {
  const { models, tasks } = cluster.layout.pairs;
  const noise = {
    units: Math.min(costUnits, cluster.max_round_rho_units, cluster.budget_rho_units),
    sensitivity: requestNorm({ fields }),
    honestQuorum: cluster.min_participants_per_group - cluster.min_assumed_colluders,
    dimension: models.length * tasks.length * fields.length,
  };
  // A policy that pays for no noise allows only rounds without it.
  return noise.units > 0 ? withPrivacyErrors(() => planNoise(noise)).shareVariance : { numerator: 0, denominator: 1 };
}

/**
 * Derives the cap T for a minimum of `routers`, and the caps of the measures, from the noise of a round at the policy's
 * minimum of participants. A signed minimum without caps of measures gets none, and one that publishes its closed
 * counts continues to.
 * @throws SecaggError `policy` if the sampler does not support that noise.
 */
export function planPairMinimum(cluster: MinimumTerms, routers: number, expected: ExpectedRound): PlannedMinimum {
  const { layout, min_participants_per_group: participants } = cluster;
  const { max_requests: limit, minimum: signed } = layout.pairs;
  const fitCaps = (wanted: PlannedMinimum['neededValues']): Pick<PairMinimum, 'measures'> =>
    signed && !signed.measures ? {} : { measures: fitMeasureCaps(layout, layout.pairs, wanted) };
  const widest = { routers, requests: limit, ...fitCaps({}) };
  const fields = buildSignedFields({ ...layout, pairs: { ...layout.pairs, minimum: widest } });
  const { scale } = fields[findPresence(fields)];
  const variance = planPairVariance(cluster, fields, expected.costUnits);
  const size = Math.max(expected.routers, participants);
  const countRequests = (deviations: number): number =>
    Math.ceil(getMargin(routers, variance, size, deviations) / scale);
  const caps = toRecord(locateGatedMeasures(fields), ({ name, presence }) => [
    name,
    Math.max(DEFAULT_VALUES, Math.ceil(getNoiseMargin(variance, size, PLANNED_DEVIATIONS) / fields[presence].scale)),
  ]);
  const minimum: PairMinimum = {
    routers,
    requests: Math.min(limit, Math.max(DEFAULT_REQUESTS, countRequests(PLANNED_DEVIATIONS))),
    ...fitCaps(caps),
    ...((!signed || signed.hides_counts) && { hides_counts: true }),
  };
  const neededValues = countNeededValues({ fields, pair_minimum: minimum }, variance, size);
  const neededRequests = Math.ceil(getPresenceThreshold(minimum, scale, variance, size) / scale);
  const lowestCap = countRequests(MIN_DEVIATIONS);
  const problem =
    size < routers
      ? `the cluster has only ${size} routers`
      : limit < lowestCap
        ? `at this noise, each of them needs ${lowestCap} requests, but the limit per pair is ${limit}`
        : undefined;
  return {
    minimum,
    neededRequests,
    neededValues,
    lowestCap,
    problem: problem && `${routers} routers could not open a pair: ${problem}`,
  };
}
