/**
 * The short text form of an invitation, which people copy from a terminal (docs/design/protocol.md, "Enrolment"). It
 * expands to the same signed token as the long form. It omits the field names and the public key, which the secret
 * determines.
 */
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { invitationText, parseInvitation } from '@secagg/protocol/internal/core/fleet/enrolment';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type Bytes, type Invitation, SecaggError } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import {
  invitationMessage,
  type InvitationToken,
  invitationTokenMessage,
} from '@secagg/schema/internal/messages/fleet';

const PREFIX = 'secagg2-';
const LONG_PREFIX = 'secagg1-';
const LIMITS = { items: 32, objects: 32 };
/** The fields of the invitation that are included unchanged. */
const FIELDS = ['fleet', 'operator', 'id', 'roles', 'organisation', 'issued_at_ms', 'not_after_ms'] as const;

/** Returns the long form for a replacement, because the short form has no place for `predecessor`. */
export function formatShortInvitation(token: InvitationToken): string {
  if (token.predecessor) return invitationText(token);
  const { authority, secret, invitation, cluster_name: name } = token;
  const body = invitationMessage.decode(invitation.body);
  const cluster = body.cluster.length % 2 === 0 ? Buffer.from(body.cluster, 'hex') : body.cluster;
  const items = [authority, secret, invitation.signature, cluster, name ?? '', ...FIELDS.map((field) => body[field])];
  return PREFIX + Buffer.from(encodeCanonical(items)).toString('base64url');
}

/**
 * Parses the short or the long form, ignoring the quotes and line breaks that an email may have added.
 * @throws SecaggError `malformed`, whose message never includes the secret text
 */
export function parseAnyInvitation(pasted: string): InvitationToken {
  const text = pasted.replace(/[\s`\p{Quotation_Mark}]/gu, '');
  if (text.startsWith(LONG_PREFIX)) return parseInvitation(text);
  if (!text.startsWith(PREFIX))
    throw new SecaggError('malformed', `invalid invitation: it must start with ${PREFIX} or ${LONG_PREFIX}`);
  try {
    const bytes = new Uint8Array(Buffer.from(text.slice(PREFIX.length), 'base64url'));
    // The two schemas validate every item.
    const [authority, secret, signature, cluster, name, ...values] = decodeCanonical(bytes, LIMITS) as unknown[];
    const body = invitationMessage.encode({
      ...Object.fromEntries(FIELDS.map((field, i) => [field, values[i]])),
      v: 1,
      cluster: ArrayBuffer.isView(cluster) ? hex(cluster as Bytes) : cluster,
      public_key: identityPublicKey(secret as Bytes),
    } as Invitation);
    const token = { v: 1, authority, secret, invitation: { body, signature } };
    return invitationTokenMessage.schema.parse(name === '' ? token : { ...token, cluster_name: name });
  } catch {
    throw new SecaggError('malformed', 'the invitation is corrupted; check that you copied all of it');
  }
}
