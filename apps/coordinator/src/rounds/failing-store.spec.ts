/** Checks that one-off work for a round is retried, without a restart, after a transient store failure. */
import { randomBytes } from 'node:crypto';
import { createTasks } from '@secagg/fixtures/tasks';
import { Changes } from '@secagg/http/changes';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type Bytes, type PartyId } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { until } from '@secagg/test-support/wait';
import { memoryJournal, memoryLog } from '../../test/support/memory-journal';
import { RouterActivity } from '../fleet/router-activity';
import { type RuntimeState } from '../state/runtime-state';
import { encodeEntry } from '../store/journal-entries';
import { type JournalEntry, type JournalLog, readPages, type StoredContribution } from '../store/journal-log';
import { type FinishedRound } from '../store/round-store';
import { JournalContributionStore } from '../state/contributions';
import { RoundDriver } from './round-driver';
import { RoundFinisher } from './round-finisher';

const start = Date.UTC(2026, 0, 1);

/** Sets up a fully answered round, on a store that fails a configurable number of reads and writes. */
function answeredRound(createLog?: (history: JournalEntry[]) => JournalLog) {
  const fleet = new LocalFleet({
    routers: 3,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: start,
    cluster: { unsafe_no_noise: true },
    limits: { unsafeNoNoise: true },
  });
  const { coordinator } = fleet;
  const history = [encodeEntry({ type: 'fleet-updated', documents: coordinator.state.view.documents }, 1)];
  fleet.startEpoch(start);
  const stored: (StoredContribution & { key: string })[] = [];
  coordinator.onEvent = (event) => {
    if (event.type === 'contribution-accepted') stored.push(event);
  };
  const { key } = fleet.announce(
    {
      keys: ['m:t'],
      fields: defaultFields(),
      maxRequestsPerRouter: 10,
      minParticipantsPerGroup: 1,
      maxParticipants: 3,
      privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1e6 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    start,
  );
  for (const router of fleet.routers)
    router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(3), start));
  coordinator.tick(start + 1000);
  while (coordinator.state.rounds.get(key)?.phase !== 'answering') {
    fleet.members[0].work(coordinator, start + 1000);
    if (coordinator.state.rounds.get(key)?.phase !== 'answering') coordinator.tick(start + 1000);
  }
  fleet.members[0].work(coordinator, start + 1000);

  const left = { failingReads: 0, failingWrites: 0 };
  const failOnce = (what: 'failingReads' | 'failingWrites'): void => {
    if (left[what]-- > 0) throw new Error('transient disk error');
  };
  const records = new Map<string, FinishedRound>();
  const store = {
    async *contributions(roundKey: string, routers?: readonly PartyId[]): AsyncIterable<StoredContribution> {
      failOnce('failingReads');
      for (const each of stored)
        if (each.key === roundKey && (!routers || routers.includes(each.router))) yield each satisfies { bytes: Bytes };
    },
    async finishRound(round: FinishedRound) {
      failOnce('failingWrites');
      records.set(round.key, round);
    },
    finishedRound: async (roundKey: string) => records.get(roundKey),
  };
  const journal = memoryJournal(coordinator.state, createLog?.(history), () => undefined);
  const errors: Error[] = [];
  const runtime = {
    tasks: createTasks(errors),
    journal,
    contributionStore: new JournalContributionStore(journal),
    store,
    context: coordinator.context,
    changes: new Changes(),
    now: () => start + 1000,
  } as unknown as RuntimeState;
  const driver = new RoundDriver(runtime);
  const polls = { contacts: { get: () => ({ lastMs: 0, isConnected: true }) }, routerActivity: new RouterActivity() };
  const finisher = new RoundFinisher(runtime, polls, () => undefined);
  const phase = () => coordinator.state.rounds.get(key)?.phase;
  return { key, left, journal, store, driver, finisher, errors, records, phase };
}

it('publishes a round after a failed read of its contributions', async () => {
  const { left, driver, phase, errors } = answeredRound();
  left.failingReads = 1;
  driver.start();
  await until(() => phase() === 'published');
  driver.stop();
  expect(errors).toEqual([new Error('transient disk error')]);
});

it("writes a round's record after failed writes", async () => {
  const { key, left, driver, finisher, phase, errors, records } = answeredRound();
  finisher.start();
  left.failingWrites = 2;
  driver.start();
  await until(() => phase() === 'published');
  await finisher.waitUntilWritten(key);
  driver.stop();
  await finisher.stop();
  expect(records.get(key)).toMatchObject({ phase: 'published', contributions: 3 });
  expect(errors.length).toBeGreaterThanOrEqual(2);
});

it('writes no record for an outcome that is rolled back', async () => {
  let failCommit: ((error: Error) => void) | undefined;
  const { key, journal, store, driver, finisher, records } = answeredRound((history) => ({
    ...memoryLog(() => new Promise((_, reject) => (failCommit = reject))),
    everything: (use) =>
      use(
        readPages(async (after) => ({ entries: history.slice(after), nowMs: 0 })),
        undefined,
      ),
  }));
  driver.start();
  await until(() => failCommit !== undefined);
  driver.stop();
  expect(journal.state.rounds.get(key)?.phase).toBe('published');
  // The commit fails, and the state is rebuilt, while the finisher queries the store.
  jest.spyOn(store, 'finishedRound').mockImplementationOnce(async () => {
    failCommit?.(new Error('connection lost'));
    await journal.committed();
    return undefined;
  });
  await expect(finisher.finishRound(key)).rejects.toMatchObject({ code: 'unavailable' });
  expect(records.size).toBe(0);
});
