/**
 * A round with a minimum of routers per pair is opened twice: first only the presence coordinates, and then the pairs
 * that enough routers used (docs/design/protocol.md, "A minimum of routers per pair"). Other rounds have one opening.
 */
import { domainHash, pack, unpack, WordSum } from '@secagg/crypto/internal';
import { type Bytes, type RoundLayout } from '@secagg/schema';
import { findPresence } from '@secagg/schema/internal';
import { type VerifiedDecision } from './decision';
import { listOpenPairs } from './pair-minimum';
import { type VerifiedRound } from './verified-round';

/** The result of auditing a first opening, which includes the proof of every decided contribution. */
export interface VerifiedPresence {
  readonly decisionHash: Bytes;
  /** Whether each key of the layout is open. */
  readonly open: readonly boolean[];
}

export interface Opening {
  /** Answers to this opening carry this value as `decision_hash`, so they are invalid in the other opening. */
  readonly hash: Bytes;
  /** Whether each key is open. Absent if the opening reveals every coordinate. */
  readonly open?: readonly boolean[];
}

export const hasPairMinimum = ({ config }: Pick<VerifiedRound, 'config'>): boolean =>
  config.layout.pair_minimum !== undefined;

/** Returns the hash that identifies the first opening of a decision. */
export const getPresenceHash = (decisionHash: Bytes): Bytes => domainHash('presence-decision', decisionHash);

/**
 * Returns the opening that is due.
 * @param open The result of the first opening. Until it is known, a round with a minimum reveals only presence.
 */
export function getOpening(
  round: Pick<VerifiedRound, 'config'>,
  { hash }: Pick<VerifiedDecision, 'hash'>,
  open: readonly boolean[] | undefined,
): Opening {
  if (!hasPairMinimum(round)) return { hash };
  return open ? { hash, open } : { hash: getPresenceHash(hash), open: round.config.layout.keys.map(() => false) };
}

/** Returns whether each key is open, given a packed sum of `size` contributions whose presence is unmasked. */
export function readOpenPairs({ config, dimension }: VerifiedRound, size: number, packed: Bytes): boolean[] {
  const sum = new WordSum(dimension, config.layout.word_bits);
  sum.addPacked(packed);
  return listOpenPairs(config, size, sum.toSigned());
}

/** Returns a packed vector in which every word that the opening does not reveal is zero. It may be the same array. */
export function eraseClosed({ fields }: RoundLayout, { open }: Opening, packed: Bytes, bits: number): Bytes {
  if (!open) return packed;
  const width = fields.length;
  const offset = findPresence(fields);
  const words = unpack(packed, bits, open.length * width);
  for (const [k, isOpen] of open.entries())
    if (!isOpen) words.fill(0, k * width, k * width + offset).fill(0, k * width + offset + 1, (k + 1) * width);
  const erased = pack(words, bits);
  words.fill(0);
  return erased;
}
