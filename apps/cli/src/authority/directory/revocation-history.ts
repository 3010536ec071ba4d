/**
 * Stores revocations by name. A roster revokes only serial numbers, which change with every renewal, and which two
 * copies of a fleet directory can give to different parties. The file is separate, because earlier releases reject
 * unknown fields in fleet.json.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { hex } from '@secagg/protocol';
import { type Certificate, certificateMessage, rosterMessage, type Signed } from '@secagg/schema';
import * as z from 'zod';
import { jsonText, readJson, replaceFile } from '../../files';
import { CommandError } from '../../output';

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

/**
 * @param path the fleet directory
 * @throws CommandError if the file is damaged
 */
export function readRevocations(path: string): RevocationHistory {
  const file = join(path, HISTORY_FILE);
  if (!existsSync(file)) return { revoked: new Map(), renewed: new Map() };
  const { success, data } = historySchema.safeParse(readJson(file));
  if (!success) throw new CommandError(`${file} is damaged; restore it from a backup, and repeat later revocations`);
  return { revoked: new Map(data.revoked), renewed: new Map(data.renewed) };
}

const encodeHistory = ({ revoked, renewed }: RevocationHistory): Uint8Array =>
  jsonText({ revoked: [...revoked], renewed: [...renewed] });

/** Applies a change, and writes the file if its content differs. */
export function updateRevocations(path: string, change: (history: RevocationHistory) => void): void {
  const history = readRevocations(path);
  const before = encodeHistory(history);
  change(history);
  const after = encodeHistory(history);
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
