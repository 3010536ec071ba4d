/**
 * Computes the worst-case and actual privacy cost of a round (docs/design/protocol.md, "Privacy cost and ledger"). The
 * formulas are in libs/dp-noise.
 */
import { DpNoiseError, rhoToEpsilon } from '@secagg/dp-noise';
import { costOfRound, costOfSum, type Release, unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { type Epoch, type RoundConfig, SecaggError } from '@secagg/schema';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { getVectorSensitivity } from '@secagg/schema/internal/layout/vector';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { amplify, getSampling } from '../../stored-rounds/sampled-charge';
import { ensure } from '../checks/check';
import { type CheckName } from '../checks/names';
import { computeTruncationDelta } from '../verified-inputs/terms';

/** Returns an assertion function that rejects this round with a `policy` error if a condition is false. */
export const createPolicyCheck =
  ({ round }: RoundConfig) =>
  (check: CheckName, allowed: boolean, what: string): void =>
    ensure(check, allowed, 'policy', `round ${round}: ${what}`, { round });

export const withNoise = (config: RoundConfig): boolean => config.privacy.noise_variance_numerator > 0;

const toRelease = (config: RoundConfig): Release => ({
  shareVariance: {
    numerator: config.privacy.noise_variance_numerator,
    denominator: config.privacy.noise_variance_denominator,
  },
  sensitivity: config.privacy.clip_norm,
  dimension: layoutDimension(config.layout),
});

/**
 * Checks that the announced clip norm bounds the L2 norm of one privacy unit. With unit `router` it always does,
 * because routers clip to it. With unit `request` the layout determines the largest norm, and a smaller announced bound
 * would understate the privacy cost. In a vector round, the layout determines the unit and the clip norm.
 * @throws SecaggError `policy` if the announced bound is too small.
 */
export function checkClipNorm({ layout, privacy, round }: RoundConfig): void {
  if (layout.vector) {
    const unit = layout.vector.max_examples === undefined ? 'router' : 'example';
    const sensitivity = getVectorSensitivity(layout.vector);
    const isClipped = privacy.unit === unit && privacy.clip_norm === sensitivity;
    const required = `a vector round requires the privacy unit ${unit} and a clip norm of ${sensitivity}`;
    ensure('policy.clip_norm', isClipped, 'policy', required, { round });
  } else {
    const problem = 'the privacy unit example requires a vector round';
    ensure('policy.clip_norm', privacy.unit !== 'example', 'policy', problem, { round });
  }
  if (privacy.unit !== 'request') return;
  const norm = requestNorm(layout);
  const problem = `a request can have norm ${norm}, which exceeds the announced clip norm ${privacy.clip_norm}`;
  ensure('policy.clip_norm', privacy.clip_norm >= norm, 'policy', problem, { round });
}

/**
 * Returns the standard deviation of the noise in a sum of `maxParticipants` contributions, in integer units, rounded
 * up. The word size must leave space for this noise.
 */
export const noiseStdDevUnits = (
  maxParticipants: number,
  variance: { readonly numerator: number; readonly denominator: number },
): number => Math.ceil(Math.sqrt((maxParticipants * variance.numerator) / variance.denominator));

/** Returns the honest quorum h: the number of routers in a minimum-size group whose noise is trusted. */
export const honestQuorum = (config: RoundConfig): number =>
  config.min_participants_per_group - config.privacy.assumed_colluders;

/**
 * Runs a computation from libs/dp-noise and converts parameter errors into `policy` rejections, because the parameters
 * come from an announcement or a plan. Examples are noise outside the sampler's range, a non-negligible tau and a
 * budget that is too small.
 */
export function withPrivacyErrors<T>(compute: () => T): T {
  try {
    return compute();
  } catch (error) {
    if (error instanceof DpNoiseError)
      throw new SecaggError('policy', `invalid privacy parameters: ${error.message}`, { privacy: error.code });
    throw error;
  }
}

/** Returns the worst-case cost for a request that is known to be in the round, in units of 2^-40 rho. */
export const unamplifiedUnits = (config: RoundConfig): number =>
  withNoise(config) ? withPrivacyErrors(() => costOfSum(toRelease(config), honestQuorum(config))).units : 0;

/**
 * Returns what a router charges to its ledger before sending, in units of 2^-40 rho. The charge assumes that every
 * group has the minimum size. It is 0 for a round without noise, which has no privacy guarantee.
 */
export const worstCaseUnits = (config: RoundConfig): number =>
  withPrivacyErrors(() => amplify(config, unamplifiedUnits(config)));

export const worstCaseRho = (config: RoundConfig): number => unitsToRho(worstCaseUnits(config));

/** Members erase an epoch's secret keys at most this long after it expires. Its rounds cannot be opened afterwards. */
const ERASED_WITHIN_MS = DAY_MS;

/** Returns when an unsettled charge for a round of this epoch becomes final at its full amount. */
export const chargeEndMs = ({ not_after_ms }: Pick<Epoch, 'not_after_ms'>): number => not_after_ms + ERASED_WITHIN_MS;

/**
 * Bounds the age of open charges stored by earlier releases, which recorded no end time. An epoch lasts at most 366
 * days.
 */
export const LONGEST_CHARGE_DAYS = 366 + 2;

export interface RoundPrivacyCost {
  readonly unit: PrivacyUnit;
  /** The charge in units of 2^-40 rho. */
  readonly units: number;
  readonly rho: number;
  /** Epsilon at `delta`, or Infinity for a round without noise. */
  readonly epsilon: number;
  readonly delta: number;
  /** Present for a stored sampled round. `drawn_epsilon` applies to a request that is known to be drawn. */
  readonly sampling?: { readonly rate: number; readonly drawn_epsilon: number };
}

/**
 * Returns the privacy cost of a round whose opened groups have these sizes, which is the maximum cost over the groups.
 */
export function roundCost(config: RoundConfig, groupSizes: readonly number[]): RoundPrivacyCost {
  const { unit, delta_inverse, assumed_colluders } = config.privacy;
  const delta = 1 / delta_inverse;
  if (!withNoise(config)) return { unit, units: 0, rho: Infinity, epsilon: Infinity, delta };
  const drawn = withPrivacyErrors(() => costOfRound(toRelease(config), groupSizes, assumed_colluders));
  const units = withPrivacyErrors(() => amplify(config, drawn.units));
  const rho = unitsToRho(units);
  const epsilon = rhoToEpsilon(rho, delta);
  const truncation = computeTruncationDelta(config, epsilon, Math.max(...groupSizes));
  const cost = { unit, units, rho, epsilon, delta: Math.min(1, delta + truncation) };
  const rate = getSampling(config)?.rate;
  if (rate === undefined) return cost;
  return { ...cost, sampling: { rate, drawn_epsilon: rhoToEpsilon(unitsToRho(drawn.units), delta) } };
}

/** Returns the variance of the noise in a sum of this many contributions, in squared integer units. */
export const noiseVariance = (config: RoundConfig, contributions: number): number =>
  (contributions * config.privacy.noise_variance_numerator) / config.privacy.noise_variance_denominator;
