/**
 * What a process knows to be committed in a shared database. Every read and write of the journal verifies it, because a
 * failover to a lagging standby loses the last commits (docs/design/adr/0225).
 */
import { createHash } from 'node:crypto';
import { type Bytes, type PartyId } from '@secagg/schema';

/** A digest covers an entry's length and only this many bytes, because every request makes the database compute it. */
export const DIGESTED_BYTES = 64 * 1024;

export interface JournalPosition {
  /** The id of the latest entry, or 0 for an empty journal. */
  readonly id: number;
  /** The entry's digest, because another replica may reuse the id after a rollback. */
  readonly digest: string | undefined;
  /** The id of the latest `restored` entry, or 0. Retention never deletes these entries. */
  readonly restoredId: number;
}

export interface ContributionKey {
  readonly roundKey: string;
  readonly router: PartyId;
}

export interface Checkpoint extends JournalPosition {
  /** Acknowledged contributions, which a rollback can lose without losing a journal entry. */
  readonly contributions: readonly ContributionKey[];
}

/** The database lacks a commit in the checkpoint. */
export class RolledBack extends Error {}

export const EMPTY_POSITION: JournalPosition = { id: 0, digest: undefined, restoredId: 0 };

/** Returns the position after an entry. */
export function advancePosition(
  { restoredId }: JournalPosition,
  { id, type, body }: { readonly id: number; readonly type: string; readonly body: Bytes },
): JournalPosition {
  // Retention overwrites the first entry with later fleet documents.
  const digest = id === 1 ? undefined : computeDigest(body);
  return { id, digest, restoredId: type === 'restored' ? id : restoredId };
}

const computeDigest = (body: Bytes): string =>
  `${body.length}/${createHash('sha256').update(body.subarray(0, DIGESTED_BYTES)).digest('hex')}`;
