/** Measures how often a fleet detects a degraded model, and how often it raises a false alarm. */
import { estimateDetection } from '@secagg/regressions/plan';
import { buildRegressionReport } from '@secagg/regressions/report';
import { hashSeed, shuffle, uniform } from '@secagg/test-support/random';
import { createOwnersLayout, planOwnersShare } from '@secagg/sandbox/regressions/owners-fleet';
import { RegressionSimulation } from '@secagg/sandbox/regressions/regression-simulation';
import {
  createComparisons,
  createSignals,
  getAccuracy,
  type Outcomes,
  type Traffic,
} from '@secagg/sandbox/regressions/traffic';
import { getMean } from '@secagg/sandbox/statistics';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';

const BASELINE_ROUNDS = 28;
/** Each run draws its watched models from this many of the most accurate ones. */
const CANDIDATES = 9;
const DAILY_TURNOVER = 0.02;
const LATER_ROUNDS = 7;

type Moment = 'detection' | 'later';

interface StudyOptions {
  readonly routers: number;
  /** Zero for a fleet that sends only signals. */
  readonly watched: number;
  /** In percentage points. */
  readonly loss: number;
  readonly seeds: number;
}

/**
 * Returns the error of the latest alarm's start in published rounds, at its detection and seven rounds later. The error
 * is negative if the start is too early.
 * @param healthy the same fleet before the loss
 */
function measureStartErrors(
  fleet: RegressionSimulation,
  healthy: RegressionSimulation,
  loss: number,
): Record<Moment, number> {
  const alarm = fleet.state.episodes[fleet.state.episodes.length - 1];
  const { model, task, measure } = alarm;
  for (let i = 0; i < LATER_ROUNDS; i++) fleet.runRound({ loss });
  const later = fleet.state.episodes.findLast(
    (other) => other.model === model && other.measure === measure && (other.task ?? task) === task,
  );
  const countBefore = (limit: number): number => fleet.rounds.filter(({ round }) => round < limit).length;
  const lastHealthy = healthy.rounds[healthy.rounds.length - 1].round;
  const getError = ({ start, estimate }: typeof alarm): number =>
    countBefore((estimate?.start ?? start).round) - countBefore(lastHealthy + 1);
  return { detection: getError(alarm), later: getError(later ?? alarm) };
}

function runSeed(outcomes: Outcomes, { routers, watched, loss }: StudyOptions, seed: number) {
  const ranked = [...outcomes.models.keys()].sort((a, b) => getAccuracy(outcomes, b) - getAccuracy(outcomes, a));
  const models = shuffle(ranked.slice(0, CANDIDATES), uniform(hashSeed(`${seed}/models`))).map(
    (i) => outcomes.models[i],
  );
  const traffic =
    watched > 0 ? createComparisons(outcomes, models.slice(0, watched)) : createSignals(outcomes, models[0]);
  const fleet = RegressionSimulation.createRecommended(traffic, routers, `${seed}/baseline`);
  let earlyAlarms = 0;
  while (fleet.rounds.length < BASELINE_ROUNDS) earlyAlarms += fleet.runRound().length;
  const degraded = fleet.fork(`${seed}/degraded`);
  const alarm = degraded.runUntilAlarm(7, { loss: loss / 100 });
  const isRight = alarm?.models.every((model) => model === models[0]);
  const startErrors = isRight ? measureStartErrors(degraded, fleet, loss / 100) : undefined;
  const changing = fleet.fork(`${seed}/changing`);
  changing.grow(Math.floor(routers / 2));
  return {
    traffic,
    days: alarm && isRight ? alarm.days : Infinity,
    startErrors,
    isMisnamed: isRight === false,
    hasEarlyAlarm: earlyAlarms > 0,
    hasFalseAlarm: changing.runUntilAlarm(28, { turnover: DAILY_TURNOVER }) !== undefined,
    detectable: buildRegressionReport(fleet.rounds, fleet.state).detectable_loss?.points ?? Infinity,
  };
}

function estimateFromPlan(
  { keys, intervalMs }: Traffic,
  models: number,
  { routers, watched }: StudyOptions,
): number | null {
  const layout = createOwnersLayout(keys);
  const noiseVariance = routers === 1 ? 0 : routers * planOwnersShare(layout, routers);
  const catalogue = { watchedModels: watched, models, tasks: DEFAULT_TASKS.length, fields: layout.fields };
  return estimateDetection({ ...catalogue, routers, noiseVariance, intervalMs }).points;
}

function getFiniteMedian(values: number[]): number | null {
  const median = values.sort((a, b) => a - b)[values.length >> 1];
  return Number.isFinite(median) ? median : null;
}

/** A detection counts only if the first alarm after the loss names the degraded model and no other. */
export function measureRegressions(outcomes: Outcomes, options: StudyOptions): Record<string, number | null> {
  const runs = Array.from({ length: options.seeds }, (_, seed) => runSeed(outcomes, options, seed));
  const getShare = (test: (run: (typeof runs)[number]) => boolean): number => getMean(runs.map(test).map(Number));
  const averageStartError = (moment: Moment, transform: (error: number) => number): number | null => {
    const errors = runs.flatMap(({ startErrors }) => (startErrors ? transform(startErrors[moment]) : []));
    return errors.length > 0 ? getMean(errors) : null;
  };
  return {
    within_7_days: getShare(({ days }) => days <= 7),
    median_days: getFiniteMedian(runs.map(({ days }) => days)),
    start_bias_rounds: averageStartError('detection', (error) => error),
    start_error_rounds: averageStartError('detection', Math.abs),
    start_error_7_rounds_later: averageStartError('later', Math.abs),
    misnamed: getShare(({ isMisnamed }) => isMisnamed),
    false_alarms_28_days: getShare(({ hasFalseAlarm }) => hasFalseAlarm),
    false_alarms_first_28_rounds: getShare(({ hasEarlyAlarm }) => hasEarlyAlarm),
    planned_detectable_loss: estimateFromPlan(runs[0].traffic, outcomes.models.length, options),
    reported_detectable_loss: getFiniteMedian(runs.map(({ detectable }) => detectable)),
  };
}
