/**
 * Reconciles the fleet directory with the coordinator's documents. Another operator may have signed and published from
 * a copy of the directory, and the next documents must build on those.
 */
import { existsSync } from 'node:fs';
import { type FleetView, sameBytes, sameDocument, verifyFleet } from '@secagg/protocol';
import { type Certificate, certificateMessage, policyMessage, rosterMessage, SecaggError } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal';
import { certify } from '../signing/documents';
import { type FleetDirectory, normaliseSerials } from '../directory/fleet-directory';
import { CommandError } from '../../output';
import { withCoordinator } from '../../services';

/**
 * Fetches the coordinator's documents. Returns undefined if the coordinator is unreachable or the documents do not
 * verify; the subsequent attempt to publish reports the cause.
 */
export const fetchPublishedFleet = (directory: FleetDirectory, url: string): Promise<FleetView | undefined> =>
  withCoordinator(url, { directory }, async (client) =>
    verifyFleet(directory.publicKey(), await client.fleet({ attempts: 1 })),
  ).catch((error: unknown) => {
    if (error instanceof SecaggError) return undefined;
    throw error;
  });

/** Returns true if a service that has the published documents would reject the local ones. */
export const isBehind = (directory: FleetDirectory, published: FleetView): boolean =>
  isSuperseded(directory, published, 'policy') || isSuperseded(directory, published, 'roster');

/** Returns true if the published document has a later version, or the same version with different content. */
function isSuperseded(directory: FleetDirectory, published: FleetView, name: 'policy' | 'roster'): boolean {
  const message = name === 'policy' ? policyMessage : rosterMessage;
  const localBody = directory.documents()[name].body;
  const publishedBody = published.documents[name].body;
  const localVersion = message.decode(localBody).version;
  const publishedVersion = message.decode(publishedBody).version;
  if (localVersion !== publishedVersion) return localVersion < publishedVersion;
  return !sameBytes(localBody, publishedBody);
}

/** Lists the parties that would lose a valid certificate if the local roster replaced the published one. */
export function listDropped(directory: FleetDirectory, { certificates, revoked }: FleetView, nowMs: number): string[] {
  const next = rosterMessage.decode(directory.documents().roster.body);
  const kept = new Set(next.certificates.map(({ body }) => certificateMessage.decode(body).id));
  const ended = new Set([...revoked, ...next.revoked_serials]);
  return [...certificates.values()]
    .filter(({ id, serial, not_after_ms: endMs }) => !kept.has(id) && !ended.has(serial) && nowMs <= endMs)
    .map(({ id }) => id);
}

/**
 * Merges the published documents into the fleet directory. A local certificate is reissued if another party has
 * received its serial number.
 * @throws CommandError if there is a conflict that the operator must resolve
 */
export function mergePublished(directory: FleetDirectory, published: FleetView): void {
  adoptAuthorityKey(directory, published.authorityKey);
  completeSerialMove(directory);
  const local = directory.documents();
  const { policy, roster } = published.documents;
  if (sameDocument(local.policy, policy) && sameDocument(local.roster, roster)) return;

  const localRoster = directory.onRoster();
  skipPublishedSerials(directory, published);
  importCertificates(directory, published, localRoster);
  reissueTakenSerials(directory, published, localRoster);
  directory.revoke([...published.revoked]);
  mergeDocuments(directory, published);
}

/** Follows a hand-over. A directory that has the replaced secret key could no longer sign, so it cannot follow. */
function adoptAuthorityKey(directory: FleetDirectory, authorityKey: Uint8Array): void {
  if (sameBytes(authorityKey, directory.publicKey())) return;
  if (existsSync(directory.at('authority.key')))
    throw new CommandError(
      `the authority's key was replaced in another copy of ${directory.path}; copy authority.key, ` +
        'authority*.pub and fleet.json from there',
    );
  directory.writeAuthorityKey(authorityKey);
}

/** Advances the directory's counter beyond every serial number that the published roster lists or revokes. */
function skipPublishedSerials(directory: FleetDirectory, { certificates, revoked }: FleetView): void {
  const record = directory.record();
  const serials = [...certificates.values()].map(({ serial }) => serial);
  const highestSerial = Math.max(0, ...serials, ...revoked);
  directory.writeRecord({ ...record, next_serial: Math.max(record.next_serial, highestSerial + 1) });
}

/** Stores each published certificate whose party is new, or that is more recent than the party's local one. */
function importCertificates(
  directory: FleetDirectory,
  published: FleetView,
  localRoster: readonly Certificate[],
): void {
  const localCertificates = new Map(directory.certificates().map(({ certificate }) => [certificate.id, certificate]));
  for (const [id, signed] of published.signedCertificates) {
    const certificate = published.certificates.get(id) as Certificate;
    const local = localCertificates.get(id);
    const isMoreRecent = local !== undefined && certificate.not_before_ms > local.not_before_ms;
    // Do not recreate a party directory that was removed. Signing the next roster reports it as missing.
    const isNewParty = local === undefined && !localRoster.some((listed) => listed.id === id);
    if (isMoreRecent || isNewParty) directory.writeParty(id, signed, published.authorityKey);
  }
}

/** Reissues each local certificate whose serial number another copy of the directory has used for something else. */
function reissueTakenSerials(
  directory: FleetDirectory,
  published: FleetView,
  localRoster: readonly Certificate[],
): void {
  const holders = new Map([...published.certificates.values()].map(({ serial, id }) => [serial, id]));
  const isTaken = ({ serial, id }: Certificate): boolean => {
    if (holders.has(serial)) return holders.get(serial) !== id;
    // The other copy can have revoked this certificate only if a roster has listed it.
    return published.revoked.has(serial) && !localRoster.some((listed) => listed.serial === serial);
  };
  for (const { certificate } of directory.certificates()) if (isTaken(certificate)) reissue(directory, certificate);
}

/**
 * Reissues a certificate with a new serial number. A revoked certificate stays revoked, even if the command is
 * interrupted.
 */
function reissue(directory: FleetDirectory, certificate: Certificate): void {
  const { id, roles, organisation, public_key: publicKey, not_after_ms: endMs, serial: from } = certificate;
  const record = directory.record();
  const to = record.next_serial;
  if (record.revoked_serials.includes(from))
    directory.writeRecord({
      ...record,
      revoked_serials: normaliseSerials([...record.revoked_serials, to]),
      moved_serial: { from, to },
    });
  certify(
    directory,
    directory.authority(),
    { id, roles, organisation, publicKey },
    Math.max(0, endMs - directory.now()) / DAY_MS,
  );
  completeSerialMove(directory);
}

function completeSerialMove(directory: FleetDirectory): void {
  const { moved_serial: moved, ...record } = directory.record();
  if (!moved) return;
  const isIssued = directory.certificates().some(({ certificate }) => certificate.serial === moved.to);
  const revoked = record.revoked_serials.filter((serial) => !isIssued || serial !== moved.from);
  directory.writeRecord({ ...record, revoked_serials: revoked });
}

function mergeDocuments(directory: FleetDirectory, published: FleetView): void {
  const { policy, documents } = published;
  const isPolicyRival = directory.policy().version === policy.version && isSuperseded(directory, published, 'policy');
  for (const name of ['policy', 'roster'] as const)
    if (isSuperseded(directory, published, name)) directory.writeDocument(name, documents[name]);
  if (isPolicyRival)
    throw new CommandError(
      `a different version ${policy.version} of the policy was published from another copy of ` +
        `${directory.path} and has replaced the local one; reapply your policy changes if needed, then run this ` +
        'command again',
    );
}
