/**
 * Finds the times at which members began or stopped contributing, from the rounds' public participants
 * (docs/design/adr/0287). Members send different prompts, so such a change can move the values of an unchanged model.
 */
import {
  type MemberChange,
  type MemberHistory,
  type RegressionReport,
} from '@secagg/schema/internal/regression-report';
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';

/** One missed round is never a change. */
const MIN_ABSENT_ROUNDS = 2;
/** A span is long if it has this many rounds, or lasts a day. The allowance covers the jitter of daily rounds. */
const LONG_ROUNDS = 4;
const LONG_MS = DAY_MS - 5 * MINUTE_MS;
/** A large fleet gains and loses members every day, so a change must affect one member in this many. */
const MEMBERS_PER_CHANGE = 20;
/** Missed rounds also move the count, so its level must change by this many times its usual step between rounds. */
const MIN_USUAL_STEPS = 3;
/** A change of the members may explain a change of a value that is this close. */
const NEAR_MS = 2 * DAY_MS;

interface TrackedRound {
  readonly timeMs: number;
  readonly size: number;
  began: number;
  stopped: number;
}

const toTime = (ms: number): string => new Date(ms).toISOString();
const sum = (rounds: readonly TrackedRound[], field: 'began' | 'stopped'): number =>
  rounds.reduce((total, round) => total + round[field], 0);

const average = (values: readonly number[]): number =>
  values.reduce((total, value) => total + value, 0) / Math.max(1, values.length);

/** Reads one round at a time, because the participants of a large fleet's year do not fit into memory. */
export class MemberTracker {
  private readonly rounds: TrackedRound[] = [];
  /** The index of the last round that included each router. */
  private readonly lastIncluded = new Map<string | number, number>();
  /** The routers that have returned after a short absence, such as a night. The history may start or end in another. */
  private readonly intermittent = new Set<string | number>();
  /** The first round of each router that was absent for a short span at the start of the history. */
  private readonly earlyArrivals = new Map<string | number, number>();

  /** @param isNet whether a change states only the difference between the members that began and that stopped */
  constructor(private readonly isNet = false) {}

  /** Adds the round that follows the previous one. */
  add(timeMs: number, routers: readonly (string | number)[]): void {
    const index = this.rounds.length;
    this.rounds.push({ timeMs, size: routers.length, began: 0, stopped: 0 });
    for (const router of routers) {
      const absentFrom = (this.lastIncluded.get(router) ?? -1) + 1;
      this.lastIncluded.set(router, index);
      if (index - absentFrom < MIN_ABSENT_ROUNDS) continue;
      if (this.isLong(absentFrom, index)) {
        if (absentFrom > 0) this.rounds[absentFrom].stopped += 1;
        this.rounds[index].began += 1;
      } else if (absentFrom > 0) this.intermittent.add(router);
      else this.earlyArrivals.set(router, index);
    }
  }

  /** Returns the changes, oldest first. Those within a short span are combined, so that a replacement is one change. */
  listChanges(): MemberChange[] {
    const rounds = this.rounds.map((round) => ({ ...round }));
    for (const [router, index] of this.earlyArrivals) if (!this.intermittent.has(router)) rounds[index].began += 1;
    for (const [router, last] of this.lastIncluded) {
      if (last + MIN_ABSENT_ROUNDS >= rounds.length) continue;
      if (!this.intermittent.has(router) || this.isLong(last + 1, rounds.length)) rounds[last + 1].stopped += 1;
    }

    const changes: MemberChange[] = [];
    for (let first = 1; first < rounds.length;) {
      let end = first + 1;
      if (rounds[first].began + rounds[first].stopped > 0)
        while (end < rounds.length && !this.isLong(first, end)) end += 1;
      const span = rounds.slice(first, end);
      const cancelled = this.isNet ? Math.min(sum(span, 'began'), sum(span, 'stopped')) : 0;
      const [began, stopped] = [sum(span, 'began') - cancelled, sum(span, 'stopped') - cancelled];
      if (MEMBERS_PER_CHANGE * Math.max(began, stopped) >= Math.max(1, rounds[first - 1].size)) {
        const [largest] = span.sort((a, b) => b.began + b.stopped - (a.began + a.stopped));
        changes.push({ time: toTime(largest.timeMs), began, stopped });
      }
      first = end;
    }
    return changes;
  }

  /** @param to the index after the span's last round */
  private isLong(from: number, to: number): boolean {
    const end = this.rounds[Math.min(to, this.rounds.length - 1)];
    return to - from >= LONG_ROUNDS || end.timeMs - this.rounds[from].timeMs >= LONG_MS;
  }
}

export interface RoundParticipants {
  readonly timeMs: number;
  readonly count: number;
  /** Absent if only the count is known. */
  readonly routers?: readonly string[] | undefined;
}

/** Finds the changes of the count in and next to the rounds whose routers are unknown. */
function listCountChanges(rounds: readonly RoundParticipants[]): MemberChange[] {
  const tracker = new MemberTracker(true);
  for (const { timeMs, count } of rounds) tracker.add(timeMs, [...Array(count).keys()]);
  const counts = rounds.map(({ count }) => count);
  const steps = counts.slice(1).map((count, i) => Math.abs(count - counts[i]));
  return tracker.listChanges().filter(({ time }) => {
    const index = rounds.findIndex(({ timeMs }) => timeMs === Date.parse(time));
    const before = average(counts.slice(Math.max(0, index - LONG_ROUNDS), index));
    const after = average(counts.slice(index, index + LONG_ROUNDS));
    const usualStep = average(steps.filter((_, i) => i !== index - 1));
    if (Math.abs(after - before) < MIN_USUAL_STEPS * usualStep) return false;
    // The routers show a change only if they are known in the rounds on both sides of it.
    const nearby = rounds.slice(Math.max(0, index - MIN_ABSENT_ROUNDS), index + MIN_ABSENT_ROUNDS);
    return nearby.some(({ routers }) => !routers);
  });
}

/**
 * Finds the changes in rounds of which some have only a count. A count shows a net change, but no replacement.
 * @param rounds oldest first
 */
export function buildMemberHistory(rounds: readonly RoundParticipants[]): MemberHistory {
  // The rounds around a single unknown one show every lasting change.
  const usable = rounds.filter(
    ({ routers }, i) => routers || !rounds[i - 1]?.routers || (i + 1 < rounds.length && !rounds[i + 1].routers),
  );
  const runs: RoundParticipants[][] = [];
  for (const [i, round] of usable.entries()) {
    if (i === 0 || !round.routers !== !usable[i - 1].routers) runs.push([]);
    runs[runs.length - 1].push(round);
  }
  const named = runs.flatMap((run) => {
    const tracker = new MemberTracker();
    for (const { timeMs, routers } of run) if (routers) tracker.add(timeMs, routers);
    return tracker.listChanges();
  });
  const counted = listCountChanges(usable).filter(({ time }) => !named.some((change) => change.time === time));
  const changes = [...named, ...counted].sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  const unknown = runs.flatMap((run, i) => {
    if (run[0].routers) return [];
    const next = runs.at(i + 1)?.[0] ?? run[run.length - 1];
    return { from: toTime(run[0].timeMs), to: toTime(next.timeMs) };
  });
  return { changes, unknown };
}

const measureDistance = (timeMs: number, fromMs: number, toMs: number): number =>
  Math.max(0, fromMs - timeMs, timeMs - toMs);

/** Returns the change of the members that is closest to a span of time, if it is close enough to be a cause. */
export function findNearbyChange(
  changes: readonly MemberChange[],
  fromMs: number,
  toMs: number = fromMs,
): MemberChange | undefined {
  const getDistance = ({ time }: MemberChange): number => measureDistance(Date.parse(time), fromMs, toMs);
  return changes
    .filter((change) => getDistance(change) <= NEAR_MS)
    .sort((a, b) => getDistance(a) - getDistance(b))
    .at(0);
}

/** Adds a nearby change of the members to each regression in progress. It never removes or alters a regression. */
export const addMemberChanges = (
  regressions: RegressionReport['regressions'],
  changes: readonly MemberChange[],
): RegressionReport['regressions'] =>
  regressions.map((regression) => {
    const change = findNearbyChange(changes, Date.parse(regression.start.time));
    return change ? { ...regression, members_changed: change } : regression;
  });
