/**
 * Enrolment lets a party join the roster with a key that it generated itself, and later renew its certificate
 * (docs/design/protocol.md, "Enrolment"). The coordinator only relays requests. The authority verifies them again
 * before signing the roster.
 */
import { generateIdentityKey, identityPublicKey, signMessage, verifyMessage } from '@secagg/crypto/internal/identity';
import {
  type Bytes,
  type Certificate,
  type ClusterHash,
  type Enrolment,
  type EnrolmentRequest,
  type Invitation,
  type ProblemCode,
  type RandomBytes,
  SecaggError,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import {
  enrolmentMessage,
  invitationMessage,
  type InvitationToken,
  invitationTokenMessage,
} from '@secagg/schema/internal/messages/fleet';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { ensure, reject } from '../checks/check';
import { type Identity, openDocument, sameBytes, signDocument } from '../wire/documents';
import { certificateOf, type FleetView, ownKey } from './fleet-view';

/** The maximum lifetime of an unused invitation. */
export const LONGEST_INVITATION_MS = 31 * DAY_MS;

/** The maximum lifetime of an unapproved request to change keys. */
const MAX_REQUEST_AGE_MS = LONGEST_INVITATION_MS;

export interface InvitationTerms {
  readonly fleet: string;
  readonly authorityKey: Bytes;
  readonly id: Invitation['id'];
  readonly roles: Invitation['roles'];
  readonly organisation: string;
  readonly cluster: ClusterHash;
  readonly issuedAtMs: number;
  readonly notAfterMs: number;
}

/** Creates an invitation token. The token is a secret for the invited party, and its key authorises one certificate. */
export function invite(operator: Identity, terms: InvitationTerms, random: RandomBytes): InvitationToken {
  const { publicKey, secretKey } = generateIdentityKey(random);
  const { fleet, id, roles, organisation, cluster, issuedAtMs: issued_at_ms, notAfterMs: not_after_ms } = terms;
  const times = { issued_at_ms, not_after_ms };
  const body = { v: 1 as const, fleet, operator: operator.id, id, roles, organisation, cluster, public_key: publicKey };
  const invitation = signDocument(invitationMessage, fleet, { ...body, ...times }, operator.secretKey);
  return { v: 1, authority: terms.authorityKey, invitation, secret: secretKey };
}

const domain = (fleet: string) => ({ type: enrolmentMessage.type, fleet });

function request(enrolment: Enrolment, secretKey: Bytes, authorisingKey: Bytes): Omit<EnrolmentRequest, 'invitation'> {
  const body = enrolmentMessage.encode(enrolment);
  return {
    body,
    signature: signMessage(secretKey, domain(enrolment.fleet), body),
    authorisation: signMessage(authorisingKey, domain(enrolment.fleet), body),
  };
}

/**
 * Creates a request for a certificate for this key. The request is deterministic, so it can safely be sent repeatedly.
 */
export function askToEnrol({ invitation, secret }: InvitationToken, secretKey: Bytes): EnrolmentRequest {
  checkBytes('secretKey', secretKey);
  const { fleet, id } = invitationMessage.decode(invitation.body);
  const enrolment = { v: 1 as const, fleet, id, public_key: identityPublicKey(secretKey) };
  return { ...request(enrolment, secretKey, secret), invitation };
}

/**
 * Creates a request to replace a certificate that is still valid, for the same key or a new one.
 * @param nowMs The current time. Defaults to when the fleet documents were accepted, or else when the roster was
 * issued.
 */
export function askToRenew(
  view: FleetView,
  identity: Identity,
  nextKey: Bytes = ownKey(view, identity),
  nowMs = view.takenAtMs ?? view.roster.issued_at_ms,
): EnrolmentRequest {
  checkBytes('nextKey', nextKey);
  const known = view.certificates.get(identity.id);
  if (known === undefined) throw new SecaggError('unknown_party', `${identity.id} is not on the roster`);
  const public_key = identityPublicKey(nextKey);
  const isEarly = !sameBytes(public_key, known.public_key) && nowMs < renewsAt(known);
  const enrolment = {
    v: 1 as const,
    fleet: view.fleet,
    id: identity.id,
    public_key,
    replaces: known.serial,
    ...(isEarly ? { asked_at_ms: nowMs } : {}),
  };
  return request(enrolment, nextKey, ownKey(view, identity));
}

/** A verified enrolment request, which determines the contents of the certificate. */
export interface VerifiedEnrolment {
  readonly enrolment: Enrolment;
  /** Absent for a renewal. */
  readonly invitation?: Invitation;
}

/**
 * Verifies that the party holds the key to be certified, and that it either has an operator's invitation or holds the
 * key of its current certificate.
 * @throws SecaggError `bad_signature`, `expired`, `policy`, any error from {@link certificateOf}, or `duplicate` if an
 * invited party already has a certificate for another key.
 */
export function verifyEnrolment(view: FleetView, signedRequest: EnrolmentRequest, nowMs: number): VerifiedEnrolment {
  const { fleet } = view;
  const enrolment = enrolmentMessage.decode(signedRequest.body);
  const { id: party } = enrolment;
  ensure('enrolment.own_key', enrolment.fleet === fleet, 'policy', 'the request is for a different fleet', { party });
  const isBy = (key: Bytes, signature: Bytes) => verifyMessage(key, domain(fleet), signature, signedRequest.body);
  const isOwn = isBy(enrolment.public_key, signedRequest.signature);
  const foreign = 'the request is not signed by the key to be certified';
  ensure('enrolment.own_key', isOwn, 'bad_signature', foreign, { party });
  const invitation = signedRequest.invitation && verifyInvitation(view, enrolment, signedRequest.invitation, nowMs);
  const isAuthorised = isBy(invitation?.public_key ?? replacedKey(view, enrolment, nowMs), signedRequest.authorisation);
  const problem = `the request is not signed by ${invitation ? "the invitation's key" : "the party's current key"}`;
  authorise(party, isAuthorised, 'bad_signature', problem);
  return { enrolment, invitation };
}

const authorise = (party: string, holds: boolean, code: ProblemCode, problem: string): void =>
  ensure('enrolment.authorised', holds, code, problem, { party });

function verifyInvitation(
  view: FleetView,
  { id: party, replaces, public_key }: Enrolment,
  signed: NonNullable<EnrolmentRequest['invitation']>,
  nowMs: number,
): Invitation {
  const claimed = invitationMessage.decode(signed.body);
  const operator = certificateOf(view, claimed.operator, 'operator', nowMs);
  const invitation = openDocument(invitationMessage, view.fleet, signed, operator.public_key, claimed.operator);
  const { issued_at_ms: issued, not_after_ms: end } = invitation;
  const matchesInvitation = invitation.fleet === view.fleet && invitation.id === party && replaces === undefined;
  authorise(party, matchesInvitation, 'policy', 'the invitation is for a different party');
  const isShort = end - issued <= LONGEST_INVITATION_MS && issued <= nowMs + view.policy.clock_tolerance_ms;
  authorise(party, isShort, 'policy', 'the invitation is valid for too long or is dated in the future');
  authorise(party, nowMs <= end, 'expired', 'the invitation has expired');
  const known = view.certificates.get(party);
  const isCertified = known !== undefined && !view.revoked.has(known.serial) && nowMs <= known.not_after_ms;
  if (isCertified && !sameBytes(known.public_key, public_key))
    reject('enrolment.once', 'duplicate', `${party} already has a certificate for a different key; revoke it first`, {
      party,
    });
  return invitation;
}

function replacedKey(
  view: FleetView,
  { id: party, replaces, public_key: next, asked_at_ms: askedMs }: Enrolment,
  nowMs: number,
): Bytes {
  const known = view.certificates.get(party);
  if (!known) throw new SecaggError('unknown_party', `${party} is not on the roster`, { party });
  const { public_key } = certificateOf(view, party, known.roles[0], nowMs);
  authorise(party, known.serial === replaces, 'policy', 'the certificate has already been replaced');
  // Key-change requests expire because a key that was requested long ago and then abandoned may have been compromised.
  // A request without a timestamp is valid only while the certificate is close to expiry.
  const { clock_tolerance_ms: tolerance } = view.policy;
  const isCurrent =
    sameBytes(next, public_key) ||
    (askedMs === undefined
      ? nowMs >= renewsAt(known) - tolerance
      : askedMs <= nowMs + tolerance && nowMs <= askedMs + MAX_REQUEST_AGE_MS);
  authorise(party, isCurrent, 'expired', 'the request to change keys has expired or is not valid yet');
  return public_key;
}

/** Returns whether the roster already contains the requested certificate. */
export function isEnrolled(view: FleetView, { id, public_key, replaces }: Enrolment): boolean {
  const known = view.certificates.get(id);
  return known !== undefined && sameBytes(known.public_key, public_key) && known.serial !== replaces;
}

/** Certificates are backdated so that parties with slow clocks accept them immediately. */
export const BACKDATED_MS = HOUR_MS;

/** Returns whether an invitation was issued before its party's certificate, and therefore counts as used. */
export const predates = (invitation: Invitation, certificate: Certificate): boolean =>
  invitation.issued_at_ms < certificate.not_before_ms + BACKDATED_MS;

const TOKEN_PREFIX = 'secagg1-';

/** Encodes a token as text that is safe to paste into an email or a shell. */
export const invitationText = (token: InvitationToken): string =>
  TOKEN_PREFIX + Buffer.from(invitationTokenMessage.encode(token)).toString('base64url');

/**
 * Parses the text form of an invitation token.
 * @throws SecaggError `malformed` if the text is not a valid invitation. The message never includes the text, which is
 * a secret.
 */
export function parseInvitation(text: string): InvitationToken {
  const trimmed = text.trim();
  if (!/^secagg1-[A-Za-z0-9_-]+$/.test(trimmed))
    throw new SecaggError(
      'malformed',
      `invalid invitation: it must start with ${TOKEN_PREFIX} and contain no spaces or line breaks`,
    );
  const bytes = new Uint8Array(Buffer.from(trimmed.slice(TOKEN_PREFIX.length), 'base64url'));
  const token = unlessRefused(() => invitationTokenMessage.decode(bytes));
  if (!token) throw new SecaggError('malformed', 'the invitation is corrupted; check that you copied all of it');
  return token;
}

const MAX_RENEWAL_NOTICE_MS = 14 * DAY_MS;

/**
 * Returns whether a signed document is due for renewal, which is during the last quarter of its lifetime and at most
 * two weeks before it expires.
 */
export const isRenewalDue = (fromMs: number, endsMs: number, nowMs: number): boolean =>
  endsMs - nowMs < Math.min(MAX_RENEWAL_NOTICE_MS, (endsMs - fromMs) / 4);

/** A certificate is renewed in the last third of its lifetime, but no earlier than this before it expires. */
const RENEW_BEFORE_MS = 30 * DAY_MS;

/** Returns when a party should request its next certificate, in Unix milliseconds. */
export const renewsAt = ({ not_before_ms: from, not_after_ms: end }: Certificate): number =>
  end - Math.min(RENEW_BEFORE_MS, Math.floor((end - from) / 3));
