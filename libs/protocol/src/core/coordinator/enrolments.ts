/**
 * Certificate requests that are waiting for the authority (docs/design/protocol.md, "Enrolment"). The coordinator only
 * stores them for the authority to fetch. They grant no rights.
 */
import { type Bytes, SecaggError } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { enrolmentMessage, enrolmentRequestMessage, invitationMessage } from '@secagg/schema/internal/messages/fleet';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { ensure } from '../checks/check';
import { type FleetView } from '../fleet/fleet-view';
import { isEnrolled, verifyEnrolment } from '../fleet/enrolment';
import { sameBytes } from '../wire/documents';
import { type CoordinatorEvent, type CoordinatorState, type WaitingEnrolment } from './state';

/**
 * The maximum number of pending requests from invited parties. Renewals are exempt because the number of certificates
 * already bounds them.
 */
const MAX_PENDING = 1024;
/** How long a certified party must wait before it can change the key in a pending renewal, in milliseconds. */
const RENEWAL_LOCK_MS = DAY_MS;

/**
 * Returns the event that stores an enrolment request. Returns no event if the same request is already stored or the
 * roster already has the certificate.
 * @throws SecaggError `duplicate` for a second key under one invitation, `overloaded`, or any error from {@link
 * verifyEnrolment}.
 */
export function receiveEnrolment(state: CoordinatorState, bytes: Bytes, nowMs: number): CoordinatorEvent[] {
  checkBytes('bytes', bytes);
  const { enrolment, invitation } = verifyEnrolment(state.view, enrolmentRequestMessage.decode(bytes), nowMs);
  const party = enrolment.id;
  const held = state.enrolments.get(party);
  if (isEnrolled(state.view, enrolment) || (held && sameBytes(held.request, bytes))) return [];
  if (held) {
    const isNewer = invitation
      ? invitation.issued_at_ms > (held.invitation?.issued_at_ms ?? 0)
      : nowMs > held.atMs + RENEWAL_LOCK_MS;
    ensure('enrolment.once', isNewer, 'duplicate', `${party} has already requested a certificate for a different key`, {
      party,
    });
  }
  const invited = [...state.enrolments.values()].filter(
    (pending) => pending.invitation && isPending(state.view, pending, nowMs),
  );
  if (!held && invitation && invited.length >= MAX_PENDING)
    throw new SecaggError(
      'overloaded',
      `too many invited parties are waiting for certificates (limit: ${MAX_PENDING})`,
    );
  return [{ type: 'enrolment-asked', request: bytes, atMs: nowMs }];
}

export function applyEnrolment(
  state: CoordinatorState,
  { request, atMs }: Extract<CoordinatorEvent, { type: 'enrolment-asked' }>,
): void {
  const { body, invitation } = enrolmentRequestMessage.decode(request);
  const enrolment = enrolmentMessage.decode(body);
  state.enrolments.set(enrolment.id, {
    request,
    atMs,
    enrolment,
    ...(invitation ? { invitation: invitationMessage.decode(invitation.body) } : {}),
  });
  // The new request may itself be obsolete: a journal whose oldest documents were pruned starts with a later roster,
  // which may already have the certificate.
  forgetEnrolled(state, atMs);
}

/** Removes requests that are no longer pending. Call it after new documents arrive or time passes. */
export function forgetEnrolled(state: CoordinatorState, nowMs: number): void {
  for (const [party, pending] of state.enrolments)
    if (!isPending(state.view, pending, nowMs)) state.enrolments.delete(party);
}

function isPending(view: FleetView, { enrolment, invitation }: WaitingEnrolment, nowMs: number): boolean {
  if (isEnrolled(view, enrolment)) return false;
  // Drop invitations from a revoked operator, which would otherwise occupy the queue until they expire.
  const known = view.certificates.get(invitation?.operator ?? enrolment.id);
  if (known === undefined || view.revoked.has(known.serial)) return false;
  return invitation ? nowMs <= invitation.not_after_ms : known.serial === enrolment.replaces;
}

/** Returns the pending enrolment requests, oldest first. */
export const waitingEnrolments = (state: CoordinatorState, nowMs: number): WaitingEnrolment[] =>
  [...state.enrolments.values()]
    .filter((pending) => isPending(state.view, pending, nowMs))
    .sort((a, b) => a.atMs - b.atMs || (a.enrolment.id < b.enrolment.id ? -1 : 1));
