/**
 * Estimates the smallest loss that the rule detects within a week in about 80% of cases. As in any power calculation:
 *
 *     detectable change = (standard errors that raise an alarm + POWER_ERRORS) × standard error of a week's fall
 *
 * A running fleet takes the standard error from its baseline. A planned fleet takes it from assumed traffic.
 */
import { type FieldSpec } from '@secagg/schema';
import { toComparisonField } from '@secagg/schema/internal/layout/fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type Baseline, countBaselineRequests, fitBaseline } from './baseline';
import { getMinError } from './fall';
import { getRequiredErrors, getThreshold } from './score';
import { type Table } from './series';
import { type RoundTime } from './summary';
import { getRequestVariance, type Measure, type Stratum } from './totals';
import { BASELINE_ROUNDS, MAX_WINDOW } from './windows';

/** The 80th percentile of the normal distribution. */
const POWER_ERRORS = 0.84;
/** Calibrated with the study. It covers absent members, aborted rounds, and variance that the rule overestimates. */
const PLAN_ALLOWANCE = 1.25;
/** With the study's judges, the net win rate falls by this much for each unit of correct answers that is lost. */
const JUDGE_SENSITIVITY = 0.63;
/** The requests that each gateway of a planned fleet is assumed to report per day. */
export const ASSUMED_DAILY_REQUESTS = 4000;
const ASSUMED = { comparisonsPerDay: 50, requestsPerDay: ASSUMED_DAILY_REQUESTS, successRate: 0.95 };
/** A smaller advantage over one gateway is within the error of the estimate. */
const CLEAR_ADVANTAGE = 0.8;

/** Converts a reported change into percentage points of the measure or, for comparisons, of correct answers. */
export const toPoints = (measure: Measure, change: number): number =>
  (100 * change) / (measure === 'comparison' ? JUDGE_SENSITIVITY : 1);

/** Returns the length of the longest window that fits into a week. */
const getWeeklyWindow = (intervalMs: number): number =>
  Math.min(MAX_WINDOW, Math.floor((7.5 * DAY_MS) / Math.max(1, intervalMs)));

/** Returns the detectable change of a series from its published rounds, or null if no change is detectable. */
export function findDetectableChange(table: Table, strata: readonly Stratum[]): number | null {
  const { measure, rounds } = table;
  const baseline = fitBaseline(measure, strata, rounds.length);
  if (!baseline) return null;
  const window = getWeeklyWindow(findMedianInterval(rounds));
  const error = predictFallError(measure, baseline, window);
  const change = (getRequiredErrors(measure, baseline, table.threshold) + POWER_ERRORS) * error;
  return window > 0 && change < 1 ? change * table.scale : null;
}

function findMedianInterval(rounds: readonly RoundTime[]): number {
  const intervals = rounds.slice(1).map(({ timeMs }, i) => timeMs - rounds[i].timeMs);
  intervals.sort((a, b) => a - b);
  return intervals[Math.floor(intervals.length / 2)];
}

/**
 * Predicts the standard error of a fall in a window whose rounds resemble those of the baseline. If the baseline's sum
 * over R rounds and N requests has the variance V, the mean of one round has the variance V R / N². The mean of k
 * rounds has min(1, inflation / k) times that variance, and the variances of the window and the baseline add up.
 */
function predictFallError(measure: Measure, baseline: Baseline, window: number): number {
  const { strata, rounds, extra, inflation } = baseline;
  const requests = countBaselineRequests(strata);
  const variance = strata.reduce((sum, stratum) => sum + stratum.variance, extra * requests);
  const factor = Math.min(1, inflation / window) + Math.min(1, inflation / rounds);
  const mean = strata.reduce((sum, stratum) => sum + stratum.mean * stratum.count, 0) / requests;
  return Math.max(Math.sqrt(variance * rounds * factor) / requests, getMinError(measure, mean));
}

interface FleetPlan {
  readonly routers: number;
  /** With fewer than two watched models, the estimate is for success rates. */
  readonly watchedModels: number;
  readonly models: number;
  readonly tasks: number;
  readonly fields: readonly FieldSpec[];
  /** The most requests of one gateway and model–task pair that a round counts. By default, there is no limit. */
  readonly requestsPerPair?: number | undefined;
  /** The noise variance of one coordinate of the fleet's sum, in squared units. */
  readonly noiseVariance: number;
  readonly intervalMs: number;
}

interface DetectionEstimate {
  readonly measure: 'comparison' | 'success';
  /** Percentage points of correct answers, or of the success rate. Null if no loss is detectable within a week. */
  readonly points: number | null;
  /** The same for one gateway that applies the rule daily to its own data, without noise. */
  readonly singleGatewayPoints: number | null;
  readonly beatsOneGateway: boolean;
  readonly assumptions: string;
}

/** The assumed traffic of one model. */
interface AssumedSeries {
  /** The names of the layout's fields for the sum and for its count. */
  readonly sumName: string;
  readonly countName: string;
  readonly mean: number;
  readonly strata: number;
  /** The values that each gateway contributes per day. */
  readonly dailyCount: number;
  /** Converts a change in the mean to the reported unit. */
  readonly scale: number;
}

function assumeSeries(
  { watchedModels, models, tasks, requestsPerPair = Infinity, intervalMs }: FleetPlan,
  measure: DetectionEstimate['measure'],
): AssumedSeries {
  if (measure === 'success') {
    const dailyCount = Math.min(ASSUMED.requestsPerDay / models, (tasks * requestsPerPair * DAY_MS) / intervalMs);
    return {
      sumName: 'successes',
      countName: 'samples',
      mean: ASSUMED.successRate,
      strata: tasks,
      dailyCount,
      scale: 1,
    };
  }
  // Each comparison counts for two models.
  const dailyCount = (2 * ASSUMED.comparisonsPerDay) / watchedModels;
  return {
    sumName: 'quality',
    countName: 'quality_samples',
    mean: 0.5,
    strata: watchedModels - 1,
    dailyCount,
    scale: 2,
  };
}

function estimatePoints(plan: FleetPlan, measure: DetectionEstimate['measure']): number | null {
  const { sumName, countName, mean, strata, dailyCount, scale } = assumeSeries(plan, measure);
  const fields = plan.fields.map((field) => toComparisonField(field) ?? field);
  const sumField = fields.find(({ name }) => name === sumName);
  const countField = fields.find(({ name }) => name === countName);
  if (!sumField || !countField) return null;

  // In each stratum, `sum - mean × count` has the noise of the centred sum, and that of `(mean - centre) × count`.
  const centre = sumField.centre_units / sumField.scale;
  const noiseVariance = plan.noiseVariance * (sumField.scale ** -2 + ((mean - centre) / countField.scale) ** 2);
  const countPerRound = (plan.routers * dailyCount * plan.intervalMs) / DAY_MS;
  const roundVariance =
    (strata * noiseVariance + countPerRound * getRequestVariance(measure, mean)) / countPerRound ** 2;
  const fallVariance = roundVariance * (1 / getWeeklyWindow(plan.intervalMs) + 1 / BASELINE_ROUNDS);
  const fallError = Math.max(Math.sqrt(fallVariance), getMinError(measure, mean));

  const threshold = getThreshold(measure, plan.models * (plan.tasks + 1));
  const requiredErrors = PLAN_ALLOWANCE * (threshold + POWER_ERRORS);
  const points = toPoints(measure, scale * requiredErrors * fallError);
  return points < 100 ? Number(points.toPrecision(2)) : null;
}

/** Estimates the detectable loss of a fleet that has no rounds yet. */
export function estimateDetection(plan: FleetPlan): DetectionEstimate {
  const measure = plan.watchedModels >= 2 ? 'comparison' : 'success';
  const points = estimatePoints(plan, measure);
  const alone = { ...plan, routers: 1, requestsPerPair: undefined, noiseVariance: 0, intervalMs: DAY_MS };
  const singleGatewayPoints = estimatePoints(alone, measure);
  const traffic =
    measure === 'comparison'
      ? `${ASSUMED.comparisonsPerDay} comparisons per gateway and day, a judge that is right 80% of the time`
      : `${ASSUMED.requestsPerDay} requests per gateway and day, spread evenly over the models, a steady success rate of ${100 * ASSUMED.successRate}%`;
  return {
    measure,
    points,
    singleGatewayPoints,
    beatsOneGateway: points !== null && points < CLEAR_ADVANTAGE * (singleGatewayPoints ?? Infinity),
    assumptions: `This holds in about 80% of cases, and assumes ${traffic}, and ${BASELINE_ROUNDS} rounds of baseline.`,
  };
}
