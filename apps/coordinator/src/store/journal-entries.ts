/** Converts between coordinator events and journal entries. */
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { SecaggError, type Signed } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { seatMessage } from '@secagg/schema/internal/messages/epoch';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { SEPARATE_CONTRIBUTIONS, TRANSCRIPTS_IN_PARTS, type JournalEntry } from './journal-log';

/** Returns the key of an event's round, or undefined for fleet and epoch events, which outlive all rounds. */
export function getRoundKey(event: CoordinatorEvent): string | undefined {
  if (event.type !== 'round-announced') return 'key' in event ? event.key : undefined;
  const { cluster, round } = roundConfigMessage.decode(event.announcement.body);
  return roundKey(cluster, round);
}

/**
 * Returns the round or epoch key under which an event's entry is later deleted, or undefined if it has neither. A
 * deleting event has no key, so that it outlives the entries that it deletes. This matters because new ids continue
 * from the latest entry.
 */
export function getEntryKey(event: CoordinatorEvent): string | undefined {
  if (event.type === 'round-released') return undefined;
  if (event.type === 'epoch-started') return epochKey(event.terms.epoch);
  if (event.type === 'seat-taken') return epochKey(seatMessage.decode(event.seat.body).epoch);
  if (event.type === 'epoch-proposed' || event.type === 'epoch-signed') return epochKey(event.epoch);
  return getRoundKey(event);
}

export function listDeletedKeys(event: CoordinatorEvent): string[] {
  if (event.type === 'round-released') return [event.key];
  return event.type === 'epochs-released' ? event.epochs.map(epochKey) : [];
}

/** Cannot collide with a round key, which starts with a hexadecimal cluster hash. */
const EPOCH_PREFIX = 'epoch/';

const epochKey = (epoch: number): string => `${EPOCH_PREFIX}${epoch}`;

/** Returns the number in an epoch's key, or undefined for a round's key. */
export const parseEpochKey = (key: string): number | undefined =>
  key.startsWith(EPOCH_PREFIX) ? Number(key.slice(EPOCH_PREFIX.length)) : undefined;

export function encodeEntry(event: CoordinatorEvent, id: number): JournalEntry {
  const { type } = event;
  // Store the bytes as received, to avoid the cost of encoding them again.
  if (type === 'contribution-accepted')
    return {
      id,
      type,
      roundKey: event.key,
      body: new Uint8Array(0),
      contribution: { router: event.router, bytes: event.bytes },
    };
  const key = getEntryKey(event);
  return { id, type, roundKey: key, body: encodeCanonical(event) };
}

/**
 * The event types that this release can apply. An unknown event must not be skipped, because this replica's state would
 * then diverge from the others.
 */
const known: Readonly<Record<Exclude<CoordinatorEvent['type'], 'contribution-accepted'>, true>> = {
  'fleet-updated': true,
  'freshness-taken': true,
  restored: true,
  'epoch-started': true,
  'seat-taken': true,
  'epoch-proposed': true,
  'epoch-signed': true,
  'epochs-released': true,
  'round-announced': true,
  'contributions-listed': true,
  'round-closed': true,
  'report-received': true,
  'round-proposed': true,
  'abort-proposed': true,
  'vote-received': true,
  'transfer-received': true,
  'answer-received': true,
  'presence-opened': true,
  'round-published': true,
  'round-undecided': true,
  'round-released': true,
  'outcome-attested': true,
  'misbehaviour-proven': true,
  'enrolment-asked': true,
};

/** Decodes an entry. Returns undefined for a no-op entry, and throws `internal` for an unrecognised one. */
export function decodeEntry({ type, roundKey: key, body, contribution }: JournalEntry): CoordinatorEvent | undefined {
  if (type === 'contribution-accepted') {
    if (key === undefined || !contribution)
      throw new SecaggError('internal', 'corrupt journal: an accepted contribution has no bytes');
    return { type, key, ...contribution };
  }
  const event = decodeCanonical(body) as
    | CoordinatorEvent
    | { readonly type: typeof SEPARATE_CONTRIBUTIONS }
    | { readonly type: typeof TRANSCRIPTS_IN_PARTS }
    /** The format of a contribution in journals older than schema version 8. */
    | { readonly type: 'contribution-noted'; readonly key: string; readonly header: Signed };
  if (event.type !== type)
    throw new SecaggError('internal', `corrupt journal: an entry of type ${type} contains a different event type`);
  if (event.type === SEPARATE_CONTRIBUTIONS || event.type === TRANSCRIPTS_IN_PARTS) return undefined;
  if (event.type === 'contribution-noted')
    return { type: 'contributions-listed', key: event.key, headers: [event.header] };
  if (!Object.hasOwn(known, type))
    throw new SecaggError(
      'internal',
      `unknown journal entry type ${type}; it may have been written by a newer release`,
    );
  return event;
}

/** Returns the keys of the rounds that are collecting contributions and that one of these events closes. */
export function roundsClosedBy(events: readonly CoordinatorEvent[], { rounds }: CoordinatorState): string[] {
  const keys = events.flatMap((event) =>
    event.type === 'round-closed' || event.type === 'abort-proposed' ? [event.key] : [],
  );
  return [...new Set(keys)].filter((key) => rounds.get(key)?.phase === 'collecting');
}
