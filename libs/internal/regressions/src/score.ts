/**
 * Compares a window of recent rounds with the baseline before it (docs/design/regressions.md, "The rule").
 *
 * The limits are tuned on recorded traffic. With an assumed variance of 1/8 instead of 1/6 for a comparison, false
 * alarms exceeded a tenth of four-week runs with three watched models, and with 300 gateways. The baseline omits
 * earlier regressions, so an unsteady model is compared with its best rounds, and its small falls must also be below
 * the recent median.
 */
import { clamp } from '@secagg/schema/internal';
import { hasSteadyMedian } from './median-shift';
import { addTotals, getNoiseVariance, getRequestVariance, hasTraffic, type Measure, type Totals } from './totals';

export const WINDOWS: readonly number[] = [1, 2, 4, 8, 16];
export const MAX_WINDOW = 16;
export const BASELINE_ROUNDS = 28;
/** The shortest baseline and one round to test. */
export const REQUIRED_ROUNDS = 7;
/** The number of rounds that one application of the rule reads. */
export const LOOKBACK_ROUNDS = BASELINE_ROUNDS + MAX_WINDOW;

/** The standard errors by which a count must exceed zero. Pure noise passes both tests with a probability of 4e-10. */
export const BASELINE_COUNT_ERRORS = 5;
export const WINDOW_COUNT_ERRORS = 3;

const COMPARISON_THRESHOLD = 3.5;
/** The allowed probability of any false alarm outside the comparisons in 28 rounds. */
const FAMILY_ERROR_RATE = 0.02;

/** Mean latency follows the length of the members' answers, so its error is at least this fraction of the mean. */
const MIN_LATENCY_ERROR = 0.15;
/** Limits the unexplained standard deviation of a round's success rate, so that earlier dips cannot hide an outage. */
const MAX_SUCCESS_SPREAD = 0.02;

/** One task of a model or, for comparisons, one rival. */
export interface Stratum {
  readonly name: string;
  /** One element per round of the table. Undefined if the round has no usable value. */
  readonly points: readonly (Totals | undefined)[];
}

export interface Baseline {
  /** `variance` is that of the stratum's sum, from noise and sampling. */
  readonly strata: readonly { name: string; mean: number; count: number; variance: number }[];
  readonly rounds: number;
  /** The variance per request that noise and sampling do not explain. */
  readonly extra: number;
  /** The factor by which autocorrelation increases the variance of a long window. */
  readonly inflation: number;
}

export interface Fall {
  /** Positive if the model became worse. */
  readonly value: number;
  readonly error: number;
  /** The baseline's mean for the window's mix of strata. */
  readonly expected: number;
}

export interface Finding {
  readonly baseline: Baseline;
  readonly fall: Fall;
  readonly score: number;
  /** The position of the window's first round. */
  readonly from: number;
}

/** The baseline of a regression that has ended, for windows that start at position `from` or later. */
export interface FrozenBaseline {
  readonly baseline: Baseline;
  readonly from: number;
}

/** Returns the smallest standard error of a fall, so that a huge fleet raises no alarm for a negligible change. */
export function getMinError(measure: Measure, mean: number): number {
  if (measure === 'comparison') return 0;
  return measure === 'latency' ? MIN_LATENCY_ERROR * mean : 0.001;
}

/** Fits the rounds before position `to`. Returns undefined if no stratum has enough rounds and traffic. */
export function fitBaseline(measure: Measure, all: readonly Stratum[], to: number): Baseline | undefined {
  const from = Math.max(0, to - BASELINE_ROUNDS);
  const residuals = new Array<number>(BASELINE_ROUNDS).fill(0);
  const strata: Baseline['strata'][number][] = [];
  let rounds = 0;
  let count = 0;
  let explained = 0;
  for (const { name, points } of all) {
    const totals = addTotals(points, from, to);
    let present = 0;
    for (let i = from; i < to; i++) if (points[i]) present++;
    if (present < REQUIRED_ROUNDS - 1 || !hasTraffic(totals, BASELINE_COUNT_ERRORS)) continue;
    const mean = totals.sum / totals.count;
    for (let i = from; i < to; i++) {
      const point = points[i];
      if (point) residuals[i - from] += point.sum - mean * point.count;
    }
    const variance = getNoiseVariance(totals, mean) + totals.count * getRequestVariance(measure, mean);
    strata.push({ name, mean, count: totals.count, variance });
    rounds = Math.max(rounds, present);
    count += totals.count;
    explained += variance;
  }
  if (strata.length === 0) return undefined;
  let spread = 1e-12;
  let lagged = 0;
  for (let i = 0; i < residuals.length; i++) {
    spread += residuals[i] ** 2;
    if (i > 0) lagged += residuals[i] * residuals[i - 1];
  }
  const correlation = clamp(lagged / spread, 0, 0.999);
  const maxExtra = measure === 'success' ? (MAX_SUCCESS_SPREAD ** 2 * count) / rounds : Infinity;
  const extra = clamp((spread - explained) / count, 0, maxExtra);
  return { strata, rounds, extra, inflation: (1 + correlation) / (1 - correlation) };
}

/**
 * Measures the fall in the rounds from position `from`. Each stratum is compared with its own baseline, so a change in
 * the mix of tasks is no fall. Returns undefined if the window has too little traffic.
 */
export function measureFall(
  measure: Measure,
  strata: readonly Stratum[],
  baseline: Baseline,
  from: number,
): Fall | undefined {
  const { extra, inflation } = baseline;
  const byName = new Map(strata.map(({ name, points }) => [name, points]));
  let sum = 0;
  let expected = 0;
  let count = 0;
  let countVariance = 0;
  let variance = 0;
  for (const before of baseline.strata) {
    const points = byName.get(before.name);
    if (!points) continue;
    const recent = addTotals(points, from);
    const mean = hasTraffic(recent, WINDOW_COUNT_ERRORS) ? recent.sum / recent.count : before.mean;
    const sampling = Math.max(0, recent.count) * (getRequestVariance(measure, before.mean, mean) + extra);
    variance += (getNoiseVariance(recent, before.mean) + sampling) * Math.min(points.length - from, inflation);
    const baselineVariance = (before.variance + extra * before.count) * Math.min(baseline.rounds, inflation);
    variance += baselineVariance * (recent.count / before.count) ** 2;
    sum += recent.sum;
    expected += before.mean * recent.count;
    count += recent.count;
    countVariance += recent.countVariance;
  }
  if (!hasTraffic({ count, countVariance }, WINDOW_COUNT_ERRORS)) return undefined;
  const value = (measure === 'latency' ? sum - expected : expected - sum) / count;
  const error = Math.max(Math.sqrt(variance) / count, getMinError(measure, expected / count));
  return { value, error, expected: expected / count };
}

/**
 * Returns the degrees of freedom of the variance, of which only `extra` is estimated (Satterthwaite's approximation).
 * Comparisons need no such correction, because their threshold was calibrated without one.
 */
function getDegrees(measure: Measure, { strata, extra, rounds }: Baseline): number {
  if (measure === 'comparison' || extra === 0) return Infinity;
  const known = strata.reduce((sum, { variance }) => sum + variance, 0);
  const estimated = strata.reduce((sum, { count }) => sum + extra * count, 0);
  return (rounds - 1) * (1 + known / estimated) ** 2;
}

/** Converts Student's t into a normal score with about the same tail probability. */
const toScore = (t: number, degrees: number): number =>
  degrees === Infinity ? t : Math.sign(t) * Math.sqrt(degrees * Math.log1p((t * t) / degrees));

/** Returns the number of standard errors at which a fall from this baseline reaches a score. */
export function getRequiredErrors(measure: Measure, baseline: Baseline, score: number): number {
  const degrees = getDegrees(measure, baseline);
  return degrees === Infinity ? score : Math.sqrt(degrees * Math.expm1((score * score) / degrees));
}

/** Returns whether the mean latency rose from position `from` without the median. */
function isWorkloadChange(strata: readonly Stratum[], { baseline, score, from }: Finding): boolean {
  // No measure has a lower threshold, so such a score raises no alarm.
  if (score < COMPARISON_THRESHOLD) return false;
  const names = new Set(baseline.strata.map(({ name }) => name));
  const start = Math.max(0, from - BASELINE_ROUNDS);
  const tasks = strata
    .filter(({ name }) => names.has(name))
    .map(({ points }) => ({ baseline: points.slice(start, from), window: points.slice(from) }));
  return hasSteadyMedian(tasks);
}

/**
 * Returns the window with the highest score, or undefined if none can be tested.
 * @param frozen is used if a long regression has left too few healthy rounds for a new baseline
 */
export function scoreFall(
  measure: Measure,
  strata: readonly Stratum[],
  frozen?: FrozenBaseline,
  windows = WINDOWS,
): Finding | undefined {
  let best: Finding | undefined;
  for (const window of windows) {
    const from = (strata.at(0)?.points.length ?? 0) - window;
    const baseline =
      fitBaseline(measure, strata, from) ?? (frozen && from >= frozen.from ? frozen.baseline : undefined);
    const fall = baseline && measureFall(measure, strata, baseline, from);
    if (!baseline || !fall) continue;
    const score = toScore(fall.value / fall.error, getDegrees(measure, baseline));
    const finding = { baseline, fall, score, from };
    if (measure === 'latency' && isWorkloadChange(strata, finding)) continue;
    if (!best || score > best.score) best = finding;
  }
  return best;
}

/**
 * Returns the score that raises an alarm. Outside the comparisons, this is a Bonferroni bound over three measures of
 * every model and model–task pair, all windows and 28 rounds. It solves `density(z) / z = p` by iteration.
 */
export function getThreshold(measure: Measure, modelsAndPairs: number): number {
  if (measure === 'comparison') return COMPARISON_THRESHOLD;
  const probability = FAMILY_ERROR_RATE / (3 * modelsAndPairs * WINDOWS.length * BASELINE_ROUNDS);
  let score = 5;
  for (let i = 0; i < 4; i++) score = Math.sqrt(-2 * Math.log(probability * score * Math.sqrt(2 * Math.PI)));
  return score;
}
