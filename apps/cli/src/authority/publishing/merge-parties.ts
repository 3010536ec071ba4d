/**
 * Chooses between each party's local and published certificates. A revocation on either side takes precedence, unless
 * the other side has admitted the party since. Otherwise, the more recent certificate is chosen.
 */
import { existsSync } from 'node:fs';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex, sameBytes, sameDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type Certificate, type PartyId, type Signed } from '@secagg/schema';
import { certificateMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { readRevocations, type RevocationHistory } from '../../fleet-directory/revocation-history';
import {
  completeRevocations,
  followsRevocation,
  readOnlineKeySerial,
  readParties,
} from '../../fleet-directory/revocations';
import { MergeChanges } from './merge-changes';
import { completeSerialMove, isUnknownTo, reissueTakenSerials, skipPublishedSerials } from './serial-collisions';

export type Warn = (text: string) => void;

/** The state of both sides before any party is merged. */
interface Merge {
  readonly directory: FleetDirectory;
  readonly published: FleetView;
  readonly warn: Warn;
  readonly changes: MergeChanges;
  readonly history: RevocationHistory;
  /** The directory's revoked serial numbers, stored certificates and roster. */
  readonly revoked: ReadonlySet<number>;
  readonly stored: ReadonlyMap<string, Signed>;
  readonly listed: ReadonlyMap<string, Certificate>;
  /** The party that has each serial number on the published roster. */
  readonly holders: ReadonlyMap<number, string>;
  /** The serial numbers of the online key, and those that the history attributes to a name. */
  readonly attributed: ReadonlySet<number | undefined>;
  /** The revocations of the local roster, if it is later than the published one and has all of its revocations. */
  readonly laterRevoked: ReadonlySet<number> | undefined;
}

/** @param ids defaults to every party on either side */
export function mergeParties(
  directory: FleetDirectory,
  published: FleetView,
  warn: Warn,
  ids?: readonly string[],
): void {
  completeSerialMove(directory);
  completeRevocations(directory);
  skipPublishedSerials(directory, published);
  reissueTakenSerials(directory, published);
  const parties = readParties(directory);
  const history = readRevocations(directory.path);
  const named = [...history.revoked.values()].flatMap(({ serials }) => serials);
  const merge: Merge = {
    directory,
    published,
    warn,
    changes: new MergeChanges(),
    history,
    revoked: new Set(directory.record().revoked_serials),
    stored: new Map(directory.certificates().map(({ certificate, signed }) => [certificate.id, signed])),
    listed: new Map(directory.onRoster().map((certificate) => [certificate.id, certificate])),
    holders: new Map([...published.certificates.values()].map(({ serial, id }) => [serial, id])),
    attributed: new Set([...named, readOnlineKeySerial(directory)]),
    laterRevoked: readLaterRevocations(directory, published),
  };
  for (const id of ids ?? new Set([...parties.keys(), ...published.certificates.keys()])) {
    const ours = parties.get(id);
    const theirs = published.certificates.get(id as PartyId);
    if (!theirs) adoptRevocation(merge, ours);
    else if (published.revoked.has(theirs.serial)) mergeRevoked(merge, theirs, ours);
    else mergeUnrevoked(merge, theirs, ours);
  }
  merge.changes.apply(directory, published);
}

function readLaterRevocations(directory: FleetDirectory, published: FleetView): Merge['laterRevoked'] {
  const { version, revoked_serials: serials } = rosterMessage.decode(directory.documents().roster.body);
  const revoked = new Set(serials);
  return version > published.roster.version && revoked.isSupersetOf(published.revoked) ? revoked : undefined;
}

const isSameCertificate = (a: Certificate, b: Certificate | undefined): boolean =>
  b !== undefined && sameBytes(certificateMessage.encode(a), certificateMessage.encode(b));

/** A tie goes to the published certificate, so that all copies agree after one has reissued it. */
const isAsRecent = (theirs: Certificate, ours: Certificate | undefined): boolean =>
  !ours || theirs.not_before_ms >= ours.not_before_ms;

/** Merges a party that the published roster revokes. */
function mergeRevoked(merge: Merge, theirs: Certificate, ours: Certificate | undefined): void {
  const { changes, history, revoked, published } = merge;
  const signedAtMs = published.roster.issued_at_ms;
  const revocation = history.revoked.get(theirs.id);
  const isKnown = revoked.has(theirs.serial) && !isRevokedForAnother(merge, theirs);
  if (!ours || isAsRecent(theirs, ours)) {
    if (ours && ours.serial !== theirs.serial && merge.stored.has(ours.id) && !revoked.has(ours.serial))
      changes.revokedLocal.push([ours, signedAtMs]);
    if (!isKnown || !isSameCertificate(theirs, ours)) changes.revokedPublished.push([theirs, signedAtMs]);
    return store(merge, theirs);
  }
  if (revoked.has(ours.serial) || isImportedReplacement(merge, ours)) return;
  const isReadmitted = isKnown || (revocation?.ordered_at_ms ?? 0) > signedAtMs;
  if (isReadmitted) adoptRevocation(merge, ours);
  else revokeOurs(merge, ours);
}

/** Returns true if the certificate is only on a later local roster, which has all of the published revocations. */
const isImportedReplacement = ({ laterRevoked, stored }: Merge, { id, serial }: Certificate): boolean =>
  !stored.has(id) && laterRevoked?.has(serial) === false;

/** Merges a party that the published roster admits. */
function mergeUnrevoked(merge: Merge, theirs: Certificate, ours: Certificate | undefined): void {
  const { directory, history, revoked, published } = merge;
  const admitted = ours && !revoked.has(ours.serial) ? ours : undefined;
  if (isSameCertificate(theirs, admitted)) return store(merge, theirs);
  const revocation = history.revoked.get(theirs.id);
  // A replacement can have the number that this directory gave to a renewal of the revoked key.
  const isForOtherKey =
    revocation?.serials.includes(theirs.serial) && !revocation.keys.includes(hex(theirs.public_key));
  const isCollision = revoked.has(theirs.serial) && (isForOtherKey || isRevokedForAnother(merge, theirs));
  const isRevoked = revoked.has(theirs.serial) && !isCollision;
  // A copy without the key signs nothing, so it follows an offline authority that has admitted the same key again.
  const isImported =
    !existsSync(directory.at('authority.key')) && isSameCertificate(theirs, merge.listed.get(theirs.id));
  const accepted = isImported ? theirs : admitted;
  if (isRevoked || (revocation && !followsRevocation(theirs, published, revocation, accepted, directory.now())))
    return admitted ? retainAdmitted(merge, theirs, admitted) : keepOut(merge, theirs, ours);

  const isReplaced = !admitted || isRevokedElsewhere(merge, admitted);
  if (isCollision) {
    if (isReplaced || theirs.not_before_ms > admitted.not_before_ms) merge.changes.reissued.push(theirs);
  } else if (isReplaced || isAsRecent(theirs, ours)) store(merge, theirs, !admitted);
}

/** Revokes a published certificate. The roster lists the latest key, so that the node replaces it when it rejoins. */
function keepOut(merge: Merge, theirs: Certificate, ours: Certificate | undefined): void {
  const { id, serial } = theirs;
  if (!isSameCertificate(theirs, merge.listed.get(id)))
    merge.warn(
      `${id} stays revoked: the coordinator's roster lists it with certificate ${serial}, but does not show that an ` +
        `operator admitted it after the revocation in ${merge.directory.path}; ${adviseAdmission(theirs)}`,
    );
  if (isAsRecent(theirs, ours)) {
    merge.changes.revokedPublished.push([theirs, merge.history.revoked.get(id)?.latest_ms ?? merge.directory.now()]);
    store(merge, theirs);
  } else merge.changes.revokedSerials.push(serial);
}

/** Rejects a published certificate of a party that has been revoked and admitted again. */
function retainAdmitted(merge: Merge, theirs: Certificate, admitted: Certificate): void {
  const { changes, directory, revoked } = merge;
  const { id, serial } = theirs;
  if (isRevokedElsewhere(merge, admitted)) revokeOurs(merge, admitted);
  else if (admitted.serial === serial) changes.reissued.push(admitted);
  if (revoked.has(serial)) return;
  merge.warn(
    `revoked certificate ${serial} of ${id} on the coordinator's roster, because it may belong to the party that ` +
      `was revoked and replaced in ${directory.path}`,
  );
  changes.revokedSerials.push(serial);
}

/** Returns true if the published roster newly revokes the certificate, or one that it was renewed from. */
function isRevokedElsewhere(merge: Merge, { id, serial }: Certificate): boolean {
  const { history, listed, published, revoked, holders } = merge;
  const isNewlyRevoked = (held: number): boolean =>
    published.revoked.has(held) && !revoked.has(held) && (holders.get(held) ?? id) === id;
  const onRoster = listed.get(id);
  if (onRoster && isNewlyRevoked(onRoster.serial) && !isUnknownTo(published, onRoster, history)) return true;
  return [serial, ...(history.renewed.get(id) ?? [])].some(isNewlyRevoked);
}

/** Returns true if the directory revoked the certificate's serial number only for another party or the online key. */
const isRevokedForAnother = ({ attributed, history }: Merge, { id, serial }: Certificate): boolean =>
  attributed.has(serial) && !history.revoked.get(id)?.serials.includes(serial);

function adoptRevocation(merge: Merge, ours: Certificate | undefined): void {
  if (ours && !merge.revoked.has(ours.serial) && isRevokedElsewhere(merge, ours)) revokeOurs(merge, ours);
}

function revokeOurs(merge: Merge, ours: Certificate): void {
  merge.warn(
    `${ours.id} is now revoked in ${merge.directory.path}, because the coordinator's roster revokes a serial number ` +
      `that it has had; ${adviseAdmission(ours)}`,
  );
  merge.changes.revokedLocal.push([ours, merge.published.roster.issued_at_ms]);
}

function adviseAdmission({ id, roles }: Certificate): string {
  const isNode = roles.every((role) => role === 'router' || role === 'committee');
  const command = isNode ? `routers invite ${id} --preapprove` : `fleet issue ${id} --roles ${roles.join(',')}`;
  return `if it belongs in the fleet, run secagg ${command}`;
}

function store({ changes, published, stored, listed }: Merge, { id }: Certificate, isAdmission = false): void {
  const signed = published.signedCertificates.get(id) as Signed;
  const before = stored.get(id);
  // Do not recreate a party directory that was removed. Signing the next roster reports it as missing.
  const isNeeded = before ? !sameDocument(before, signed) : isAdmission || !listed.has(id);
  if (isNeeded) changes.stored.push(id);
}
