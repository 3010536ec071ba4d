import { randomBytes } from 'node:crypto';
import { createTasks } from '@secagg/fixtures/tasks';
import { type Part } from '@secagg/host/parts';
import { type CoordinatorState, emptyCoordinator } from '@secagg/protocol/internal/core/coordinator/state';
import { getAttestationTimes } from '@secagg/protocol/internal/core/round/attestation-time';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { memoryJournal } from '../../test/support/memory-journal';
import { type RuntimeState } from '../state/runtime-state';
import { createRetentionTask, RetentionClock } from './retention';

const DAY_MS = 86_400_000;
const MINUTE_MS = 60_000;
const times = { finishedRoundRetentionMs: 0, transcriptRetentionMs: 0, recordRetentionMs: 0 };

// These rounds have only the fields that retention reads. test/suites/round-details.ts stores real ones.
jest.mock('./round-participation', () => ({
  describeParticipation: (_: unknown, { outcomes }: { outcomes: { size: number } }) => ({
    attested: { count: outcomes.size },
  }),
}));
const participation = { write: async (): Promise<void> => undefined };

afterEach(() => jest.useRealTimers());

describe('RetentionClock', () => {
  let aheadMs: number;
  let clock: RetentionClock;
  const check = (minutes: number): number => {
    for (let i = 0; i < minutes; i++) {
      jest.advanceTimersByTime(MINUTE_MS);
      clock.sample();
    }
    return clock.before(30 * DAY_MS);
  };

  beforeEach(() => {
    jest.useFakeTimers({ now: Date.UTC(2026, 0, 1) });
    aheadMs = 0;
    clock = new RetentionClock(() => Date.now() + aheadMs);
  });

  it('trusts the clock after ten consistent minutes', () => {
    expect(check(9)).toBe(0);
    expect(check(1)).toBe(Date.now() - 30 * DAY_MS);
    expect(check(60)).toBe(Date.now() - 30 * DAY_MS);
  });

  it('ignores a forward jump until it has lasted ten minutes', () => {
    check(20);
    aheadMs = 60 * DAY_MS;
    expect(check(9)).toBe(Date.now() - 30 * DAY_MS);
    aheadMs = 0;
    expect(check(5)).toBe(Date.now() - 30 * DAY_MS);
    aheadMs = 60 * DAY_MS;
    expect(check(12)).toBe(Date.now() + 30 * DAY_MS);
  });

  it('follows a backward jump immediately', () => {
    check(20);
    aheadMs = -DAY_MS;
    expect(check(1)).toBe(Date.now() - 31 * DAY_MS);
  });

  it('expires data immediately if the retention is zero', () => {
    expect(clock.before(0)).toBe(Date.now());
  });
});

it.each([
  ['a late vote decides', { phase: 'answering' }],
  ['a member attests', { outcomes: { size: 1 } }],
])('retains a round that %s just before its removal', async (_, change) => {
  const nowMs = Date.UTC(2026, 0, 1);
  const { view } = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random: randomBytes, nowMs });
  const journal = memoryJournal(emptyCoordinator(view));
  const rounds = journal.state.rounds as unknown as Map<string, object>;
  const round = { phase: 'undecided', verified: { config: { epoch: 1 } }, outcomes: { size: 0 } };
  for (const key of ['a/1', 'a/2']) rounds.set(key, round);
  const recordIfDue = journal.recordIfDue.bind(journal);
  journal.recordIfDue = (events: (state: CoordinatorState) => never[]) => {
    rounds.set('a/2', { ...round, ...change });
    return recordIfDue(events);
  };
  const store = {
    finishedRound: async () => ({ phase: 'undecided', finishedAtMs: 0 }),
    participation,
    pruneTranscripts: async () => 0,
    pruneRecords: async () => 0,
  };
  const runtime = { journal, store, tasks: createTasks(), now: () => nowMs } as unknown as RuntimeState;
  await createRetentionTask(runtime, times).applyRetention();
  expect([...rounds.keys()]).toEqual(['a/2']);
});

it.each<[string, (part: Part) => unknown]>([
  ['at shutdown', (part) => void part.stop?.()],
  ['before the next run', () => jest.advanceTimersByTime(MINUTE_MS - 1)],
])('stops pruning a backlog %s', async (_, interrupt) => {
  jest.useFakeTimers();
  const decisions: boolean[] = [];
  const prune = async (_beforeMs: number, shouldStop: () => boolean): Promise<void> => {
    decisions.push(shouldStop());
    await interrupt(part);
  };
  const journal = { state: { rounds: new Map() }, recordIfDue: jest.fn() };
  const runtime = {
    journal,
    store: { pruneTranscripts: prune, pruneRecords: prune },
    tasks: createTasks(),
    now: Date.now,
  };
  const part = createRetentionTask(runtime as unknown as RuntimeState, times);
  await part.applyRetention();
  expect(decisions).toEqual([false, true]);
});

describe('when a round has been published', () => {
  const retention = { ...times, finishedRoundRetentionMs: 10 * MINUTE_MS };
  const LARGE = 20_000;

  /** Starts the service, and returns the minutes until it removes the round from memory. */
  async function measureRetention(round: { size: number; attestations: number; ageMs: number }) {
    jest.useFakeTimers({ doNotFake: ['setImmediate', 'nextTick', 'queueMicrotask'] });
    const nowMs = Date.now();
    const fleet = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random: randomBytes, nowMs });
    const verified = announce(fleet, nowMs);
    const journal = memoryJournal(emptyCoordinator(fleet.view));
    const rounds = journal.state.rounds as unknown as Map<string, object>;
    const decision = { body: { kind: 'ready', groups: [{ size: round.size }] } };
    rounds.set('a/1', { phase: 'published', verified, decision, outcomes: { size: round.attestations } });
    const store = {
      finishedRound: async () => ({ phase: 'published', finishedAtMs: nowMs - round.ageMs }),
      participation,
      pruneTranscripts: async () => 0,
      pruneRecords: async () => 0,
    };
    const runtime = { journal, store, tasks: createTasks(), now: Date.now } as unknown as RuntimeState;
    const part = createRetentionTask(runtime, retention);
    let minutes = 0;
    for (; rounds.size > 0 && minutes < 500; minutes++) {
      jest.advanceTimersByTime(MINUTE_MS);
      await part.applyRetention();
    }
    return { minutes, neededMinutes: getAttestationTimes(verified, round.size).attestationMs / MINUTE_MS };
  }

  function announce(fleet: LocalFleet, nowMs: number) {
    fleet.startEpoch(nowMs);
    const privacy = { unit: 'request' as const, rho: 0.01, deltaInverse: 1_000_000 };
    const limits = { maxRequestsPerRouter: 10, minParticipantsPerGroup: 3, maxParticipants: 3 };
    const plan = { keys: ['m:t'], fields: defaultFields(), ...limits, privacy, sendDelayMs: 0, durationMs: 1000 };
    fleet.announce(plan, nowMs);
    return [...fleet.coordinator.state.rounds.values()][0].verified;
  }

  it('removes a small round after the configured time', async () => {
    expect((await measureRetention({ size: 3, attestations: 0, ageMs: 0 })).minutes).toBe(10);
  });

  it.each([
    ['for the time that members need at 1 Mbit/s', { attestations: 1, ageMs: 0 }],
    ['for that time again after an outage, unless it is attested', { attestations: 0, ageMs: DAY_MS }],
  ])('retains a large round %s', async (_, round) => {
    const { minutes, neededMinutes } = await measureRetention({ size: LARGE, ...round });
    expect(neededMinutes).toBeGreaterThan(20);
    expect(Math.abs(minutes - neededMinutes - 10)).toBeLessThan(1);
  });

  it('does not retain an attested round again after an outage', async () => {
    expect((await measureRetention({ size: LARGE, attestations: 1, ageMs: DAY_MS })).minutes).toBe(10);
  });
});
