/**
 * Divides a measure's history into periods with clearly different levels (docs/design/adr/0288). Each day starts as a
 * period of its own. The two most similar neighbours are merged until all neighbours differ clearly.
 */
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';

export interface Sample {
  /** The times of the sample's first and last round. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly value: number;
  /** One standard error from noise and sampling. */
  readonly error: number;
  /** Whether the sample includes a carried value, which can make it longer than the history's step. */
  readonly isCarried?: boolean | undefined;
}

export interface Scale {
  /** Whether changes are ratios, which the rule compares as differences of logarithms. */
  readonly isRelative: boolean;
  /** The standard deviation of an unchanged model's true value from day to day. Unsteady values raise it. */
  readonly dailySpread: number;
}

export interface Level {
  readonly value: number;
  /** The period's first and last day, or week. */
  readonly first: Pick<Sample, 'fromMs' | 'toMs'>;
  readonly last: Pick<Sample, 'fromMs' | 'toMs'>;
}

export interface Levels {
  /** Oldest first. */
  readonly levels: readonly Level[];
  /**
   * The change in the last week that the rule finds in about 80% of cases: a difference, or the logarithm of a ratio.
   * Undefined if the history has only one day or one point.
   */
  readonly detectable: number | undefined;
  /** Present if the latest values differ from the rest of the last level, but not yet clearly. */
  readonly unconfirmed?: Unconfirmed | undefined;
}

export interface Unconfirmed {
  /** The last level without the values that differ. */
  readonly before: Level;
  /** The value of the latest point, or of the latest day if only that differs. */
  readonly latest: number;
}

/** Neighbours differ clearly if they are this many standard errors apart. An open row has up to six tested charts. */
const CLEAR_ERRORS = 4.5;
/** The latest value is worth a mention if it is this many standard errors from its level. */
const NOTABLE_ERRORS = 2.5;
/** A difference that remains unclear for more days than this is part of its level. */
const MAX_UNCONFIRMED_DAYS = 3;
/** The 90th percentile of the normal distribution. The rule finds fewer changes, because it estimates the errors. */
const POWER_ERRORS = 1.28;
/** This share of the daily spread does not average out, so that a long history claims no trivial change. */
const LASTING_SHARE = 0.25;
/** Fewer differences between days cannot separate their usual size from a change. */
const MIN_DIFFERENCES = 5;
/** The median of the absolute value of a standard normal variable. */
const NORMAL_MEDIAN = 0.6745;
/** Without this allowance, a day would sometimes include two daily rounds. */
const JITTER_MS = 5 * MINUTE_MS;

interface Period extends Level {
  /** The mean on the rule's scale. */
  readonly mean: number;
  /** The inverse of that mean's variance. */
  readonly weight: number;
  /** The mean standard error of the period's days. */
  readonly error: number;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** The rounds of one day share that day's prompts, so they are not independent evidence. */
function listDays(samples: readonly Sample[], { isRelative, dailySpread }: Scale): Period[] {
  const latestMs = samples[samples.length - 1].toMs;
  const byAge = new Map<number, Sample[]>();
  for (const sample of samples) {
    const age = Math.floor((latestMs - sample.toMs + JITTER_MS) / DAY_MS);
    byAge.set(age, [...(byAge.get(age) ?? []), sample]);
  }
  return [...byAge.values()].map((group) => {
    const span = { fromMs: group[0].fromMs, toMs: group[group.length - 1].toMs };
    const value = sum(group.map((sample) => sample.value)) / group.length;
    const error = Math.hypot(...group.map((sample) => sample.error)) / group.length;
    // A free model has no logarithm.
    const positive = Math.max(value, 2 * error, Number.EPSILON);
    // A carried value is as close to the noise as a single round, in which a hidden knot moves a percentile by more than its error.
    const days = group.some(({ isCarried }) => isCarried)
      ? 1
      : Math.max(1, Math.round((span.toMs - span.fromMs) / DAY_MS));
    const variance = (isRelative ? error / positive : error) ** 2 + dailySpread ** 2 / days;
    const mean = isRelative ? Math.log(positive) : value;
    return { first: span, last: span, value, error, mean, weight: 1 / variance };
  });
}

function merge(a: Period, b: Period): Period {
  const weight = a.weight + b.weight;
  const average = (field: 'value' | 'error' | 'mean'): number => (a.weight * a[field] + b.weight * b[field]) / weight;
  return {
    first: a.first,
    last: b.last,
    value: average('value'),
    error: average('error'),
    mean: average('mean'),
    weight,
  };
}

const getError = (a: Period, b: Period): number => Math.sqrt(1 / a.weight + 1 / b.weight);

/** Returns the factor by which the days vary more than assumed. A median ignores the few differences that are changes. */
function measureUnsteadiness(days: readonly Period[]): number {
  const scores = days.slice(1).map((day, i) => Math.abs(day.mean - days[i].mean) / getError(day, days[i]));
  if (scores.length < MIN_DIFFERENCES) return 1;
  return Math.max(1, scores.sort((a, b) => a - b)[(scores.length - 1) >> 1] / NORMAL_MEDIAN);
}

/** Removes a single day that lies between its neighbours, because it contains rounds from both sides of one change. */
const omitTransitions = (periods: readonly Period[]): Period[] =>
  periods.filter(({ first, last, mean }, i) => {
    if (first !== last || i === 0 || i === periods.length - 1) return true;
    return (mean - periods[i - 1].mean) * (periods[i + 1].mean - mean) < 0;
  });

/**
 * Finds a difference at the end of a level, which the level's mean would otherwise hide.
 * @param days The days of the last level.
 * @param point The latest sample, which is only a part of the latest day if there are several rounds a day.
 */
function findUnconfirmed(
  days: readonly Period[],
  point: Period,
  getScore: (a: Period, b: Period) => number,
): Unconfirmed | undefined {
  const splits = Array.from({ length: Math.min(MAX_UNCONFIRMED_DAYS, days.length >> 1) }, (_, i) => {
    const before = days.slice(0, -1 - i).reduce(merge);
    return { before, score: getScore(before, days.slice(-1 - i).reduce(merge)) };
  });
  const { before } = splits.sort((a, b) => b.score - a.score).at(0) ?? {};
  const latest = before && [point, days[days.length - 1]].find((period) => getScore(before, period) > NOTABLE_ERRORS);
  return latest && { before, latest: latest.value };
}

/** @param samples at least one, oldest first */
export function findLevels(samples: readonly Sample[], scale: Scale): Levels {
  const days = listDays(samples, scale);
  const unsteadiness = measureUnsteadiness(days);
  const getTotalError = (a: Period, b: Period): number =>
    unsteadiness * Math.hypot(getError(a, b), LASTING_SHARE * scale.dailySpread);
  // The logarithm of a free model's cost reflects only its error, which changes with the traffic.
  const isZero = ({ value, error }: Period): boolean => scale.isRelative && value <= 2 * error;
  const getScore = (a: Period, b: Period): number =>
    isZero(a) && isZero(b) ? 0 : Math.abs(a.mean - b.mean) / getTotalError(a, b);

  const periods = [...days];
  while (periods.length > 1) {
    const scores = periods.slice(1).map((next, i) => getScore(next, periods[i]));
    const index = scores.indexOf(Math.min(...scores));
    if (scores[index] > CLEAR_ERRORS) break;
    periods.splice(index, 2, merge(periods[index], periods[index + 1]));
  }
  const levels = omitTransitions(periods);
  if (days.length === 1) return { levels, detectable: undefined };

  const weekStartMs = days[days.length - 1].last.toMs - 7 * DAY_MS + JITTER_MS;
  const split = Math.max(
    days.length >> 1,
    days.findIndex(({ last }) => last.toMs > weekStartMs),
  );
  const error = getTotalError(days.slice(0, split).reduce(merge), days.slice(split).reduce(merge));
  const lastDays = days.filter(({ first }) => first.fromMs >= levels[levels.length - 1].first.fromMs);
  const unconfirmed = findUnconfirmed(lastDays, listDays(samples.slice(-1), scale)[0], getScore);
  return { levels, detectable: (CLEAR_ERRORS + POWER_ERRORS) * error, unconfirmed };
}
