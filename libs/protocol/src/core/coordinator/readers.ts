/** Determines who signed a read, and what that party may read (docs/design/protocol.md, "Signed reads"). */
import { type Bytes, type Certificate, type Invitation, type PartyId, type ProblemCode } from '@secagg/schema';
import { handOverMessage, invitationMessage } from '@secagg/schema/internal/messages/fleet';
import { type ReadProof } from '@secagg/schema/internal/messages/read-proof';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { LONGEST_INVITATION_MS, predates } from '../fleet/enrolment';
import { certificateOf, type FleetView } from '../fleet/fleet-view';
import { isReadSigned, parseReadProof } from '../fleet/signed-read';
import { isSignedBy, sameBytes } from '../wire/documents';
import { type CoordinatorState } from './state';

/** Limits the replay of a captured signature. A client whose clock is further off signs again with `now_ms`. */
export const MAX_READ_SKEW_MS = 60_000;

/** What a key may read: everything, only the fleet's documents, or nothing. `code` and `reason` explain a limit. */
type Rights =
  | { readonly reads: 'everything'; readonly party?: PartyId }
  | {
      readonly reads: 'documents' | 'nothing';
      readonly party: PartyId;
      readonly code: ProblemCode;
      readonly reason: string;
    };

export type VerifiedReader = Rights & {
  readonly signedAtMs: number;
  /** The party whose certified key has signed, even if the certificate is not valid at the coordinator's time. */
  readonly signer?: PartyId | undefined;
};

interface KnownKey {
  readonly key: Bytes;
  readonly rights: Rights;
  readonly party?: PartyId;
  /** Verifies the document that names the key, if the caller supplied that document. */
  readonly isGenuine?: () => boolean;
}

type State = Pick<CoordinatorState, 'view' | 'enrolments'>;

const PRECEDENCE: readonly Rights['reads'][] = ['everything', 'documents', 'nothing'];

/**
 * Returns undefined unless a key that the fleet knows has signed this target. The caller must check `signedAtMs`. The
 * key is selected before any signature is verified, so a header costs at most two verifications.
 */
export function verifyReader(state: State, header: string, target: string, nowMs: number): VerifiedReader | undefined {
  const proof = parseReadProof(header);
  if (!proof || !isOfFleet(state.view, proof)) return undefined;
  const rank = ({ rights }: KnownKey): number => PRECEDENCE.indexOf(rights.reads);
  for (const { key, rights, party, isGenuine } of listKnownKeys(state, proof, nowMs).sort(
    (a, b) => rank(a) - rank(b),
  )) {
    const signer = proof.signatures.find(({ public_key: signing }) => sameBytes(signing, key));
    if (!signer) continue;
    const isValid = isGenuine?.() !== false && isReadSigned(proof, target, signer);
    return isValid ? { ...rights, signedAtMs: proof.at_ms, signer: party } : undefined;
  }
  return undefined;
}

/** The hand-overs were verified with the roster. */
const isOfFleet = ({ authorityKey, roster }: FleetView, { authority }: ReadProof): boolean =>
  sameBytes(authority, authorityKey) ||
  (roster.hand_overs ?? []).some(({ body }) => sameBytes(handOverMessage.decode(body).previous, authority));

function listKnownKeys({ view, enrolments }: State, proof: ReadProof, nowMs: number): KnownKey[] {
  const keys: KnownKey[] = [{ key: view.authorityKey, rights: { reads: 'everything' } }];
  if (proof.party === undefined) return keys;
  const certificate = view.certificates.get(proof.party);
  if (certificate)
    keys.push({
      key: certificate.public_key,
      rights: getCertifiedRights(view, certificate, nowMs),
      party: proof.party,
    });
  // A pending renewal needs no entry, because the party also signs with its certified key.
  const pending = enrolments.get(proof.party);
  if (pending?.invitation)
    keys.push({ key: pending.enrolment.public_key, rights: getInvitedRights(view, pending.invitation, nowMs) });
  const invited = unlessRefused(() => findInvitedKey(view, proof, nowMs));
  return invited ? [...keys, invited] : keys;
}

function findInvitedKey(
  view: FleetView,
  { party, invitation: signed }: ReadProof,
  nowMs: number,
): KnownKey | undefined {
  if (!signed) return undefined;
  const invitation = invitationMessage.decode(signed.body);
  if (invitation.id !== party || invitation.fleet !== view.fleet) return undefined;
  const operator = certificateOf(view, invitation.operator, 'operator', nowMs);
  return {
    key: invitation.public_key,
    rights: getInvitedRights(view, invitation, nowMs),
    isGenuine: () => isSignedBy(invitationMessage, view.fleet, signed, operator.public_key),
  };
}

function getCertifiedRights(view: FleetView, certificate: Certificate, nowMs: number): Rights {
  const { id, serial, not_before_ms: fromMs, not_after_ms: untilMs } = certificate;
  if (view.revoked.has(serial))
    return { reads: 'nothing', party: id, code: 'revoked', reason: `the certificate of ${id} was revoked` };
  if (nowMs >= fromMs && nowMs <= untilMs) return { reads: 'everything', party: id };
  const reason = `the certificate of ${id} has expired or is not valid yet; the authority can run secagg fleet renew ${id}`;
  return { reads: 'documents', party: id, code: 'expired', reason };
}

function getInvitedRights(view: FleetView, invitation: Invitation, nowMs: number): Rights {
  const { id, issued_at_ms: issuedMs, not_after_ms: untilMs } = invitation;
  const deny = (code: ProblemCode, reason: string): Rights => ({ reads: 'nothing', party: id, code, reason });
  const inviteAgain = `secagg routers invite ${id} --preapprove`;
  const certificate = view.certificates.get(id);
  // A revoked node still has the invitation with which it joined.
  if (certificate && predates(invitation, certificate))
    return view.revoked.has(certificate.serial)
      ? deny('revoked', `${id} was revoked after this invitation was issued; the operator must run ${inviteAgain}`)
      : deny(
          'duplicate',
          `${id} already has a certificate for a different key; to replace that node, the operator must run ` +
            `secagg routers revoke ${id} and then ${inviteAgain}`,
        );
  if (nowMs > untilMs) return deny('expired', `the invitation has expired; the operator must run ${inviteAgain}`);
  if (untilMs - issuedMs > LONGEST_INVITATION_MS || issuedMs > nowMs + view.policy.clock_tolerance_ms)
    return deny('policy', 'the invitation is valid for too long or is dated in the future');
  return {
    reads: 'documents',
    party: id,
    code: 'unknown_party',
    reason: `${id} is invited, but has not been admitted yet`,
  };
}
