/**
 * Encodes a transcript without loading all of its ciphertexts. An outline is the encoded transcript with every
 * ciphertext empty. CBOR containers count items rather than bytes, so replacing each empty string with the encoded
 * ciphertext yields the canonical encoding of the whole transcript.
 */
import { type Download } from '@secagg/http/operation';
import { acceptedParts } from '@secagg/protocol/internal/core/coordinator/round-helpers';
import { type CoordinatorState, roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { assemblePresence, assembleTranscript } from '@secagg/protocol/internal/core/coordinator/transcripts';
import { type Bytes, type PartyId, SecaggError, transcriptMessage } from '@secagg/schema';
import { decodeCanonical, encodeCanonical, itemsIn } from '@secagg/schema/internal/codec/canonical-cbor';
import { type StoredContribution } from './journal-log';

/** The approximate number of bytes per query, and the maximum length of a part's framing. */
export const PAGE_BYTES = 256 * 1024;
const EMPTY_STRING = encodeCanonical(new Uint8Array(0));

export interface TranscriptOutline {
  /** The encoded transcript, with an empty byte string at each gap. */
  readonly transcript: Bytes;
  /** The offsets at which the routers' ciphertexts belong, in increasing order. */
  readonly gaps?: readonly { readonly router: PartyId; readonly offset: number }[];
}

export interface TranscriptPart {
  /** The bytes between the previous part and the ciphertext, which are usually the contribution's header. */
  readonly framing: Bytes;
  /** Encoded as a CBOR byte string. */
  readonly ciphertext: Bytes | null;
}

export const getPartBytes = ({ framing, ciphertext }: TranscriptPart): number =>
  framing.length + (ciphertext?.length ?? 0);

/** @throws SecaggError `no_decision` if the round has not finished */
export function encodeOutline(state: CoordinatorState, key: string, assemble = assembleTranscript): TranscriptOutline {
  const routers: PartyId[] = [];
  const outline = assemble(state, key, (router) => {
    routers.push(router);
    return new Uint8Array(0);
  });
  const transcript = transcriptMessage.encode(outline);
  const fields = itemsIn(transcript);
  const nameIndex = fields.findIndex((item, i) => i % 2 === 0 && decodeCanonical(item) === 'contributions');
  const gaps = itemsIn(fields[nameIndex + 1])
    .filter((_, i) => outline.contributions[i].ciphertext !== undefined)
    .map((entry, i) => ({
      router: routers[i],
      // Keys are sorted by length, so the ciphertext ends its entry.
      offset: entry.byteOffset - transcript.byteOffset + entry.length - EMPTY_STRING.length,
    }));
  return { transcript, gaps };
}

/**
 * Yields the parts of the whole transcript.
 * @param load Yields the contributions of the given routers in order.
 * @throws SecaggError `internal` if a contribution is missing
 */
export async function* fillOutline(
  { transcript, gaps = [] }: TranscriptOutline,
  load: (routers: readonly PartyId[]) => AsyncIterable<StoredContribution>,
): AsyncIterable<TranscriptPart> {
  let from = 0;
  let filled = 0;
  for await (const { router, bytes } of load(gaps.map((gap) => gap.router))) {
    if (router !== gaps[filled].router) break;
    const { offset } = gaps[filled++];
    yield* splitFraming(transcript.subarray(from, offset), encodeCanonical(acceptedParts(bytes).ciphertext));
    from = offset + EMPTY_STRING.length;
  }
  if (filled < gaps.length) {
    const party = gaps[filled].router;
    throw new SecaggError('internal', 'an accepted contribution is missing from the store', { party });
  }
  yield* splitFraming(transcript.subarray(from), null);
}

/**
 * Streams the transcript of an opening before the last from the stored contributions. It is never stored as a whole,
 * because members need it only until the round is published.
 * @throws SecaggError `no_decision` if the round has no completed first opening
 */
export function streamPresence(
  state: CoordinatorState,
  key: string,
  load: (routers: readonly PartyId[]) => AsyncIterable<StoredContribution>,
): Download {
  const outline = encodeOutline(state, key, assemblePresence);
  const { transcript, gaps = [] } = outline;
  const encodedBytes = encodeCanonical(new Uint8Array(roundOf(state, key).verified.cipher().ciphertextBytes)).length;
  // One contribution per query limits the memory of a download, because all members request it at the same time.
  async function* loadSingly(routers: readonly PartyId[]): AsyncIterable<StoredContribution> {
    for (const router of routers) yield* load([router]);
  }
  async function* readChunks(): AsyncIterable<Bytes> {
    for await (const { framing, ciphertext } of fillOutline(outline, loadSingly))
      yield* ciphertext ? [framing, ciphertext] : [framing];
  }
  return {
    length: transcript.length + gaps.length * (encodedBytes - EMPTY_STRING.length),
    bufferBytes: transcript.length + 2 * encodedBytes,
    chunks: readChunks(),
  };
}

/** Splits long framing, because the documents and sums before the first ciphertext can take many megabytes. */
function* splitFraming(framing: Bytes, ciphertext: Bytes | null): Iterable<TranscriptPart> {
  for (let from = 0; from < framing.length; from += PAGE_BYTES) {
    const end = from + PAGE_BYTES;
    yield { framing: framing.subarray(from, end), ciphertext: end < framing.length ? null : ciphertext };
  }
}

/** Rebuilds an outline from the framing of all its parts. */
export const joinOutline = (parts: readonly { framing: Bytes; ciphertextBytes: number | null }[]): Bytes =>
  Buffer.concat(
    parts.flatMap(({ framing, ciphertextBytes }) => (ciphertextBytes ? [framing, EMPTY_STRING] : [framing])),
  );
