import { randomBytes } from 'node:crypto';
import { createTasks } from '@secagg/fixtures/tasks';
import { type Part } from '@secagg/host';
import { type CoordinatorState, emptyCoordinator, LocalFleet } from '@secagg/protocol';
import { memoryJournal } from '../../test/support/memory-journal';
import { type RuntimeState } from '../runtime-state';
import { createRetentionTask, RetentionClock } from './retention';

const DAY_MS = 86_400_000;
const MINUTE_MS = 60_000;
const times = { finishedRoundRetentionMs: 0, transcriptRetentionMs: 0, recordRetentionMs: 0 };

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

it('retains a round that a late vote decides just before its removal', async () => {
  const nowMs = Date.UTC(2026, 0, 1);
  const { view } = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random: randomBytes, nowMs });
  const journal = memoryJournal(emptyCoordinator(view));
  const rounds = journal.state.rounds as unknown as Map<string, object>;
  const verified = { config: { epoch: 1 } };
  for (const key of ['a/1', 'a/2']) rounds.set(key, { phase: 'undecided', verified });
  const recordIfDue = journal.recordIfDue.bind(journal);
  journal.recordIfDue = (events: (state: CoordinatorState) => never[]) => {
    rounds.set('a/2', { phase: 'answering', verified });
    return recordIfDue(events);
  };
  const store = {
    finishedRound: async () => ({ phase: 'undecided', finishedAtMs: 0 }),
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
