/**
 * Reconciles the fleet directory with the coordinator's documents. Another operator may have signed and published from
 * a copy of the directory, and the next documents must build on those.
 */
import { existsSync } from 'node:fs';
import { type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes, sameDocument } from '@secagg/protocol/internal/core/wire/documents';
import { SecaggError, type Signed } from '@secagg/schema';
import { certificateMessage, policyMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { listUnrevoked } from '../signing/documents';
import { completeRoster, renewRoster } from '../signing/renewals';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { readRevocations } from '../../fleet-directory/revocation-history';
import { recordRoster } from '../../fleet-directory/spending-history';
import { completeRevocations, readParties } from '../../fleet-directory/revocations';
import { mergeParties, type Warn } from './merge-parties';
import { completeSerialMove } from './serial-collisions';
import { CommandError } from '../../base/output';
import { withCoordinator } from '../../requests/clients';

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

/** Returns true if the local roster revokes a party, but not the certificate with which the published roster admits it. */
export function hidesReplacement(directory: FleetDirectory, { certificates, revoked }: FleetView): boolean {
  const signed = new Set(directory.listSignedRevocations());
  return directory.onRoster().some(({ id, serial }) => {
    const published = certificates.get(id)?.serial;
    return signed.has(serial) && published !== undefined && !revoked.has(published) && !signed.has(published);
  });
}

/** Lists the serial numbers that would become valid again if the local roster replaced the published one. */
export function listUnrevokedSerials(directory: FleetDirectory, { revoked }: FleetView): number[] {
  const kept = new Set(directory.listSignedRevocations());
  return [...revoked].filter((serial) => !kept.has(serial));
}

/**
 * Merges the published documents into the fleet directory. A local certificate is reissued if another party has
 * received its serial number. If the published roster admits a revoked party, the next roster is signed in its place.
 * @throws CommandError if there is a conflict that the operator must resolve
 */
export function mergePublished(directory: FleetDirectory, published: FleetView, warn: Warn): void {
  adoptAuthorityKey(directory, published.authorityKey);
  completeSerialMove(directory);
  const local = directory.documents();
  const { policy, roster } = published.documents;
  if (!sameDocument(local.policy, policy) || !sameDocument(local.roster, roster) || admitsRevoked(directory, roster)) {
    mergeParties(directory, published, warn);
    directory.revoke([...published.revoked]);
  }
  mergeDocuments(directory, published);
}

/** Merges only the later certificates that an older roster has for revoked parties, and signs a roster with them. */
export function mergeRevokedParties(directory: FleetDirectory, published: FleetView, warn: Warn): void {
  completeRevocations(directory);
  const { revoked: revocations } = readRevocations(directory.path);
  const parties = readParties(directory);
  const members = new Set(listUnrevoked(directory).map(({ id }) => id));
  const ids = [...published.certificates.values()].flatMap(({ id, not_before_ms: fromMs }) => {
    const revocation = revocations.get(id);
    if (!revocation || members.has(id)) return [];
    const local = parties.get(id);
    const isLater = local ? fromMs > local.not_before_ms : revocation.keys.length === 0;
    return isLater ? id : [];
  });
  if (ids.length === 0) return;
  mergeParties(directory, published, warn, ids);
  completeRoster(directory);
}

/**
 * Adopts the revocations of an older roster that lists no revoked certificate for them, because they concern an online
 * key or a party that has been replaced. The caller must then sign a roster.
 */
export function mergeReplacements(directory: FleetDirectory, published: FleetView, warn: Warn): void {
  const known = new Set(directory.record().revoked_serials);
  const missing = new Set([...published.revoked].filter((serial) => !known.has(serial)));
  if (missing.size === 0) return;
  const { renewed } = readRevocations(directory.path);
  const ids = listUnrevoked(directory).flatMap(({ id, serial }) =>
    [serial, ...(renewed.get(id) ?? [])].some((held) => missing.has(held)) ? id : [],
  );
  mergeParties(directory, published, warn, ids);
  directory.revoke([...missing]);
}

/** Follows a hand-over. A directory that has the replaced secret key could no longer sign, so it cannot follow. */
function adoptAuthorityKey(directory: FleetDirectory, authorityKey: Uint8Array): void {
  if (sameBytes(authorityKey, directory.publicKey())) return;
  if (existsSync(directory.at('authority.key')))
    throw new CommandError(
      `the authority's key was replaced in another copy of ${directory.path}; copy authority.key, ` +
        'authority*.pub, fleet.json and any revocation-history.json from there',
    );
  directory.writeAuthorityKey(authorityKey);
}

/** Returns true if the roster admits a certificate that the directory revokes, or an earlier one of a revoked party. */
function admitsRevoked(directory: FleetDirectory, signed: Signed): boolean {
  const { certificates, revoked_serials: serials } = rosterMessage.decode(signed.body);
  const excluded = new Set(serials);
  const revoked = new Set(directory.record().revoked_serials);
  const stored = new Map(directory.certificates().map(({ certificate: { id, serial } }) => [id, serial]));
  return certificates
    .map(({ body }) => certificateMessage.decode(body))
    .some(({ id, serial }) => !excluded.has(serial) && (revoked.has(serial) || revoked.has(stored.get(id) ?? serial)));
}

/** A roster that admits a revoked party is never stored, because the next freshness statement would confirm it. */
function mergeRoster(directory: FleetDirectory, published: FleetView): void {
  const local = directory.documents().roster;
  const latest = isSuperseded(directory, published, 'roster') ? published.documents.roster : local;
  const canSign = existsSync(directory.at('authority.key')) && !directory.isHandingOver();
  if (canSign && admitsRevoked(directory, latest)) {
    if (latest !== local) recordRoster(directory.path, local, latest);
    renewRoster(directory, published.roster.version);
  } else if (latest !== local) directory.writeDocument('roster', latest);
}

function mergeDocuments(directory: FleetDirectory, published: FleetView): void {
  const { policy, documents } = published;
  const isPolicyRival = directory.policy().version === policy.version && isSuperseded(directory, published, 'policy');
  if (isSuperseded(directory, published, 'policy')) directory.writeDocument('policy', documents.policy);
  mergeRoster(directory, published);
  if (isPolicyRival)
    throw new CommandError(
      `a different version ${policy.version} of the policy was published from another copy of ` +
        `${directory.path} and has replaced the local one; reapply your policy changes if needed, then run this ` +
        'command again',
    );
}
