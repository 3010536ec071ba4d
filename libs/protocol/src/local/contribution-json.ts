/** The JSON form of a contribution, and the checks that its fields match the signed header. */
import { type Bytes, SecaggError } from '@secagg/schema';
import { contributionMessage, headerMessage } from '@secagg/schema/internal/messages/round';
import { toBase64 } from './json';

/**
 * A contribution as plain JSON. Only `encrypted_signal` is authoritative. The other fields repeat its signed header for
 * routing and logging.
 */
export interface EncryptedRewardContribution {
  readonly router_id: string;
  /** The signed, encrypted contribution in its wire format (docs/design/protocol.md), encoded as base64. */
  readonly encrypted_signal: string;
  /** The router's Ed25519 signature over the contribution's header, encoded as base64. */
  readonly signature: string;
  /** When the contribution was created, in ISO 8601 format. Advisory only. */
  readonly timestamp: string;
  readonly aggregation_round: number;
}

export function toEncryptedContribution(bytes: Bytes): EncryptedRewardContribution {
  const { header } = contributionMessage.view(bytes);
  const { router, round, timestamp_ms } = headerMessage.view(header.body);
  return {
    router_id: router,
    encrypted_signal: toBase64(bytes),
    signature: toBase64(header.signature),
    timestamp: new Date(timestamp_ms).toISOString(),
    aggregation_round: round,
  };
}

/**
 * Extracts the wire bytes from the JSON form of a contribution. Signatures are not verified until the contribution is
 * collected.
 * @throws SecaggError `malformed` if `encrypted_signal` is missing or is not base64, `invalid` if another field
 * contradicts the header, or a decoding error.
 */
export function fromEncryptedContribution(contribution: EncryptedRewardContribution): {
  readonly bytes: Bytes;
  readonly cluster: string;
} {
  const encoded: unknown = contribution?.encrypted_signal;
  const bytes = typeof encoded === 'string' ? Buffer.from(encoded, 'base64') : undefined;
  if (!bytes || bytes.toString('base64') !== encoded)
    throw new SecaggError('malformed', 'encrypted_signal is not base64', { path: 'encrypted_signal' });
  const expected = toEncryptedContribution(new Uint8Array(bytes));
  for (const field of ['router_id', 'signature', 'timestamp', 'aggregation_round'] as const) {
    if (contribution[field] === expected[field]) continue;
    throw new SecaggError('invalid', `${field} differs from the signed header`, {
      path: field,
      party: expected.router_id,
    });
  }
  return {
    bytes: new Uint8Array(bytes),
    cluster: headerMessage.decode(contributionMessage.decode(bytes).header.body).cluster,
  };
}
