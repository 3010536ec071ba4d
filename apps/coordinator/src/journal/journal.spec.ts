import { randomBytes } from 'node:crypto';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { emptyCoordinator } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { SecaggError } from '@secagg/schema';
import { until } from '@secagg/test-support/wait';
import { memoryJournal, memoryLog } from '../../test/support/memory-journal';
import { type CoordinatorJournal } from './journal';
import { type JournalEntry, type JournalLog } from '../store/journal-log';

const now = Date.UTC(2026, 0, 1);
const { view } = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random: randomBytes, nowMs: now });
const state = () => emptyCoordinator(view);

/** Returns a log whose transactions the test commits or fails explicitly. */
function held() {
  const transactions: { types: string[]; commit: () => void; fail: (error: Error) => void }[] = [];
  const log: JournalLog = {
    ...memoryLog(
      (entries: readonly JournalEntry[]) =>
        new Promise((commit, fail) => transactions.push({ types: entries.map(({ type }) => type), commit, fail })),
    ),
    everything: async () => {
      throw new Error('nothing to restore');
    },
  };
  return { transactions, log };
}
const soon = () => new Promise((resolve) => setImmediate(resolve));
const isSettled = async (promise: Promise<unknown>): Promise<boolean> => {
  const pending = Symbol('pending');
  await soon();
  return (await Promise.race([promise, Promise.resolve(pending)])) !== pending;
};
const start = (journal: CoordinatorJournal) => journal.commit((current) => startEpoch(current, 1000, now));

describe('CoordinatorJournal', () => {
  it('replies once a step is durable', async () => {
    const { transactions, log } = held();
    const journal = memoryJournal(state(), log);
    const reply = start(journal);
    expect(await isSettled(reply)).toBe(false);
    expect(journal.state.epochs.has(1)).toBe(true);
    transactions[0].commit();
    expect(await reply).toMatchObject({ epoch: 1 });
    expect(transactions[0].types).toEqual(['epoch-started']);
  });

  // A retried request must not get a response while its first write is still in progress.
  it('delays a step without events until earlier writes are durable', async () => {
    const { transactions, log } = held();
    const journal = memoryJournal(state(), log);
    void start(journal);
    await soon();
    const reply = journal.commit(() => ({ events: [], reply: 'held already' }));
    const reading = journal.reading()();
    expect(await isSettled(Promise.race([reply, reading]))).toBe(false);
    transactions[0].commit();
    expect(await reply).toBe('held already');
    await reading;
    expect(await isSettled(journal.reading()())).toBe(true);
  });

  it('reports a failed commit and rejects replies based on it', async () => {
    const { transactions, log } = held();
    const failures: unknown[] = [];
    const journal = memoryJournal(state(), log, (error) => failures.push(error));
    const reply = start(journal);
    const settled = journal.reading();
    await soon();
    transactions[0].fail(new Error('disk full'));
    await expect(reply).rejects.toMatchObject({ code: 'unavailable' });
    await expect(settled()).rejects.toMatchObject({ code: 'unavailable' });
    await until(() => failures.length > 1);
    expect(failures).toEqual([new Error('disk full'), new Error('nothing to restore')]);
    await expect(journal.reading()()).rejects.toMatchObject({ code: 'unavailable' });
  });

  it('reports an event that cannot be applied', async () => {
    const failures: unknown[] = [];
    const journal = memoryJournal(state(), memoryLog(), (error) => failures.push(error));
    const impossible = { events: [{ type: 'round-closed' as const, key: 'no/1', atMs: now }], reply: undefined };
    await expect(journal.commit(() => impossible)).rejects.toMatchObject({ code: 'unavailable' });
    expect(String(failures[0])).toContain('unknown round');
  });

  it('batches concurrent steps in order and rejects failures individually', async () => {
    const { transactions, log } = held();
    const journal = memoryJournal(state(), log);
    const heard: string[] = [];
    journal.onEvent((event) => heard.push(`${event.type} ${journal.state.epochs.size}`));
    const refused = journal.commit(() => {
      throw new SecaggError('policy', 'not this');
    });
    const steps = [start(journal), start(journal)];
    void refused.catch(() => undefined);
    await soon();
    expect(transactions.map(({ types }) => types)).toEqual([['epoch-started', 'epoch-started']]);
    expect(heard).toEqual([]);
    transactions[0].commit();
    await expect(refused).rejects.toMatchObject({ code: 'policy' });
    expect((await Promise.all(steps)).map(({ epoch }) => epoch)).toEqual([1, 2]);
    expect(heard).toEqual(['epoch-started 2', 'epoch-started 2']);
  });

  it('skips empty steps and recomputes only after a concurrent change', async () => {
    const { transactions, log } = held();
    const journal = memoryJournal(state(), log);
    let decided = 0;
    const due = () =>
      journal.recordIfDue((current) => {
        decided += 1;
        return current.epochs.size < 2 ? startEpoch(current, 1000, now).events : [];
      });
    const first = due();
    await soon();
    transactions[0].commit();
    await first;
    expect(decided).toBe(1);
    const [other, second] = [start(journal), due()];
    while (transactions.length < 2) await soon();
    transactions[1].commit();
    await Promise.all([other, second]);
    expect(decided).toBe(3);
    expect(transactions[1].types).toEqual(['epoch-started']);
    await due();
    expect(transactions).toHaveLength(2);
  });

  it('finishes pending steps on close and rejects new ones', async () => {
    const { transactions, log } = held();
    const journal = memoryJournal(state(), log);
    const reply = start(journal);
    await soon();
    const closing = journal.close();
    await expect(start(journal)).rejects.toMatchObject({ code: 'unavailable' });
    expect(await isSettled(closing)).toBe(false);
    transactions[0].commit();
    await closing;
    expect(await reply).toMatchObject({ epoch: 1 });
  });
});
