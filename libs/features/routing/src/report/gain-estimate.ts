/**
 * Estimates routing's gain with the doubly robust estimator (Dudík, Langford and Li, "Doubly Robust Policy Evaluation
 * and Learning", 2011): the gain that the node believed in, corrected by how wrong its beliefs were on randomised
 * requests. The default model and the other models are each normalised by the weights of their own scores, so a model
 * that loses more of its scores does not bias the result.
 *
 * Grading choices by the beliefs that made them would show a gain even among equal models. Using only trial requests
 * would double the margin.
 */
import { ASSUMED_QUALITY } from '@secagg/priors/internal/quality';
import { clamp } from '@secagg/schema/internal/clamp';
import { type Contrast, type GainTotals, type Policy, type Side } from './gain-totals';
import { type UsageReport } from './usage-schemas';
import { type UsageTotals } from './usage-totals';

/**
 * The default model and the other models each need this many scores, because the interval is a normal approximation.
 */
const MIN_SCORES = 20;
/** In simulations without a ceiling, errors were up to this much larger than the normal approximation predicts. */
const SD_ALLOWANCE = 1.1;
/** Without an estimate, the interval must include every possible difference. */
const UNMEASURED_SD = 0.5;
/** With this many scores, the margin is typically five points. */
const TYPICAL_SCORES_NEEDED = 2000;
/** A smaller difference is not worth waiting for. */
const SMALLEST_USEFUL_GAIN = 0.02;
const FORECAST_CEILINGS = [0.1, 0.25, 0.5, 1, 2, 4, 8, 16];

type Quality = NonNullable<UsageReport['quality']>;
type Forecast = NonNullable<UsageReport['forecasts']>[number];

/** A policy's gain in quality per request, and the standard deviation of that estimate. */
interface Gain {
  readonly gain: number;
  readonly sd: number;
}

/** A point on the curve of gain against cost. `ratio` is the bill as a multiple of the default model's. */
interface CurvePoint extends Gain {
  readonly ratio: number;
}

export function describeGain(
  { gain, qualityRequests, defaultQuality }: UsageTotals,
  cost: UsageReport['cost'],
  isPreview: boolean,
): Pick<UsageReport, 'quality' | 'preview' | 'forecasts'> {
  const believed = qualityRequests > 0 ? defaultQuality / qualityRequests : ASSUMED_QUALITY;
  const describe = (contrast: Contrast): Quality | null =>
    qualityRequests + countScores(contrast) > 0 ? estimateQuality(gain, contrast, believed) : null;
  const ratio = cost && cost.default_usd > 0 && gain.defaultUsd > 0 ? cost.chosen_usd / cost.default_usd : null;
  const previewRatio = ratio === null ? null : forecastCostRatio(gain, gain.routed, ratio);
  return {
    quality: describe(gain.served),
    ...(isPreview && { preview: { quality: describe(gain.routed), cost_ratio: previewRatio } }),
    forecasts: ratio === null ? [] : forecastCeilings(gain, ratio),
  };
}

const countScores = ({ others, baseline }: Contrast): number => others.scores + baseline.scores;
const getMeanError = ({ error, weight }: Side): number => error / weight;
/** Identical scores do not rule out rare bad answers, so the variance is at least what one such answer would cause. */
const getVariance = ({ squaredError, weight, scores }: Side): number =>
  Math.max(squaredError / weight ** 2, 1 / scores ** 2);
const isMeasured = ({ sampled }: GainTotals, { others, baseline }: Contrast): boolean =>
  sampled > 0 && Math.min(others.scores, baseline.scores) >= MIN_SCORES;

/**
 * Corrects a policy's believed gain by the errors that the scores of a contrast revealed:
 *
 *     gain = (believed gain + moved requests × (mean error of the others - mean error of the default)) / requests
 */
function estimateGain({ sampled }: GainTotals, { others, baseline }: Contrast, { believedGain, moved }: Policy): Gain {
  return {
    gain: (believedGain + moved * (getMeanError(others) - getMeanError(baseline))) / sampled,
    sd: SD_ALLOWANCE * (moved / sampled) * Math.sqrt(getVariance(others) + getVariance(baseline)),
  };
}

/** @param believedDefault the level to report until there are enough scores for an estimate */
function estimateQuality(totals: GainTotals, contrast: Contrast, believedDefault: number): Quality {
  const scores = countScores(contrast);
  const common = { requests: totals.covered, scores };
  if (!isMeasured(totals, contrast)) {
    const needed = Math.max(MIN_SCORES, TYPICAL_SCORES_NEEDED - scores);
    const unknown = { chosen: believedDefault, default: believedDefault, difference_sd: UNMEASURED_SD };
    return { ...common, ...unknown, measured: false, scores_needed: needed };
  }
  const { gain, sd } = estimateGain(totals, contrast, contrast);
  const difference = clamp(gain, -1, 1);
  const servedQuality = totals.level.score / totals.level.weight;
  const defaultQuality = servedQuality - estimateGain(totals, totals.served, totals.served).gain;
  // Noise can put a level outside the scale. Moving both levels preserves their difference.
  const baseline = clamp(defaultQuality, Math.max(0, -difference), Math.min(1, 1 - difference));
  const estimate = { chosen: baseline + difference, default: baseline, difference_sd: sd };
  return { ...common, ...estimate, measured: true, scores_needed: countNeededScores(scores, { gain, sd }) };
}

/**
 * Returns the further scores after which the gain would be two standard deviations, which fall with 1 / sqrt(scores).
 */
function countNeededScores(scores: number, { gain, sd }: Gain): number {
  const growthFactor = ((2 * sd) / Math.max(Math.abs(gain), SMALLEST_USEFUL_GAIN)) ** 2;
  return Math.max(0, Math.ceil(scores * (growthFactor - 1)));
}

/** Returns the bill with `policy` as a multiple of the default model's, given that multiple for the served models. */
const forecastCostRatio = (totals: GainTotals, policy: Policy, servedRatio: number): number =>
  Math.max(0, servedRatio + (policy.extraUsd - totals.served.extraUsd) / totals.defaultUsd);

/** Forecasts the gain under the ceilings that would change routing, lowest first, and then without a ceiling. */
function forecastCeilings(totals: GainTotals, servedRatio: number): Forecast[] {
  if (!isMeasured(totals, totals.routed)) return [];
  const curve = buildCostCurve(totals, servedRatio);
  const limited = FORECAST_CEILINGS.flatMap((ceiling) => interpolateCeiling(curve, ceiling) ?? []);
  const unlimited = curve[0];
  return [
    ...limited,
    { max_cost_ratio: null, cost_ratio: unlimited.ratio, gain: unlimited.gain, gain_sd: unlimited.sd },
  ];
}

/** Lists the policies that a falling ceiling would lead to, starting with routing without a ceiling. */
function buildCostCurve(totals: GainTotals, servedRatio: number): CurvePoint[] {
  const policies = totals.alternatives.map((policy) => ({
    ratio: forecastCostRatio(totals, policy, servedRatio),
    isBelievedWorse: policy.believedGain < 0,
    ...estimateGain(totals, totals.routed, policy),
  }));
  // Under a ceiling near 1, a node explores less and stays on the default model, instead of moving to worse models.
  const useful = policies.filter(({ ratio, isBelievedWorse }, i) => i === 0 || ratio < 1 || !isBelievedWorse);
  const startsAboveDefault = useful[0].ratio > 1;
  const everySavingIsWorse = useful.every(({ ratio, isBelievedWorse }) => ratio > 1 || isBelievedWorse);
  if (!startsAboveDefault || !everySavingIsWorse) return useful;
  const defaultModel: CurvePoint = { ratio: 1, gain: 0, sd: 0 };
  return [...useful.filter(({ ratio }) => ratio > 1), defaultModel, ...useful.filter(({ ratio }) => ratio < 1)];
}

/** Returns undefined if no policy meets the ceiling, or if routing meets it anyway. */
function interpolateCeiling(curve: readonly CurvePoint[], ceiling: number): Forecast | undefined {
  const firstWithin = curve.findIndex(({ ratio }) => ratio <= ceiling);
  if (firstWithin <= 0) return undefined;
  // A node meets a ceiling between two points by alternating between their policies.
  const below = curve[firstWithin];
  const above = curve[firstWithin - 1];
  const share = (ceiling - below.ratio) / (above.ratio - below.ratio);
  const gain = below.gain + share * (above.gain - below.gain);
  const sd = below.sd + share * (above.sd - below.sd);
  return { max_cost_ratio: ceiling, cost_ratio: ceiling, gain, gain_sd: sd };
}
