/** A decoded contribution that tests can alter and reassemble. */
import { type Contribution, type ContributionHeader } from '@secagg/schema';
import { contributionMessage, headerMessage } from '@secagg/schema/internal/messages/round';
import { signDocument } from '../../src/core/wire/documents';
import { boxDigest, ciphertextDigest, commitmentsDigest } from '../../src/core/wire/bindings';

export interface Parts extends Omit<Contribution, 'header'> {
  header: ContributionHeader;
}

export const decodeParts = (bytes: Uint8Array): Parts => {
  const contribution = contributionMessage.decode(bytes);
  return { ...contribution, header: headerMessage.decode(contribution.header.body) };
};

/** Alters parts of a contribution without updating its header or signature. */
export function alter(bytes: Uint8Array, change: (contribution: Contribution) => Partial<Contribution>): Uint8Array {
  const contribution = contributionMessage.decode(bytes);
  return contributionMessage.encode({ ...contribution, ...change(contribution) });
}

/** Alters parts of a contribution, then updates the digests and signs the header with `secretKey`. */
export function forge(
  bytes: Uint8Array,
  secretKey: Uint8Array,
  change: (parts: Parts) => Partial<Parts>,
  fleet = 'local',
): Uint8Array {
  const parts = { ...decodeParts(bytes) };
  const changed: Parts = { ...parts, ...change(parts) };
  const header: ContributionHeader = {
    ...changed.header,
    ciphertext_digest: ciphertextDigest(changed.ciphertext),
    commitments_digest: commitmentsDigest(changed.commitments),
    box_digests: changed.boxes.map(boxDigest),
  };
  return contributionMessage.encode({ ...changed, header: signDocument(headerMessage, fleet, header, secretKey) });
}

/** Returns a copy with one bit flipped. */
export function flip(bytes: Uint8Array, at = bytes.length >> 1): Uint8Array {
  const copy = bytes.slice();
  copy[at] ^= 1;
  return copy;
}
