import { type Bytes, type Transcript, transcriptMessage } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';

/** `structuredClone` is unsuitable, because it copies the whole buffer behind a view. */
const copy = <T>(value: T): T => decodeCanonical(encodeCanonical(value)) as T;

/**
 * Decodes a transcript without copying its ciphertexts and pieces, which make up almost all of it. The other fields are
 * copies, because callers retain them after the audit, and a single view would retain the whole buffer.
 */
export function viewTranscript(bytes: Bytes): Transcript {
  const { contributions, pieces, ...rest } = transcriptMessage.view(bytes);
  return {
    ...copy(rest),
    contributions: contributions.map((entry) => ({ ...entry, header: copy(entry.header) })),
    pieces,
  };
}
