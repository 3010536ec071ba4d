/** A coordinator journal without storage, for testing code that acts on the state. */
import { Journal } from '@secagg/journal';
import { coordinatorRole } from '@secagg/protocol/internal/core/coordinator/role';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { CoordinatorJournal } from '../../src/journal/journal';
import { EMPTY_POSITION } from '../../src/store/checkpoint';
import { type JournalEntry, type JournalLog, type JournalTransaction } from '../../src/store/journal-log';

/** @param append Lets a test delay or fail a write. */
export function memoryLog(append: (entries: readonly JournalEntry[]) => Promise<void> = async () => undefined) {
  const transaction: JournalTransaction = {
    newer: async () => ({ entries: [], nowMs: 0 }),
    used: async () => [],
    append,
    useNonces: async () => undefined,
    removeEntries: async () => undefined,
    removeReplaced: async () => undefined,
    putSnapshot: async () => undefined,
    snapshot: async () => undefined,
    findRestoredBackup: async () => undefined,
    settle: async () => undefined,
  };
  return {
    runTransaction: (_, act) => act(transaction, { entries: [], nowMs: 0 }),
    everything: () => Promise.reject(new Error('the in-memory log stores no entries')),
  } satisfies JournalLog;
}

export function memoryJournal(
  state: CoordinatorState,
  log: JournalLog = memoryLog(),
  onStoreError = (error: unknown): unknown => {
    throw error;
  },
): CoordinatorJournal {
  const role = coordinatorRole(state.view.authorityKey);
  const memory = new Journal(role, state);
  return new CoordinatorJournal({ role, log, onStoreError }, { memory, position: { ...EMPTY_POSITION, id: 1 } });
}
