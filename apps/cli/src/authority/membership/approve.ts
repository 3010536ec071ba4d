/**
 * Verifies and approves enrolment requests. The authority verifies every request itself, regardless of who relayed it.
 */
import { existsSync } from 'node:fs';
import { formatSuggestion } from '@secagg/host';
import {
  type Authority,
  type FleetView,
  hex,
  isEnrolled,
  predates,
  sameBytes,
  type VerifiedEnrolment,
  verifyEnrolment,
  verifyFleet,
} from '@secagg/protocol/internal';
import { type Certificate, type Enrolment, type Invitation, type PartyId, SecaggError } from '@secagg/schema';
import { enrolmentMessage } from '@secagg/schema/internal';
import { certify, changePolicy } from '../signing/documents';
import { type FleetDirectory, readCertificate } from '../../fleet-directory/fleet-directory';
import { CommandError } from '../../base/output';
import { getInvitationState } from './invitations';
import { completeRevocations } from '../../fleet-directory/revocations';
import { readRevocations } from '../../fleet-directory/revocation-history';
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

/**
 * Sorts requests into valid and invalid ones, without side effects. If a party has requests for two keys, both are
 * rejected, because a coordinator colluding with the thief of an invitation could present both.
 */
export function classifyRequests(directory: FleetDirectory, requests: readonly RelayedRequest[]): ClassifiedRequests {
  const view = verifyFleet(directory.publicKey(), directory.documents());
  const waiting: PendingEnrolment[] = [];
  const signed: PendingEnrolment[] = [];
  const refused: { id: string; problem: string }[] = [];
  for (const { id, request } of requests) {
    try {
      const enrolment = enrolmentMessage.decode(request.body);
      if (isCertified(view, enrolment)) {
        signed.push({ id: enrolment.id, enrolment });
        continue;
      }
      const verified = verifyEnrolment(view, request, directory.now());
      checkUnused(directory, verified);
      checkUnrevoked(directory, view, verified);
      waiting.push({ ...verified, id: verified.enrolment.id });
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      refused.push({ id, problem: `${error.code}: ${error.message}` });
    }
  }
  const isAlone = ({ id }: PendingEnrolment): boolean => waiting.filter((other) => other.id === id).length === 1;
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
  directory: FleetDirectory,
  view: FleetView,
  { enrolment: { id }, invitation }: VerifiedEnrolment,
): void {
  const record = directory.record();
  if (!invitation) {
    // After an interrupted command, the roster can still admit a revoked party.
    const listed = view.certificates.get(id) as Certificate;
    const file = directory.at('parties', id, 'certificate.cbor');
    const stored = existsSync(file) ? readCertificate(file).certificate : listed;
    const { serial } = stored.not_before_ms < listed.not_before_ms ? listed : stored;
    if (record.revoked_serials.includes(serial)) throw new SecaggError('revoked', 'its certificate was revoked');
    return;
  }
  const state = getInvitationState(record, invitation);
  if (state === 'cancelled') throw new SecaggError('revoked', 'its invitation was cancelled or replaced');
  // A revocation cannot cancel the invitations of another copy, or those that a restored directory has forgotten.
  const isOwn = state !== undefined && getInvitationState(directory.ownRecord(), invitation) !== undefined;
  if (!isOwn && invitation.issued_at_ms < (readRevocations(directory.path).revoked.get(id)?.ordered_at_ms ?? 0))
    throw new SecaggError('revoked', 'it was revoked after its invitation was issued; invite it again');
}

/** Rejects a used invitation, because a coordinator could replay the request of a party that has since been revoked. */
function checkUnused(directory: FleetDirectory, { enrolment, invitation }: VerifiedEnrolment): void {
  const { used_invitations: used = {}, revoked_serials: revoked } = directory.record();
  if (!invitation) return;
  const issued = directory.certificates().find(({ certificate }) => certificate.id === enrolment.id)?.certificate;
  // If the certificate was issued from another copy of the fleet directory, only the invitation's age shows that it was
  // used.
  const isOlder = issued && predates(invitation, issued);
  const isUsed = Object.hasOwn(used, hex(invitation.public_key));
  if (!isUsed && !(isOlder && revoked.includes(issued.serial))) return;
  // Allow a certificate that was issued but not added to a roster, for example because of a crash.
  if (issued && !revoked.includes(issued.serial) && sameBytes(issued.public_key, enrolment.public_key)) return;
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
  return names.map((given) => {
    const [name, key] = given.split('=');
    const found = waiting.find(({ id }) => id === name);
    const problem = refused.find(({ id }) => id === name)?.problem;
    if (!found)
      throw new CommandError(
        `${name}: ${problem ?? `no pending request (see secagg routers list)${formatSuggestion(name, ids)}`}`,
      );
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
  for (const { id, enrolment, invitation } of waiting) {
    const before = () => directory.certificates().find(({ certificate }) => certificate.id === id)?.certificate;
    const terms = invitation ?? before();
    if (!terms) throw new CommandError(`${directory.path} has no certificate of ${id} to renew`);
    const { organisation } = terms;
    const roles = invitation && isPromoted(directory, invitation) ? (['committee', 'router'] as const) : terms.roles;
    certify(directory, authority, { id, roles, organisation, publicKey: enrolment.public_key }, days);
    if (invitation) recordUsedInvitation(directory, invitation, enrolment.public_key);
  }
}

/** Returns true if `fleet policy --candidates` named a router after it was invited. */
function isPromoted(directory: FleetDirectory, invitation: Invitation): boolean {
  const record = directory.record();
  const roles = getInvitationState(record, invitation) && record.invitations?.[hex(invitation.public_key)].roles;
  return !invitation.roles.includes('committee') && roles?.includes('committee') === true;
}

/** Signs a new policy if an invited router must be added to a cluster's explicit member list. */
function joinClusters(directory: FleetDirectory, authority: Authority, waiting: readonly PendingEnrolment[]): void {
  const terms = directory.policy();
  let isChanged = false;
  const clusters = terms.clusters.map((entry) => {
    const joining = waiting.filter(
      ({ id, invitation }) =>
        invitation?.cluster === entry.cluster && invitation.roles.includes('router') && !entry.members.includes(id),
    );
    if (entry.members.length === 0 || joining.length === 0) return entry;
    isChanged = true;
    return { ...entry, members: [...entry.members, ...joining.map(({ id }) => id)].sort() };
  });
  if (isChanged) changePolicy(directory, authority, { clusters });
}

function recordUsedInvitation(directory: FleetDirectory, { public_key }: Invitation, certified: Uint8Array): void {
  const record = directory.record();
  const used = { ...record.used_invitations, [hex(public_key)]: hex(certified) };
  directory.writeRecord({ ...record, used_invitations: used }, record);
}
