/**
 * Verifies and approves enrolment requests. The authority verifies every request itself, regardless of who relayed it.
 */
import { formatSuggestion } from '@secagg/host/settings/text-value';
import { type Authority } from '@secagg/protocol/internal/core/fleet/authority';
import {
  isEnrolled,
  predates,
  type VerifiedEnrolment,
  verifyEnrolment,
} from '@secagg/protocol/internal/core/fleet/enrolment';
import { type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex, sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Certificate, type Enrolment, type Invitation, type PartyId, SecaggError } from '@secagg/schema';
import { enrolmentMessage } from '@secagg/schema/internal/messages/fleet';
import { certify, changePolicy } from '../signing/documents';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type FleetRecord } from '../../fleet-directory/fleet-record';
import { type Issued } from '../../fleet-directory/own-record';
import { CommandError } from '../../base/output';
import { getInvitationState } from './invitations';
import { completeRevocations } from '../../fleet-directory/revocations';
import { readRevocations, type RevocationHistory } from '../../fleet-directory/revocation-history';
import { type RelayedRequest } from '../../fleet-directory/offline-transfer';

export interface PendingEnrolment extends VerifiedEnrolment {
  readonly id: PartyId;
}

export interface ClassifiedRequests {
  readonly waiting: readonly PendingEnrolment[];
  /** Parties whose certificates are on the local roster, which may not have been published yet. */
  readonly signed: readonly PendingEnrolment[];
  /** Invalid requests, with the party id that each one claims. */
  readonly refused: readonly { readonly id: string; readonly problem: string }[];
}

/** The parts of the directory that the checks need. They grow with the fleet, so all requests share one reading. */
interface Snapshot {
  readonly record: FleetRecord;
  readonly ownRecord: Issued;
  readonly revokedSerials: ReadonlySet<number>;
  readonly revocations: RevocationHistory['revoked'];
  readonly issued: ReadonlyMap<string, Certificate>;
}

const readIssued = (directory: FleetDirectory): Map<string, Certificate> =>
  new Map(directory.certificates().map(({ certificate }) => [certificate.id, certificate]));

function readSnapshot(directory: FleetDirectory): Snapshot {
  const record = directory.record();
  return {
    record,
    ownRecord: directory.ownRecord(),
    revokedSerials: new Set(record.revoked_serials),
    revocations: readRevocations(directory.path).revoked,
    issued: readIssued(directory),
  };
}

/**
 * Sorts requests into valid and invalid ones, without side effects. If a party has requests for two keys, both are
 * rejected, because a coordinator colluding with the thief of an invitation could present both.
 */
export function classifyRequests(directory: FleetDirectory, requests: readonly RelayedRequest[]): ClassifiedRequests {
  const view = verifyFleet(directory.publicKey(), directory.documents());
  const waiting: PendingEnrolment[] = [];
  const signed: PendingEnrolment[] = [];
  const refused: { id: string; problem: string }[] = [];
  let snapshot: Snapshot | undefined;
  for (const { id, request } of requests) {
    try {
      const enrolment = enrolmentMessage.decode(request.body);
      if (isCertified(view, enrolment)) {
        signed.push({ id: enrolment.id, enrolment });
        continue;
      }
      const verified = verifyEnrolment(view, request, directory.now());
      snapshot ??= readSnapshot(directory);
      checkUnused(snapshot, verified);
      checkUnrevoked(snapshot, view, verified);
      waiting.push({ ...verified, id: verified.enrolment.id });
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      refused.push({ id, problem: `${error.code}: ${error.message}` });
    }
  }
  const byParty = Map.groupBy(waiting, ({ id }) => id);
  const isAlone = ({ id }: PendingEnrolment): boolean => byParty.get(id)?.length === 1;
  const problem =
    'duplicate: certificates were requested for two different keys, so one request is not from this ' +
    'party; invite it again';
  for (const { id } of waiting.filter((each) => !isAlone(each))) refused.push({ id, problem });
  return { waiting: waiting.filter(isAlone), signed, refused };
}

/** Returns true if the roster contains the requested certificate and it has not been revoked. */
export const isCertified = (view: FleetView, enrolment: Enrolment): boolean =>
  isEnrolled(view, enrolment) && !view.revoked.has(view.certificates.get(enrolment.id)?.serial ?? 0);

/** Applies the revocations that the roster does not show. */
function checkUnrevoked(
  { record, ownRecord, revokedSerials, revocations, issued }: Snapshot,
  view: FleetView,
  { enrolment: { id }, invitation }: VerifiedEnrolment,
): void {
  if (!invitation) {
    // After an interrupted command, the roster can still admit a revoked party.
    const listed = view.certificates.get(id) as Certificate;
    const stored = issued.get(id) ?? listed;
    const { serial } = stored.not_before_ms < listed.not_before_ms ? listed : stored;
    if (revokedSerials.has(serial)) throw new SecaggError('revoked', 'its certificate was revoked');
    return;
  }
  const state = getInvitationState(record, invitation);
  if (state === 'cancelled') throw new SecaggError('revoked', 'its invitation was cancelled or replaced');
  // A revocation cannot cancel the invitations of another copy, or those that a restored directory has forgotten.
  const isOwn = state !== undefined && getInvitationState(ownRecord, invitation) !== undefined;
  if (!isOwn && invitation.issued_at_ms < (revocations.get(id)?.ordered_at_ms ?? 0))
    throw new SecaggError('revoked', 'it was revoked after its invitation was issued; invite it again');
}

/** Rejects a used invitation, because a coordinator could replay the request of a party that has since been revoked. */
function checkUnused(snapshot: Snapshot, { enrolment, invitation }: VerifiedEnrolment): void {
  if (!invitation) return;
  const { used_invitations: used = {} } = snapshot.record;
  const { revokedSerials: revoked } = snapshot;
  const issued = snapshot.issued.get(enrolment.id);
  // If the certificate was issued from another copy of the fleet directory, only the invitation's age shows that it was
  // used.
  const isOlder = issued && predates(invitation, issued);
  const isUsed = Object.hasOwn(used, hex(invitation.public_key));
  if (!isUsed && !(isOlder && revoked.has(issued.serial))) return;
  // Allow a certificate that was issued but not added to a roster, for example because of a crash.
  if (issued && !revoked.has(issued.serial) && sameBytes(issued.public_key, enrolment.public_key)) return;
  throw new SecaggError('duplicate', 'its invitation has already been used', { party: enrolment.id });
}

/**
 * Selects the pending requests with the given names.
 * @param names each is a name, or name=key with the public key that the party printed. The key guards against a
 * coordinator that swaps a request after it was listed.
 * @throws CommandError if a name has no pending request, or the request is for a different key
 */
export function selectRequests(
  { waiting, refused }: Pick<ClassifiedRequests, 'waiting' | 'refused'>,
  names: readonly string[],
  all: boolean,
): readonly PendingEnrolment[] {
  if (all) return waiting;
  const ids = waiting.map(({ id }) => id);
  const byParty = Map.groupBy(waiting, ({ id }): string => id);
  return names.map((given) => {
    const [name, key] = given.split('=');
    const found = byParty.get(name)?.[0];
    if (!found) {
      const problem = refused.find(({ id }) => id === name)?.problem;
      throw new CommandError(
        `${name}: ${problem ?? `no pending request (see secagg routers list)${formatSuggestion(name, ids)}`}`,
      );
    }
    const asked = hex(found.enrolment.public_key);
    if (key !== undefined && key.toLowerCase() !== asked)
      throw new CommandError(`${name}: the pending request is for a different key, ${asked}`);
    return found;
  });
}

/** Issues the certificates. The caller must then sign a roster that includes them. */
export function issueAll(directory: FleetDirectory, waiting: readonly PendingEnrolment[], days: number): void {
  const authority = directory.authority();
  completeRevocations(directory);
  joinClusters(directory, authority, waiting);
  const record = directory.record();
  const issued = waiting.every(({ invitation }) => invitation) ? undefined : readIssued(directory);
  const subjects = waiting.map(({ id, enrolment, invitation }) => {
    const terms = invitation ?? issued?.get(id);
    if (!terms) throw new CommandError(`${directory.path} has no certificate of ${id} to renew`);
    const roles = invitation && isPromoted(record, invitation) ? (['committee', 'router'] as const) : terms.roles;
    return { id, roles, organisation: terms.organisation, publicKey: enrolment.public_key, days };
  });
  certify(directory, authority, subjects);
  recordUsedInvitations(directory, waiting);
}

/** Returns true if `fleet policy --candidates` named a router after it was invited. */
function isPromoted(record: FleetRecord, invitation: Invitation): boolean {
  const roles = getInvitationState(record, invitation) && record.invitations?.[hex(invitation.public_key)].roles;
  return !invitation.roles.includes('committee') && roles?.includes('committee') === true;
}

/** Signs a new policy if an invited router must be added to a cluster's explicit member list. */
function joinClusters(directory: FleetDirectory, authority: Authority, waiting: readonly PendingEnrolment[]): void {
  const terms = directory.policy();
  let isChanged = false;
  const clusters = terms.clusters.map((entry) => {
    const members = new Set(entry.members);
    const joining = waiting.filter(
      ({ id, invitation }) =>
        invitation?.cluster === entry.cluster && invitation.roles.includes('router') && !members.has(id),
    );
    if (entry.members.length === 0 || joining.length === 0) return entry;
    isChanged = true;
    return { ...entry, members: [...entry.members, ...joining.map(({ id }) => id)].sort() };
  });
  if (isChanged) changePolicy(directory, authority, { clusters });
}

function recordUsedInvitations(directory: FleetDirectory, certified: readonly PendingEnrolment[]): void {
  const entries = certified.flatMap(({ enrolment, invitation }) =>
    invitation ? [[hex(invitation.public_key), hex(enrolment.public_key)] as const] : [],
  );
  if (entries.length === 0) return;
  const record = directory.record();
  const used = { ...record.used_invitations, ...Object.fromEntries(entries) };
  directory.writeRecord({ ...record, used_invitations: used }, record);
}
