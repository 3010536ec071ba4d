/** Checks that a coordinator's journal replays to the state in its memory, so that a restart would change nothing. */
import { inspect, types } from 'node:util';
import { type CoordinatorJournal } from '../../src/journal/journal';
import { replayJournal } from '../../src/journal/journal-replay';
import { type JournalEntry } from '../../src/store/journal-log';

interface StoredJournal {
  readonly position: number;
  readonly entries: readonly JournalEntry[];
  readonly snapshot: Uint8Array | undefined;
}

export class UnreadableJournal extends Error {}

/**
 * Returns the first difference between the replayed state and the state in memory, or undefined if they are equal.
 * The coordinator keeps running, so the comparison starts again if a timer or another replica appends an entry.
 * @throws UnreadableJournal if the database fails, or the role's error if an entry cannot be applied
 */
export async function findReplayDifference(journal: CoordinatorJournal): Promise<string | undefined> {
  for (;;) {
    const { position, entries, snapshot } = await readJournal(journal).catch((error: unknown) => {
      throw new UnreadableJournal(String(error));
    });
    if (journal.position !== position) continue;
    // The replay does no I/O, so no timer can fire during it, however slow the machine is.
    const replayed = await replayJournal(journal.options.role, iterate(entries), snapshot);
    if (journal.position !== position) continue;
    return (
      findDifference('position', position, replayed.position.id) ??
      findDifference('state', journal.state, replayed.memory.state)
    );
  }
}

/** Reads the stored journal. It matches the state in memory only while the journal is still at `position`. */
async function readJournal(journal: CoordinatorJournal): Promise<StoredJournal> {
  const catchUp = (): Promise<void> => journal.fresh().then(() => journal.committed());
  await catchUp();
  const { position } = journal;
  const entries: JournalEntry[] = [];
  const snapshot = await journal.options.log.everything(async (pages, stored) => {
    for await (const entry of pages) entries.push(entry);
    return stored;
  });
  await catchUp();
  return { position, entries, snapshot };
}

async function* iterate(entries: readonly JournalEntry[]): AsyncIterable<JournalEntry> {
  yield* entries;
}

/** @param compared The pairs of objects that were already compared, because all rounds share their fleet documents. */
function findDifference(
  path: string,
  inMemory: unknown,
  replayed: unknown,
  compared = new Map<object, object>(),
): string | undefined {
  if (Object.is(inMemory, replayed)) return undefined;
  // The state's functions only derive values from its data.
  if (typeof inMemory === 'function' && typeof replayed === 'function') return undefined;
  const describe = (): string => `${path} is ${format(inMemory)} in memory, but ${format(replayed)} after a replay`;
  if (!isObject(inMemory) || !isObject(replayed)) return describe();
  if (ArrayBuffer.isView(inMemory) && ArrayBuffer.isView(replayed))
    return toBuffer(inMemory).equals(toBuffer(replayed)) ? undefined : describe();
  if (compared.get(inMemory) === replayed) return undefined;
  compared.set(inMemory, replayed);
  const [ours, theirs] = [listFields(inMemory), listFields(replayed)];
  for (const key of new Set([...ours.keys(), ...theirs.keys()])) {
    const difference = findDifference(`${path}.${String(key)}`, ours.get(key), theirs.get(key), compared);
    if (difference) return difference;
  }
  return undefined;
}

function listFields(value: object): ReadonlyMap<unknown, unknown> {
  if (types.isMap(value)) return value;
  if (types.isSet(value)) return new Map([...value].map((member) => [member, true]));
  // A running sum of ciphertexts has several representations, but only one encoding.
  if ('toPacked' in value) return new Map([['packed', (value.toPacked as () => Uint8Array)()]]);
  return new Map(Object.entries(value));
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const toBuffer = (view: ArrayBufferView): Buffer => Buffer.from(view.buffer, view.byteOffset, view.byteLength);
const format = (value: unknown): string => inspect(value, { depth: 1, maxArrayLength: 8, breakLength: Infinity });
