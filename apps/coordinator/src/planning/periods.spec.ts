import { randomBytes } from 'node:crypto';
import { createTasks } from '@secagg/fixtures/tasks';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { memoryJournal } from '../../test/support/memory-journal';
import { type ClusterPlan } from '../cluster-config';
import { createPolledMark } from '../fleet/polled-marks';
import { RouterActivity } from '../fleet/router-activity';
import { WaitingRouters } from '../fleet/waiting-routers';
import { type RuntimeState } from '../state/runtime-state';
import { PeriodWaits } from '../schedule/period-wait';
import { findNextPeriod, type Marks, type NextPeriod, withPeriodMinimum } from './periods';
import { RoundTriggers } from '../schedule/start-rounds';
import { signPairs } from '../../test/support/signed-pairs';

const HOUR_MS = 3_600_000;
const START_MS = Date.UTC(2026, 0, 1);

const createFleet = (routers = 4, periodMs = 6 * HOUR_MS) =>
  new LocalFleet({
    routers,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: START_MS,
    ...signPairs({ periods: { min_ms: periodMs } }),
  });

/** Returns the start for a cluster of four routers whose last announcement was at time 50. */
function findStart(marks: readonly (number | undefined)[], publishedMs?: number): number | undefined {
  const { cluster, coordinator, routers } = createFleet();
  const { state } = coordinator;
  const published = publishedMs !== undefined && { period: { endMs: publishedMs, participants: 4 } };
  state.pastRounds.set(cluster, { ...pastRounds(state, cluster), announcedAtMs: 50, ...published });
  const plan = { cluster, minParticipantsPerGroup: 2 } as ClusterPlan;
  return findNextPeriod(
    state,
    plan,
    new Map(marks.map((markMs, i) => [routers[i].identity.id, markMs === undefined ? undefined : { markMs }])),
  )?.startMs;
}

describe('the start of the next period', () => {
  it.each([
    ['is unknown with half of the routers', [1, 2], undefined, undefined],
    ['includes nodes that were created together', [1, 2, 3, 4], undefined, 4],
    ['excludes a node that was created much later', [1, 2, 3, HOUR_MS], undefined, 3],
    ['is the last publication if enough nodes accept it', [1, 40, 40, 45], 40, 40],
    ['follows an undecided round', [40, 50, 50, 50], 40, 50],
    ['is the last announcement if nodes lack the new policy', [undefined, undefined, undefined], undefined, 50],
  ])('%s', (_, marks, publishedMs, expected) => {
    expect(findStart(marks, publishedMs)).toBe(expected);
  });
});

describe('when the clocks of nodes need longer than a period of 100 s', () => {
  function findLength(...lengthsMs: number[]): number {
    const { cluster, coordinator, routers } = createFleet(4, 100_000);
    const marks = new Map(
      routers.map(({ identity }, i) => [identity.id, { markMs: START_MS, lengthMs: lengthsMs[i] }]),
    );
    const plan = { cluster, minParticipantsPerGroup: 2 } as ClusterPlan;
    return findNextPeriod(coordinator.state, plan, marks)!.dueMs - START_MS;
  }

  it('waits for the slowest clock', () => expect(findLength(90_000, 150_000, 120_000)).toBe(150_000));

  it('never shortens the signed period', () => expect(findLength(90_000, 90_000, 90_000, -5)).toBe(100_000));

  it('ignores a wait that the clock tolerance cannot explain', () =>
    expect([findLength(210_000, 120_000), findLength(210_001, 120_000)]).toEqual([210_000, 120_000]));
});

it('does not count revoked routers towards the minimum', () => {
  const { cluster, view } = createFleet(8);
  const routers = [...view.certificates.values()].filter(({ roles }) => roles.includes('router'));
  const plan = { cluster, minParticipantsPerGroup: 2 } as ClusterPlan;
  const findMinimum = (count: number): number => {
    const revoked = new Set(routers.slice(0, count).map(({ serial }) => serial));
    return withPeriodMinimum({ ...view, revoked }, plan).minParticipantsPerGroup;
  };
  expect([0, 2, 4].map(findMinimum)).toEqual([6, 5, 3]);
});

describe('when the first of four routers has sent an invalid proof', () => {
  function findPeriod(marks: readonly number[], minParticipantsPerGroup = 3): NextPeriod | undefined {
    const { cluster, coordinator, routers, view } = createFleet();
    const { id: party, serial, public_key: publicKey } = view.certificates.get(routers[0].identity.id)!;
    const proven = { kind: 'invalid-input', party, serial, publicKey } as const;
    coordinator.state.misbehaviour.set(party, { id: party, proven, evidence: new Uint8Array(), atMs: 0 });
    const plan = { cluster, minParticipantsPerGroup } as ClusterPlan;
    return findNextPeriod(
      coordinator.state,
      plan,
      new Map(marks.map((markMs, i) => [routers[i].identity.id, { markMs }])),
    );
  }

  it('chooses a start that the other three accept', () => {
    expect(findPeriod([1, 1, 1, HOUR_MS])?.startMs).toBe(HOUR_MS);
  });

  it('does not wait for that router', () => {
    expect(findPeriod([500_000, 1, 1, 1])).toMatchObject({ startMs: 1, expected: 3 });
  });

  it('waits for a third honest router', () => {
    expect(findPeriod([1, 1, 1])).toBeUndefined();
  });

  it('counts that router if a round needs all four', () => {
    expect(findPeriod([1, 1, 1, 1], 4)?.expected).toBe(4);
  });
});

describe('when a round needs three of four routers', () => {
  function createTriggers(now: () => number) {
    const { cluster, coordinator, routers } = createFleet();
    const plan = { cluster, minParticipantsPerGroup: 2 } as ClusterPlan;
    const trigger = { kind: 'interval', everyMs: 6 * HOUR_MS, maxSkippedIntervals: 0, spreadBudget: false } as const;
    const waiting = new WaitingRouters();
    let marks: Marks = new Map();
    const journal = memoryJournal(coordinator.state);
    const runtime = { journal, tasks: createTasks(), now } as RuntimeState;
    const triggers = new RoundTriggers(runtime, [{ plan, trigger }], waiting, jest.fn(), jest.fn(), () => marks);
    const connect = (connected: number): void => {
      marks = new Map(routers.slice(0, connected).map(({ identity }) => [identity.id, { markMs: START_MS }]));
      waiting.setElsewhere(cluster, [...marks.keys()]);
    };
    return { cluster, journal, triggers, connect };
  }

  /** Returns a function that connects some routers at a time after the start, and returns the round's delay. */
  function createSchedule() {
    let nowMs = START_MS;
    const { cluster, triggers, connect } = createTriggers(() => nowMs);
    return (elapsedMs: number, connected: number): number => {
      nowMs = START_MS + elapsedMs;
      connect(connected);
      return (triggers.next(cluster)?.atMs ?? Infinity) - nowMs;
    };
  }

  it('waits ten minutes for the fourth', () => {
    expect(createSchedule()(6 * HOUR_MS, 3)).toBe(600_000);
  });

  it('waits if the round becomes due during a check', () => {
    let earlyReads = 0;
    const { journal, triggers, connect } = createTriggers(() => START_MS + 6 * HOUR_MS - (earlyReads-- > 0 ? 1 : 0));
    const record = jest.spyOn(journal, 'recordIfDue');
    connect(3);
    for (let reads = 0; reads < 20; reads++) {
      earlyReads = reads;
      triggers.check();
    }
    expect(record).not.toHaveBeenCalled();
  });

  it('waits 45 seconds for the fourth after an outage', () => {
    const findDelay = createSchedule();
    findDelay(6 * HOUR_MS, 3);
    expect(findDelay(7 * HOUR_MS, 2)).toBe(Infinity);
    expect([0, 30_000, 45_000].map((ms) => findDelay(24 * HOUR_MS + ms, 3))).toEqual([45_000, 15_000, 0]);
  });

  it('waits for the fourth after the coordinator was suspended', () => {
    const findDelay = createSchedule();
    findDelay(HOUR_MS, 4);
    expect(findDelay(24 * HOUR_MS, 3)).toBe(45_000);
    expect(findDelay(24 * HOUR_MS + 1000, 4)).toBe(0);
  });

  it('does not restart the wait if a router briefly appears absent', () => {
    const findDelay = createSchedule();
    findDelay(24 * HOUR_MS, 3);
    findDelay(24 * HOUR_MS + 20_000, 2);
    expect(findDelay(24 * HOUR_MS + 45_000, 3)).toBe(0);
  });

  it('does not wait longer after the clock is set back', () => {
    const findDelay = createSchedule();
    findDelay(48 * HOUR_MS, 3);
    expect([0, 45_000].map((ms) => findDelay(24 * HOUR_MS + ms, 3))).toEqual([45_000, 0]);
  });
});

describe('when a newcomer could replace the absent one of four founders', () => {
  const FOUNDERS = [0, 0, 0];

  /** Returns a function that connects routers with these marks, and returns the delays of both kinds of start. */
  function createSchedule() {
    const { cluster, coordinator, routers } = createFleet(5);
    const { state } = coordinator;
    const period = { endMs: START_MS, participants: 4 };
    state.pastRounds.set(cluster, { announced: 1, announcedAtMs: START_MS, ended: 1, fruitless: 0, period });
    const plan = { cluster, minParticipantsPerGroup: 2 } as ClusterPlan;
    const trigger = { kind: 'interval', everyMs: 6 * HOUR_MS, maxSkippedIntervals: 0, spreadBudget: false } as const;
    const waiting = new WaitingRouters();
    let marks: Marks = new Map();
    let nowMs = START_MS;
    const runtime = { journal: memoryJournal(state), tasks: createTasks(), now: () => nowMs } as RuntimeState;
    const triggers = new RoundTriggers(runtime, [{ plan, trigger }], waiting, jest.fn(), jest.fn(), () => marks);
    return (elapsedMs: number, marksMs: readonly number[]) => {
      nowMs = START_MS + elapsedMs;
      marks = new Map(marksMs.map((markMs, i) => [routers[i].identity.id, { markMs: START_MS + markMs }]));
      waiting.setElsewhere(cluster, [...marks.keys()]);
      const scheduledMs = (triggers.next(cluster)?.atMs ?? Infinity) - nowMs;
      const manualMs = Math.max(0, triggers.findManualStart(plan) - nowMs);
      return { scheduledMs, manualMs, startMs: (findNextPeriod(state, plan, marks)?.startMs ?? NaN) - START_MS };
    };
  }

  it('waits ten minutes before it moves the start', () => {
    expect(createSchedule()(9 * HOUR_MS, [...FOUNDERS, 3 * HOUR_MS]).scheduledMs).toBe(600_000);
  });

  it('waits 45 seconds after an outage, and advises no earlier start', () => {
    const connect = createSchedule();
    const delays = [0, 30_000, 45_000].map((ms) => connect(10 * HOUR_MS + ms, [...FOUNDERS, 3 * HOUR_MS]));
    expect(delays).toEqual([45_000, 15_000, 0].map((ms) => ({ scheduledMs: ms, manualMs: ms, startMs: 3 * HOUR_MS })));
  });

  it('starts the whole period as soon as the founder returns', () => {
    const connect = createSchedule();
    connect(10 * HOUR_MS, [...FOUNDERS, 3 * HOUR_MS]);
    expect(connect(10 * HOUR_MS + 8000, [...FOUNDERS, 3 * HOUR_MS, 0])).toMatchObject({ scheduledMs: 0, startMs: 0 });
  });

  it('does not wait for an absent newcomer', () => {
    expect(createSchedule()(10 * HOUR_MS, [...FOUNDERS, 0]).scheduledMs).toBe(0);
  });

  it('does not extend the wait for a mark that keeps advancing', () => {
    const connect = createSchedule();
    const minutes = Array.from({ length: 11 }, (_, minute) => minute * 60_000);
    const delays = minutes.map((ms) => connect(9 * HOUR_MS + ms, [...FOUNDERS, 3 * HOUR_MS + ms]).scheduledMs);
    expect(delays).toEqual(minutes.map((ms) => 600_000 - ms));
  });

  it('does not restart the wait after a mark has postponed the round', () => {
    const connect = createSchedule();
    connect(9 * HOUR_MS, [...FOUNDERS, 3 * HOUR_MS]);
    const minutes = Array.from({ length: 15 }, (_, minute) => (minute + 1) * 60_000);
    const delays = minutes.map((ms) => connect(9 * HOUR_MS + ms, [...FOUNDERS, 3.25 * HOUR_MS]).scheduledMs);
    expect(delays.at(-1)).toBe(0);
  });

  it('advises no start before the period is long enough', () => {
    expect(createSchedule()(HOUR_MS, [...FOUNDERS, 0]).manualMs).toBe(5 * HOUR_MS);
  });
});

describe('when nodes return long after an aborted round', () => {
  const ABORTED_MS = 6 * HOUR_MS;
  const RETURN_MS = 24 * HOUR_MS;

  /** Returns a function that connects four routers with one mark, and returns the delays of both kinds of start. */
  function createSchedule() {
    const { cluster, coordinator, routers } = createFleet();
    const announcedAtMs = START_MS + ABORTED_MS;
    const aborted = { atMs: announcedAtMs + 60_000, contributions: 0, followsFailure: false };
    const past = { announced: 1, firstAtMs: announcedAtMs, announcedAtMs, ended: 1, fruitless: 1, aborted };
    coordinator.state.pastRounds.set(cluster, past);
    const plan = { cluster, minParticipantsPerGroup: 2 } as ClusterPlan;
    const waiting = new WaitingRouters();
    let marks: Marks = new Map();
    let nowMs = START_MS;
    const waits = new PeriodWaits(
      () => nowMs,
      waiting,
      () => marks,
    );
    return (elapsedMs: number, markMs: number): number[] => {
      nowMs = START_MS + RETURN_MS + elapsedMs;
      marks = new Map(routers.map(({ identity }) => [identity.id, { markMs: START_MS + markMs }]));
      waiting.setElsewhere(cluster, [...marks.keys()]);
      const scheduledMs = waits.findScheduledStart(coordinator.state, plan, announcedAtMs + 6 * HOUR_MS);
      return [scheduledMs, waits.findManualStart(coordinator.state, plan)].map((atMs) => Math.max(0, atMs - nowMs));
    };
  }

  it('starts as soon as they have verified the abort', () => {
    const connect = createSchedule();
    expect(connect(0, ABORTED_MS)).toEqual([120_000, 120_000]);
    expect(connect(20_000, 0)).toEqual([0, 0]);
  });

  it('waits only two minutes for marks that never return', () => {
    const connect = createSchedule();
    expect([0, 60_000, 120_000].map((ms) => connect(ms, ABORTED_MS)[0])).toEqual([120_000, 60_000, 0]);
  });
});

it('ignores a forged later mark while the node polls', () => {
  const activity = new RouterActivity();
  activity.recordPoll('router', 'cluster', undefined, 1000);
  for (const markMs of [5, 999]) activity.recordMark('router', { markMs, atMs: 1000 });
  expect(activity.listMarks('cluster', 1000).get('router')?.markMs).toBe(5);
});

it('uses the latest wait while a later mark is on hold', () => {
  const activity = new RouterActivity();
  activity.recordPoll('router', 'cluster', undefined, 1000);
  activity.recordMark('router', createPolledMark(5, -100, 900));
  activity.recordMark('router', createPolledMark(950, 200, 1000));
  expect(activity.listMarks('cluster', 1000).get('router')).toMatchObject({ markMs: 5, lengthMs: 250 });
});
