/** Rebuilds the coordinator's state from the journal's entries. */
import { getErrorMessage } from '@secagg/host/faults';
import { Journal } from '@secagg/journal';
import { type Bytes, SecaggError } from '@secagg/schema';
import { decodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { type CoordinatorRole, type Memory } from './journal-batch';
import { decodeEntry, getEntryKey } from '../store/journal-entries';
import { advancePosition, EMPTY_POSITION, type JournalPosition } from '../store/checkpoint';
import { type JournalEntry } from '../store/journal-log';

export interface ReplayedJournal {
  readonly memory: Memory;
  readonly position: JournalPosition;
}

/** An entry of a round or epoch cannot be applied, because the journal lacks an earlier entry that it depends on. */
export class BrokenHistory extends SecaggError {
  constructor({ id, type }: JournalEntry, cause: unknown) {
    super(
      'internal',
      `journal entry ${id} (${type}) does not follow from the earlier entries: ${getErrorMessage(cause)}`,
    );
  }
}

/**
 * Replays entries on top of the snapshot, which covers the rounds that were deleted.
 * @param brokenKeys If given, receives the keys of the rounds and epochs whose history is broken, and their remaining
 * entries are skipped.
 * @throws BrokenHistory unless `brokenKeys` is given.
 */
export async function replayJournal(
  role: CoordinatorRole,
  entries: AsyncIterable<JournalEntry>,
  snapshot: Bytes | undefined,
  brokenKeys?: Set<string>,
): Promise<ReplayedJournal> {
  const memory = new Journal(role);
  let position = EMPTY_POSITION;
  for await (const entry of entries) {
    position = advancePosition(position, entry);
    const event = decodeEntry(entry);
    if (!event || (brokenKeys?.size && brokenKeys.has(getEntryKey(event) ?? ''))) continue;
    if (!memory.hasBegun) {
      memory.append([event]);
      if (snapshot) role.restore(decodeCanonical(snapshot), memory.state);
      continue;
    }
    try {
      memory.append([event]);
    } catch (error) {
      const key = getEntryKey(event);
      if (key === undefined) throw error;
      if (!brokenKeys) throw new BrokenHistory(entry, error);
      brokenKeys.add(key);
    }
  }
  return { memory, position };
}
