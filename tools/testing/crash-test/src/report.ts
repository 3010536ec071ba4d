/** The report of a crash test, which every fleet adds to. */
import { count, type Counts } from '@secagg/sandbox/report';
import { type CrashPoint, crashPoints } from './points';

export type CrashTestReport = ReturnType<typeof createReport>;

export const createReport = (seed: string) => ({
  seed,
  kills: 0,
  /** Processes that killed themselves at a named crash point. */
  kills_at_points: 0,
  /** Processes that were killed externally at an arbitrary time. */
  kills_at_instants: 0,
  /** Graceful shutdowns, which do not count as kills. */
  stops: 0,
  /** The locks and failed commits that have taken effect, by database and kind. */
  store_faults: {} as Counts,
  /** Total number of named crash points. `points_killed_at` counts those at which a process was killed. */
  points: crashPoints.length,
  points_killed_at: 0,
  unreached: [] as string[],
  fleets: 0,
  rounds: 0,
  outcomes: {} as Counts,
  contributions: 0,
  receipts: 0,
  batches: 0,
  failures: 0,
  problems: [] as string[],
  wall_s: 0,
  /** Kill counts by role and crash point. */
  killed: {} as Counts,
});

export function addKill(report: CrashTestReport, point?: CrashPoint): void {
  report.kills += 1;
  report[point ? 'kills_at_points' : 'kills_at_instants'] += 1;
  if (point) count(report.killed, `${point.role} ${point.name}`);
  report.points_killed_at = Object.keys(report.killed).length;
}
