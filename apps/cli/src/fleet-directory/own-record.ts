/**
 * Stores a second copy of what this directory has itself issued and revoked. Operators send fleet.json and
 * revocation-history.json to each other, which overwrites the recipient's files. Reading combines each file with this
 * one, so the recipient loses nothing, and can distinguish its own revocations from those that it has received.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { jsonText, readBytes, readJson, replaceFile } from '../base/files';
import { CommandError } from '../base/output';
import { recordSchema } from './fleet-record';

export const OWN_FILE = 'own-record.json';

/** The fields of fleet.json that a received file must not undo. */
const issuedSchema = z.object(
  recordSchema.pick({
    next_serial: true,
    revoked_serials: true,
    invitations: true,
    used_invitations: true,
    hand_overs: true,
  }).shape,
);
export type Issued = z.infer<typeof issuedSchema>;

/** A part is absent until this release first writes its file. revocation-history.ts validates the history. */
const ownSchema = z.object({ issued: issuedSchema.optional(), history: z.unknown().optional() });
type Own = z.infer<typeof ownSchema>;

export const createDamageError = (file: string): CommandError =>
  new CommandError(`${file} is damaged; restore it from a backup, and repeat later revocations`);

/** The content that was last read or written. One command reads the file many times. */
let latest: { readonly bytes: Uint8Array; readonly own: Own } | undefined;

/**
 * Returns a value that the caller must not modify.
 * @param path the fleet directory
 * @throws CommandError if the file is damaged
 */
export function readOwn(path: string): Own {
  const file = join(path, OWN_FILE);
  if (!existsSync(file)) return {};
  const bytes = readBytes(file);
  if (latest && Buffer.compare(latest.bytes, bytes) === 0) return latest.own;
  const { success, data } = ownSchema.safeParse(readJson(file));
  if (!success) throw createDamageError(file);
  latest = { bytes, own: data };
  return data;
}

/** Replaces a part. Call it before the shared file is written, so that an interruption cannot lose the change. */
export function writeOwn(path: string, part: Own): void {
  const file = join(path, OWN_FILE);
  const own = { ...readOwn(path), ...part };
  const bytes = jsonText(own);
  if (existsSync(file) && Buffer.compare(readBytes(file), bytes) === 0) return;
  replaceFile(file, bytes);
  latest = { bytes, own };
}

/** Deduplicates and sorts serial numbers. */
export const normaliseSerials = (serials: readonly number[]): number[] => [...new Set(serials)].sort((a, b) => a - b);

/** Adds the directory's own entries to a record. A cancellation on either side takes precedence. */
export function addOwn<T extends Issued>(record: T, own: Issued | undefined): T {
  if (!own) return record;
  const invitations = { ...record.invitations };
  for (const [key, invitation] of Object.entries(own.invitations ?? {}))
    if (!Object.hasOwn(invitations, key) || invitation.state === 'cancelled') invitations[key] = { ...invitation };
  return {
    ...record,
    next_serial: Math.max(record.next_serial, own.next_serial),
    revoked_serials: normaliseSerials([...record.revoked_serials, ...own.revoked_serials]),
    ...(Object.keys(invitations).length > 0 && { invitations }),
    ...(own.used_invitations && { used_invitations: { ...record.used_invitations, ...own.used_invitations } }),
    ...((own.hand_overs?.length ?? 0) > (record.hand_overs?.length ?? 0) && { hand_overs: own.hand_overs }),
  };
}

/** Returns the directory's own entries after it has changed its record. An unchanged entry may have been received. */
export function applyChange(own: Issued, before: Issued | undefined, after: Issued): Issued {
  const [wasOwn, wasRevoked] = [new Set(own.revoked_serials), new Set(before?.revoked_serials)];
  const changed = Object.entries(after.invitations ?? {})
    .filter(([key, { state }]) => before?.invitations?.[key]?.state !== state)
    .map(([key, invitation]) => [key, { ...invitation }] as const);
  return {
    next_serial: after.next_serial,
    revoked_serials: after.revoked_serials.filter((serial) => wasOwn.has(serial) || !wasRevoked.has(serial)),
    invitations: { ...own.invitations, ...Object.fromEntries(changed) },
    used_invitations: after.used_invitations,
    hand_overs: after.hand_overs,
  };
}
