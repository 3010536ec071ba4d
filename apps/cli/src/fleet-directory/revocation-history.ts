/**
 * Stores revocations by name. A roster revokes only serial numbers, which change with every renewal, and which two
 * copies of a fleet directory can give to different parties. The file is separate, because earlier releases reject
 * unknown fields in fleet.json.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type Certificate, type Signed } from '@secagg/schema';
import { certificateMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import * as z from 'zod';
import { jsonText, readJson, replaceFile } from '../base/files';
import { createDamageError, type Issued, OWN_FILE, readOwn, writeOwn } from './own-record';

const HISTORY_FILE = 'revocation-history.json';

/** The entry outlasts a readmission, because another copy may still renew the revoked certificate. */
const revocationSchema = z.object({
  /** The last time at which the party's latest revocation can have happened. */
  latest_ms: z.int(),
  /** When an operator last revoked the party in this directory, if that is known. */
  ordered_at_ms: z.int().optional(),
  /** The serial number that a roster must revoke to show that its signer knew of the revocation. */
  witness: z.int().optional(),
  /** A second witness from before the party's renewals, which a copy that knew the party then cannot have reused. */
  origin: z.int().optional(),
  /** The serial numbers and hexadecimal public keys of the party's revoked certificates. */
  serials: z.array(z.int()),
  keys: z.array(z.string()),
});
export type Revocation = z.infer<typeof revocationSchema>;

const historySchema = z.object({
  revoked: z.array(z.tuple([z.string(), revocationSchema])),
  renewed: z.array(z.tuple([z.string(), z.array(z.int())])),
});

export interface RevocationHistory {
  readonly revoked: Map<string, Revocation>;
  /** Each party's earlier serial numbers since its admission. Another copy may revoke the party by any of them. */
  readonly renewed: Map<string, number[]>;
}

const EMPTY = { revoked: [], renewed: [] };

function decodeHistory(value: unknown, file: string): RevocationHistory {
  const { success, data } = historySchema.safeParse(value);
  if (!success) throw createDamageError(file);
  return { revoked: new Map(data.revoked), renewed: new Map(data.renewed) };
}

const encodeHistory = ({ revoked, renewed }: RevocationHistory): z.infer<typeof historySchema> => ({
  revoked: [...revoked],
  renewed: [...renewed],
});

/** Reads the file that another copy's version may have replaced. */
function readShared(path: string): RevocationHistory {
  const file = join(path, HISTORY_FILE);
  return decodeHistory(existsSync(file) ? readJson(file) : EMPTY, file);
}

/** Returns the history as this directory last wrote it. For an earlier release's directory, that is the shared file. */
function readLastWritten(path: string): RevocationHistory {
  const { history } = readOwn(path);
  return history === undefined ? readShared(path) : decodeHistory(history, join(path, OWN_FILE));
}

const isLater = (received: Revocation, own: Revocation | undefined): boolean =>
  own === undefined || received.latest_ms > own.latest_ms;

/**
 * Returns the revocations in a received file that are later than the directory's own.
 * @param signed the serial numbers that the roster revokes, which identify an earlier release's own revocations
 */
export function listReceived(path: string, signed: ReadonlySet<number>): Map<string, Revocation> {
  const shared = [...readShared(path).revoked];
  if (readOwn(path).history === undefined)
    return new Map(
      shared.filter(([, { witness, keys }]) => keys.length > 0 && witness !== undefined && !signed.has(witness)),
    );
  const own = readLastWritten(path).revoked;
  return new Map(shared.filter(([id, revocation]) => isLater(revocation, own.get(id))));
}

function combine(received: Revocation, own: Revocation | undefined): Revocation {
  if (!own) return received;
  const orderedAtMs = Math.max(own.ordered_at_ms ?? 0, received.ordered_at_ms ?? 0);
  return {
    ...(isLater(received, own) ? received : own),
    ...(orderedAtMs > 0 && { ordered_at_ms: orderedAtMs }),
    serials: [...new Set([...own.serials, ...received.serials])],
    keys: [...new Set([...own.keys, ...received.keys])],
  };
}

/**
 * Returns the directory's own history, with the revocations of any file that it has received.
 * @param path the fleet directory
 * @throws CommandError if a file is damaged
 */
export function readRevocations(path: string): RevocationHistory {
  const history = readLastWritten(path);
  for (const [id, received] of readShared(path).revoked)
    history.revoked.set(id, combine(received, history.revoked.get(id)));
  return history;
}

/**
 * Applies a change, and writes the files whose content differs.
 * @param issued the directory's own entries, if they must be stored in the same write
 */
export function updateRevocations(path: string, change: (history: RevocationHistory) => void, issued?: Issued): void {
  const history = readRevocations(path);
  change(history);
  writeOwn(path, { history: encodeHistory(history), ...(issued && { issued }) });
  const [before, after] = [readShared(path), history].map((each) => jsonText(encodeHistory(each)));
  if (Buffer.compare(before, after) !== 0) replaceFile(join(path, HISTORY_FILE), after);
}

/** Adds a revoked certificate, whose serial number becomes the party's witness. */
export function addRevoked({ revoked, renewed }: RevocationHistory, certificate: Certificate, latestMs: number): void {
  const { id, serial, public_key: key } = certificate;
  const before = revoked.get(id);
  revoked.set(id, {
    ...before,
    latest_ms: Math.max(before?.latest_ms ?? 0, latestMs),
    witness: serial,
    serials: [...new Set([...(before?.serials ?? []), serial])],
    keys: [...new Set([...(before?.keys ?? []), hex(key)])],
  });
  renewed.delete(id);
}

/** Records the serial numbers that the next roster replaces without a revocation. Call it before that is written. */
export function recordRenewals(path: string, current: readonly Certificate[], nextRoster: Signed): void {
  const { certificates, revoked_serials: revokedSerials } = rosterMessage.decode(nextRoster.body);
  const next = certificates.map(({ body }) => certificateMessage.decode(body));
  const revoked = new Set(revokedSerials);
  const listed = new Set(next.map(({ serial }) => serial));
  const members = new Set(next.flatMap(({ id, serial }) => (revoked.has(serial) ? [] : id)));
  updateRevocations(path, ({ renewed }) => {
    for (const { id, serial } of current)
      if (members.has(id) && !listed.has(serial) && !revoked.has(serial))
        renewed.set(id, [...new Set([...(renewed.get(id) ?? []), serial])]);
  });
}
