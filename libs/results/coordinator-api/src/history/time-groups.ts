/** Divides a history's rounds into single rounds, days or weeks, and finds the pauses between them. */
import { MAX_POOLED_ROUNDS } from '@secagg/schema/internal/layout/pool-rounds';
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type MeasureHistory } from './schema';

export type Step = MeasureHistory['step'];

/** A pause has no rounds, and lasts from the round before it to the round after it. */
export interface TimeGroup<Round> {
  readonly fromMs: number;
  readonly toMs: number;
  /** Latest first. */
  readonly sources: readonly Round[];
}

export interface Timed {
  readonly timeMs: number;
  /** Present if the round opened a carried value. It is the time of the first round of that value's span. */
  readonly carriedFromMs?: number;
}

/** Without this allowance, a day would sometimes include two daily rounds. The table of models has the same one. */
const JITTER_MS = 5 * MINUTE_MS;
/** One missing round doubles the usual interval. */
const PAUSE_INTERVALS = 1.75;
/** The usual interval comes from this many intervals on each side, because a fleet can change its schedule. */
const NEARBY_INTERVALS = 4;

/** Returns the median of the intervals around the one between `rounds[index - 1]` and `rounds[index]`. */
function findUsualInterval(rounds: readonly Timed[], index: number): number {
  const nearby = rounds.slice(Math.max(0, index - 1 - NEARBY_INTERVALS), index + 1 + NEARBY_INTERVALS);
  const intervals = nearby.slice(1).map(({ timeMs }, i) => nearby[i].timeMs - timeMs);
  return intervals.sort((a, b) => a - b)[(intervals.length - 1) >> 1] ?? 0;
}

const LENGTHS_MS = { round: 0, day: DAY_MS, week: 7 * DAY_MS };

const findAge = (round: Timed, latest: Timed, step: Step): number =>
  Math.floor((latest.timeMs - round.timeMs + JITTER_MS) / LENGTHS_MS[step]);

/**
 * Counts the days or weeks that have a round. One that has too many rounds to pool has several groups, but counts once.
 * @param rounds latest first
 */
export const countPeriods = (rounds: readonly Timed[], step: 'day' | 'week'): number =>
  new Set(rounds.map((round) => findAge(round, rounds[0], step))).size;

/**
 * Counts days and weeks back from the latest round, so that the latest one has as many peak hours as the others. A
 * carried value replaces the rounds of its span. It has a group of its own if that span is at least half of the step.
 * @param rounds latest first
 * @returns the groups, oldest first
 */
export function groupByTime<Round extends Timed>(rounds: readonly Round[], step: Step): TimeGroup<Round>[] {
  const getAge = (round: Timed): number => findAge(round, rounds[0], step);
  const isLong = ({ timeMs, carriedFromMs = timeMs }: Timed): boolean => timeMs - carriedFromMs >= LENGTHS_MS[step] / 2;
  const groups: { fromMs: number; toMs: number; sources: Round[] }[] = [];
  for (const [index, round] of rounds.entries()) {
    const { timeMs, carriedFromMs: fromMs = timeMs } = round;
    const later = groups.at(-1);
    if (later && timeMs >= (later.sources[later.sources.length - 1].carriedFromMs ?? Infinity)) continue;
    const ageDifference = later && step !== 'round' ? getAge(round) - getAge(later.sources[0]) : undefined;
    const isAlone = isLong(round) || (later && isLong(later.sources[0]));
    if (later && ageDifference === 0 && !isAlone && later.sources.length < MAX_POOLED_ROUNDS) {
      later.sources.push(round);
      later.fromMs = fromMs;
      continue;
    }
    const pauseMs = Math.max(LENGTHS_MS[step], PAUSE_INTERVALS * findUsualInterval(rounds, index));
    if (later && later.fromMs - timeMs > pauseMs) groups.push({ fromMs: timeMs, toMs: later.fromMs, sources: [] });
    groups.push({ fromMs, toMs: timeMs, sources: [round] });
  }
  return groups.reverse();
}
