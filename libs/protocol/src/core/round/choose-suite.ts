/** Selects the cipher suite for a round whose plan does not specify one (see docs/design/rlwe.md). */
import { packedLength } from '@secagg/crypto/internal/pad/words';
import { suiteByName, suiteBytes, suiteHasRoom } from '@secagg/crypto/internal/suites/suite';
import { type RoundConfig, SecaggError } from '@secagg/schema';

type SuiteName = RoundConfig['suite'];

/**
 * A lattice suite increases upload size and work for routers. The members' savings outweigh that cost once the vector
 * is this many times longer than the key.
 */
const LATTICE_BREAK_EVEN = 4;

export function isCheaperThanPad(suite: SuiteName, dimension: number): boolean {
  const { keyWords } = suiteByName(suite);
  return keyWords !== null && dimension >= LATTICE_BREAK_EVEN * keyWords;
}

/**
 * The maximum size of a transcript, which an audit loads into memory. Readers accept more (`MAX_TRANSCRIPT_BYTES`).
 */
const MAX_STORED_BYTES = 1_000_000_000;

/**
 * Returns the first allowed lattice suite that can hold the layout and whose key is much shorter than the vector. Falls
 * back to `pad`, or to the first suite that fits if `pad` is not allowed. A suite fits only if its transcript can also
 * be stored, and lattice ciphertexts are longer.
 *
 * @param allowed The suites that the policy allows, in policy order.
 * @throws SecaggError `invalid` if the largest possible transcript could not be stored, because routers would send
 * contributions and spend budget for nothing.
 */
export function chooseSuite(allowed: readonly SuiteName[], shape: TranscriptShape): SuiteName {
  const { dimension, bits, maxParticipants } = shape;
  const possible = allowed.filter((name) => suiteHasRoom(name, dimension, bits, maxParticipants));
  const fitting = possible.filter((name) => largestTranscript(name, shape) <= MAX_STORED_BYTES);
  if (possible.length > 0 && fitting.length === 0) {
    const gigabytes = (largestTranscript(possible[0], shape) / 1e9).toFixed(1);
    const transcript = `the transcript of ${maxParticipants} contributions in suite ${possible[0]}`;
    const problem = `${transcript} can reach ${gigabytes} GB, but the limit is 1 GB`;
    throw new SecaggError('invalid', problem, { path: 'maxParticipants' });
  }
  const plain = fitting.find((name) => suiteByName(name).keyWords === null);
  return fitting.find((name) => isCheaperThanPad(name, dimension)) ?? plain ?? fitting[0] ?? allowed[0];
}

/** Space for the fleet documents, epoch certificate, announcement, reports and decision, which total at most 42 MiB. */
const DOCUMENTS_BYTES = 2 ** 26;
/** The maximum size of a signed header plus the framing of a contribution. */
const HEADER_BYTES = 4096 + 256;
/** The framing overhead (keys, numbers and lengths) of a piece, a sum or a hash in an answer. */
const FRAME_BYTES = 64;

export interface TranscriptShape {
  readonly dimension: number;
  readonly bits: number;
  readonly maxParticipants: number;
  readonly members: number;
  readonly pieces: number;
}

/** Returns an upper bound on the size of the transcript of a round with this shape, in bytes. */
export function largestTranscript(suite: RoundConfig['suite'], shape: TranscriptShape): number {
  const { dimension, bits, maxParticipants, members, pieces } = shape;
  const { ciphertext, piece } = suiteBytes(suite, dimension, bits, maxParticipants);
  return (
    DOCUMENTS_BYTES +
    maxParticipants * (HEADER_BYTES + ciphertext) +
    pieces * (piece + FRAME_BYTES + members * FRAME_BYTES) +
    packedLength(dimension, bits) +
    FRAME_BYTES
  );
}
