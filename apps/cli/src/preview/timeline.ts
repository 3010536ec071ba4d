/** Determines the time that the logs cover, and assigns each call to one of the latest week's rounds. */
import { clamp } from '@secagg/schema/internal/clamp';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { isWithinDays, MAX_POOLED_ROUNDS } from '@secagg/schema/internal/layout/pool-rounds';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { CommandError } from '../base/output';
import { drawNumber } from './draws';
import { type RouterLog } from './read-logs';

const WEEK_DAYS = 7;
/** The longest span of a carried value. One more week shows which values need it. */
const CARRIED_WEEKS = 4;
/** A log starts with its first call and ends with its last, so it is slightly shorter than the time that it covers. */
const MISSING_SHARE = 0.1;
const COVERS_HINT = 'state how long each log covers, such as --covers 7d';
export const DIRECTORY_HINT = 'put the files of one router in a directory, and pass one directory for each router';

export interface Timeline {
  readonly coveredMs: number;
  /** The end of the time that all logs cover. Undefined if the user has stated the length, so that times are ignored. */
  readonly endMs: number | undefined;
}

/** The rounds whose sums a week's table pools. */
export interface Week extends Timeline {
  readonly periodMs: number;
  readonly rounds: number;
  /** The number of rounds if the logs were long enough. */
  readonly fullRounds: number;
  /** The number of rounds that the logs fill, as far as the week's result can include them. */
  readonly loggedRounds: number;
  /** The number of rounds that lead to the week's result. The earlier ones repeat the logs if necessary. */
  readonly simulatedRounds: number;
  /** The number of times that each call counts. It exceeds 1 if the logs are shorter than one period. */
  readonly repeats: number;
}

export const getSpan = ({ range }: RouterLog): number => (range ? range.lastMs - range.firstMs : 0);
export const exceedsLength = (log: RouterLog, lengthMs: number): boolean =>
  getSpan(log) > (1 + MISSING_SHARE) * lengthMs;
const countPeriods = (coveredMs: number, periodMs: number): number => Math.floor(coveredMs / periodMs + MISSING_SHARE);

/**
 * @param statedMs the value of `--covers`
 * @throws CommandError if the logs' own times do not cover a period, contradict the stated length, or show that
 * several files are parts of one log
 */
export function findTimeline(logs: readonly RouterLog[], periodMs: number, statedMs: number | undefined): Timeline {
  rejectConsecutiveFiles(logs);
  if (statedMs !== undefined) {
    // A log in which only some calls have a time cannot do without the option, so the report only warns about it.
    const longer = logs.find((log) => log.account.untimed === 0 && exceedsLength(log, statedMs));
    if (!longer) return { coveredMs: statedMs, endMs: undefined };
    throw new CommandError(
      `the calls in ${longer.path} span ${formatDuration(getSpan(longer), 'nearest')}, but --covers states only ` +
        `${formatDuration(statedMs)}; correct or omit that option`,
    );
  }

  const period = `a period of ${formatDuration(periodMs)}`;
  for (const log of logs) {
    const { untimed, counted } = log.account;
    if (untimed > 0)
      throw new CommandError(`${untimed} of ${counted} calls in ${log.path} have no time; ${COVERS_HINT}`);
    if (countPeriods(getSpan(log), periodMs) === 0)
      throw new CommandError(
        `the calls in ${log.path} span ${formatDuration(getSpan(log), 'nearest')}, which is less than ${period}; ${COVERS_HINT}`,
      );
  }
  const starts = logs.map(({ range }) => range?.firstMs as number);
  const ends = logs.map(({ range }) => range?.lastMs as number);
  const [startMs, endMs] = [Math.max(...starts), Math.min(...ends)];
  if (countPeriods(endMs - startMs, periodMs) > 0) return { coveredMs: endMs - startMs, endMs };
  throw new CommandError(
    `the logs overlap for less than ${period}, because ${logs[starts.indexOf(startMs)].path} starts at ` +
      `${new Date(startMs).toISOString()} and ${logs[ends.indexOf(endMs)].path} ends at ${new Date(endMs).toISOString()}; ` +
      `export the same days, or ${COVERS_HINT}`,
  );
}

/** Rotated files would pass for routers that all have the same traffic, and the report would not call that a best case. */
function rejectConsecutiveFiles(logs: readonly RouterLog[]): void {
  const files = logs.filter((log) => !log.isDirectory && log.range !== undefined);
  for (const earlier of files) {
    const { firstMs, lastMs } = earlier.range!;
    const later = files.find(({ range }) => {
      const gapMs = range!.firstMs - lastMs;
      const overlapMs = MISSING_SHARE * Math.min(lastMs - firstMs, range!.lastMs - range!.firstMs);
      return range!.lastMs > lastMs && gapMs >= -overlapMs && gapMs < DAY_MS;
    });
    if (later)
      throw new CommandError(
        `${later.path} starts when ${earlier.path} ends, but each file stands for a router; ${DIRECTORY_HINT}`,
      );
  }
}

/** Like the pages, a week includes every round that ends in it. It has fewer rounds if the logs are shorter. */
export function planWeek(timeline: Timeline, periodMs: number, carries: boolean): Week {
  const covered = countPeriods(timeline.coveredMs, periodMs);
  let fullRounds = 1;
  while (fullRounds < MAX_POOLED_ROUNDS && isWithinDays(WEEK_DAYS, 0, fullRounds * periodMs)) fullRounds++;
  const repeats = covered === 0 ? periodMs / timeline.coveredMs : 1;
  const rounds = clamp(covered, 1, fullRounds);
  const countRounds = (weeks: number): number => Math.ceil((weeks * WEEK_DAYS * DAY_MS) / periodMs);
  // Only whole weeks are repeated, so that weekends retain their share.
  const weeks = Math.min(CARRIED_WEEKS, Math.floor(covered / countRounds(1)));
  const loggedRounds = carries ? clamp(countRounds(weeks), rounds, Math.max(1, covered)) : rounds;
  const simulatedRounds = carries ? countRounds(CARRIED_WEEKS + 1) : rounds;
  return { ...timeline, periodMs, rounds, fullRounds, loggedRounds, simulatedRounds, repeats };
}

/**
 * Reorders the rounds within each week of the logs, so that the latest is the one that would really carry totals. It
 * follows Wednesday, and a quality opens only if that round has enough requests to open its pair.
 */
export function startAtCarryingRound<Round>(logged: readonly Round[], week: Week): readonly Round[] {
  const { endMs, periodMs, rounds, fullRounds, simulatedRounds } = week;
  if (endMs === undefined || simulatedRounds === rounds || rounds < fullRounds || logged.length % rounds > 0)
    return logged;
  const offset = Math.floor((endMs % (WEEK_DAYS * DAY_MS)) / periodMs);
  return logged.map((_, round) => logged[round - (round % rounds) + ((round + offset) % rounds)]);
}

/** Returns a call's round, where 0 is the latest, or -1 if the call is outside the logged rounds. */
export function findRound(week: Week, { calls }: RouterLog, row: number): number {
  if (week.repeats > 1) return 0;
  // The order of rows is no substitute for their times, because a log can be sorted by model.
  const ageMs =
    week.endMs === undefined ? (drawNumber(row, -1) / 2 ** 32) * week.coveredMs : week.endMs - calls.getTime(row);
  const round = Math.floor(ageMs / week.periodMs);
  return round >= 0 && round < week.loggedRounds ? round : -1;
}
