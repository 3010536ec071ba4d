/** Estimates the smallest loss that the rule detects within a week in about 80% of cases. */
import { type FieldSpec } from '@secagg/schema';
import { DAY_MS, toComparisonField } from '@secagg/schema/internal';
import {
  BASELINE_ROUNDS,
  fitBaseline,
  getMinError,
  getRequiredErrors,
  getThreshold,
  MAX_WINDOW,
  type Stratum,
} from './score';
import { type Table } from './series';
import { getRequestVariance, type Measure } from './totals';

/** The 80th percentile of the normal distribution. */
const POWER_ERRORS = 0.84;
/** Calibrated with the study. It covers absent members, aborted rounds, and variance that the rule overestimates. */
const PLAN_ALLOWANCE = 1.25;
/** With the study's judges, the net win rate falls by this much for each unit of correct answers that is lost. */
const JUDGE_SENSITIVITY = 0.63;
const ASSUMED = { comparisonsPerDay: 50, requestsPerDay: 4000, successRate: 0.95 };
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
  const intervals = rounds.slice(1).map(({ timeMs }, i) => timeMs - rounds[i].timeMs);
  const window = getWeeklyWindow(intervals.sort((a, b) => a - b)[intervals.length >> 1]);
  const count = baseline.strata.reduce((sum, stratum) => sum + stratum.count, 0);
  const variance = baseline.strata.reduce((sum, stratum) => sum + stratum.variance, baseline.extra * count);
  const factor = Math.min(1, baseline.inflation / window) + Math.min(1, baseline.inflation / baseline.rounds);
  const mean = baseline.strata.reduce((sum, stratum) => sum + stratum.mean * stratum.count, 0) / count;
  const error = Math.max(Math.sqrt(variance * baseline.rounds * factor) / count, getMinError(measure, mean));
  const change = (getRequiredErrors(measure, baseline, table.threshold) + POWER_ERRORS) * error;
  return window > 0 && change < 1 ? change * table.scale : null;
}

interface FleetPlan {
  readonly routers: number;
  /** With fewer than two watched models, the estimate is for success rates. */
  readonly watchedModels: number;
  readonly models: number;
  readonly tasks: number;
  readonly fields: readonly FieldSpec[];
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

function estimatePoints(plan: FleetPlan, measure: DetectionEstimate['measure']): number | null {
  const { watchedModels, models, tasks } = plan;
  const { names, mean, strata, daily, scale } =
    measure === 'comparison'
      ? {
          names: ['quality', 'quality_samples'],
          mean: 0.5,
          strata: watchedModels - 1,
          daily: (2 * ASSUMED.comparisonsPerDay) / watchedModels,
          scale: 2,
        }
      : {
          names: ['successes', 'samples'],
          mean: ASSUMED.successRate,
          strata: tasks,
          daily: ASSUMED.requestsPerDay / models,
          scale: 1,
        };
  const fields = plan.fields.map((field) => toComparisonField(field) ?? field);
  const [sums, counts] = names.map((name) => fields.find((field) => field.name === name));
  if (!sums || !counts) return null;
  const noise = plan.noiseVariance * (sums.scale ** -2 + ((mean - sums.centre_units / sums.scale) / counts.scale) ** 2);
  const count = (plan.routers * daily * plan.intervalMs) / DAY_MS;
  const variance = (strata * noise + count * getRequestVariance(measure, mean)) / count ** 2;
  const error = Math.sqrt(variance * (1 / getWeeklyWindow(plan.intervalMs) + 1 / BASELINE_ROUNDS));
  const errors = PLAN_ALLOWANCE * (getThreshold(measure, models * (tasks + 1)) + POWER_ERRORS);
  const points = toPoints(measure, scale * errors * Math.max(error, getMinError(measure, mean)));
  return points < 100 ? Number(points.toPrecision(2)) : null;
}

/** Estimates the detectable loss of a fleet that has no rounds yet. */
export function estimateDetection(plan: FleetPlan): DetectionEstimate {
  const measure = plan.watchedModels >= 2 ? 'comparison' : 'success';
  const points = estimatePoints(plan, measure);
  const singleGatewayPoints = estimatePoints({ ...plan, routers: 1, noiseVariance: 0, intervalMs: DAY_MS }, measure);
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
