/** Checks the journal on a real SQLite file, whose commits meet locks or fail. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { whenUnlocked } from '@secagg/journal/sqlite';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { until } from '@secagg/test-support/wait';
import { openJournal, type StorageOptions } from '../storage-backend';
import { ContactStore } from '../store/contact-store';
import { openSqlite, sqliteLog } from '../store/sqlite';
import { type CoordinatorJournal } from './journal';

const now = Date.UTC(2026, 0, 1);
const fleet = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random: randomBytes, nowMs: now });
const options = {
  config: {},
  authorityKey: fleet.authority.publicKey,
  documents: fleet.view.documents,
  validateFleet: () => Promise.resolve(),
} as unknown as StorageOptions;

let directory: string;
let opened: Awaited<ReturnType<typeof openSqlite>>;
let other: DatabaseSync;
let journal: CoordinatorJournal;
let onStoreError: () => void;

const replay = (): Promise<CoordinatorJournal> =>
  openJournal({ log: sqliteLog(opened, () => now), onStoreError: () => onStoreError() }, options);
const listEpochs = ({ state }: CoordinatorJournal): number[] => [...state.epochs.keys()];
const addEpoch = async (): Promise<number> => (await journal.commit((state) => startEpoch(state, 1000, now))).epoch;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-commits-'));
  opened = await openSqlite(join(directory, 'coordinator.db'));
  other = new DatabaseSync(join(directory, 'coordinator.db'));
  onStoreError = () => undefined;
  journal = await replay();
});
afterEach(async () => {
  await journal.close();
  other.close();
  await opened.close();
  rmSync(directory, { recursive: true, force: true });
});

it('stores a step that overtakes a write that met a lock', async () => {
  other.exec('BEGIN IMMEDIATE');
  let epoch: number | undefined;
  // The retry of the write waits for the step.
  const ask = <T>(query: () => Promise<T>): Promise<T> =>
    whenUnlocked(query, 0).catch(async () => {
      other.exec('ROLLBACK');
      epoch = await addEpoch();
      return query();
    });
  await new ContactStore(opened.db, ask).write([['a', 1, 0]]);
  expect(epoch).toBe(1);
  expect(listEpochs(await replay())).toEqual([1]);
});

it("applies another writer's entry once if a listener throws", async () => {
  const log = sqliteLog(opened, () => now);
  log.newer = (afterId) => log.runTransaction(0, (transaction) => transaction.newer(afterId));
  const follower = await openJournal({ log, onStoreError }, options);
  const onEvent = jest.fn().mockImplementationOnce(() => {
    throw new Error('a bug in a listener');
  });
  follower.onEvent(onEvent);
  await addEpoch();
  await expect(follower.fresh()).rejects.toMatchObject({ code: 'unavailable' });
  await follower.fresh();
  expect(listEpochs(follower)).toEqual([1]);
  expect(onEvent).toHaveBeenCalledTimes(1);
});

describe('when COMMIT fails with SQLITE_BUSY', () => {
  const failStep = async (): Promise<number> => {
    // In WAL mode, a commit meets no lock. Without the log, it has to wait for every reader.
    opened.database.get('PRAGMA journal_mode=DELETE');
    other.exec('BEGIN; SELECT * FROM journal');
    let runs = 0;
    const step = journal.commit((state) => {
      if (runs++ > 0) other.exec('ROLLBACK');
      return startEpoch(state, 1000, now);
    });
    await expect(step).rejects.toMatchObject({ code: 'unavailable' });
    other.exec('ROLLBACK');
    return runs;
  };

  it('rejects the step instead of repeating it', async () => {
    expect(await failStep()).toBe(1);
  });

  it('runs the next step on the stored state', async () => {
    await failStep();
    expect(await addEpoch()).toBe(1);
    expect(listEpochs(await replay())).toEqual([1]);
  });

  it('rebuilds the state without waiting for a step or request', async () => {
    await failStep();
    await until(() => listEpochs(journal).length === 0);
  });

  it('rejects a reply that was read before the rebuild', async () => {
    let waitUntilDurable = (): Promise<void> => Promise.resolve();
    onStoreError = () => (waitUntilDurable = journal.reading());
    await failStep();
    await journal.fresh();
    await expect(waitUntilDurable()).rejects.toMatchObject({ code: 'unavailable' });
  });

  it("delivers none of the step's events", async () => {
    const onEvent = jest.fn();
    journal.onEvent(onEvent);
    await failStep();
    await journal.fresh();
    expect(onEvent).not.toHaveBeenCalled();
  });
});
