/**
 * A round with a minimum of routers per pair is opened in a sequence. The first opening reveals only presence. If the
 * measures have minimums too, the next reveals their counts for the open pairs. The last reveals the open measures of
 * the open pairs (docs/design/protocol.md, "The sequence of openings"). With `hides_counts`, it does not repeat the
 * counts of closed pairs and measures. Other rounds have only the last opening.
 */
import { pack, unpack, WordSum } from '@secagg/crypto/internal/pad/words';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { type Bytes, type RoundLayout } from '@secagg/schema';
import { findPresence, locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { sameBytes } from '../wire/documents';
import { type VerifiedDecision } from './decision';
import { listOpenMeasures, listOpenPairs, type RoundTerms } from './pair-minimum';
import { type VerifiedRound } from './verified-round';

export type Stage = 'presence' | 'counts' | 'values';

/** The sum of a decided set. Only the words that the earlier openings have revealed are read. */
export interface RevealedSum {
  readonly size: number;
  readonly values: Float64Array;
}

/** The result of auditing an opening before the last, which includes the proof of every decided contribution. */
export interface VerifiedPresence extends RevealedSum {
  readonly decisionHash: Bytes;
  /** The number of openings that this audit covers. */
  readonly completed: number;
  /** The packed sum of the decided ciphertexts, so that the next audit does not have to download them again. */
  readonly ciphertextSum: Bytes;
}

export interface Opening {
  /** Answers to this opening carry this value as `decision_hash`, so they are invalid in the other openings. */
  readonly hash: Bytes;
  /** 1 for each word that the opening reveals, and 0 for the others. Absent if it reveals every word. */
  readonly revealed?: Uint8Array;
}

export const hasPairMinimum = ({ config }: Pick<VerifiedRound, 'config'>): boolean =>
  config.layout.pair_minimum !== undefined;

/** Returns whether only the coordinator and the committee may learn the counts of closed pairs and measures. */
export const hidesCounts = (layout: Pick<RoundLayout, 'pair_minimum'>): boolean =>
  layout.pair_minimum?.hides_counts === true;

/** Returns the openings of a round, in order. */
export const listStages = ({ fields, pair_minimum: minimum }: RoundLayout): Stage[] => [
  ...(minimum ? (['presence'] as const) : []),
  ...(locateGatedMeasures(fields).length > 0 ? (['counts'] as const) : []),
  'values',
];

/** Returns the hash that identifies one opening of a decision. */
export function getOpeningHash(decisionHash: Bytes, stage: Stage): Bytes {
  if (stage === 'presence') return domainHash('presence-decision', decisionHash);
  return stage === 'counts' ? domainHash('counts-decision', decisionHash) : decisionHash;
}

/** Returns the position of the opening that an answer names, or -1 if it names none of this decision. */
export const findNamedOpening = (layout: RoundLayout, decisionHash: Bytes, named: Bytes): number =>
  listStages(layout).findIndex((stage) => sameBytes(getOpeningHash(decisionHash, stage), named));

/** Returns the number of openings that a member must audit before it answers a work item. */
export const countOpened = (item: Extract<WorkItem, { kind: 'answer' }>): number =>
  Number(item.presence_opened ?? 0) + Number(item.counts_opened ?? 0);

/** Returns an audit that covers at most the requested openings, so that the member answers the one that is due. */
export const limitAudit = (presence: VerifiedPresence, completed: number): VerifiedPresence => ({
  ...presence,
  completed: Math.min(presence.completed, completed),
});

/**
 * Marks the words that an opening reveals. A published sum also omits the count of a closed measure, so that readers
 * cannot mistake the measure's zeros for values.
 */
function markWords(terms: RoundTerms, stage: Stage | 'published', sum: RevealedSum | undefined): Uint8Array {
  const { keys, fields } = terms.layout;
  const width = fields.length;
  const words = new Uint8Array(keys.length * width);
  const isLast = stage === 'values' || stage === 'published';
  const revealsClosedCounts = !isLast || !hidesCounts(terms.layout);
  if (revealsClosedCounts) for (let i = findPresence(fields); i < words.length; i += width) words[i] = 1;
  if (stage === 'presence' || !sum) return words;
  const measures = locateGatedMeasures(fields);
  const openMeasures = listOpenMeasures(terms, sum.size, sum.values);
  for (const [k, isOpen] of listOpenPairs(terms, sum.size, sum.values).entries()) {
    if (!isOpen) continue;
    const pair = words.subarray(k * width, (k + 1) * width);
    if (stage !== 'counts') pair.fill(1);
    if (isWatchKey(keys[k])) continue;
    for (const [m, { presence, offsets }] of measures.entries()) {
      if (!openMeasures[m][k]) for (const offset of offsets) pair[offset] = 0;
      if (revealsClosedCounts && stage !== 'published') pair[presence] = 1;
    }
  }
  return words;
}

/**
 * Returns the opening that follows `completed` earlier ones.
 * @param sum The result of those openings. Without it, a round with a minimum reveals only presence.
 */
export function getOpening(
  round: Pick<VerifiedRound, 'config'>,
  decision: Pick<VerifiedDecision, 'hash'>,
  completed: number,
  sum: RevealedSum | undefined,
): Opening {
  const stage = listStages(round.config.layout)[completed];
  const hash = getOpeningHash(decision.hash, stage);
  return hasPairMinimum(round) ? { hash, revealed: markWords(round.config, stage, sum) } : { hash };
}

/** Returns a packed vector in which every word that the opening does not reveal is zero. It may be the same array. */
export function eraseClosed({ revealed }: Pick<Opening, 'revealed'>, packed: Bytes, bits: number): Bytes {
  if (!revealed) return packed;
  const words = unpack(packed, bits, revealed.length);
  for (let i = 0; i < revealed.length; i++) if (!revealed[i]) words[i] = 0;
  const erased = pack(words, bits);
  words.fill(0);
  return erased;
}

/** The outcome of one opening, before its masked words are erased. */
export interface MaskedSum {
  /** The number of contributions. */
  readonly size: number;
  /** The packed sum of their ciphertexts minus the pieces. The words that the opening does not reveal are still masked. */
  readonly packed: Bytes;
  readonly pieces: readonly Bytes[];
}

/**
 * Returns the values to which the minimums apply. With hidden counts, a word that every piece erases reads as 0, which
 * is below any threshold. The t equal hashes of each piece include an honest member's, which erases only closed counts.
 */
export function readSum(round: VerifiedRound, { size, packed, pieces }: MaskedSum): RevealedSum {
  const { config, dimension } = round;
  const sum = new WordSum(dimension, config.layout.word_bits);
  sum.addPacked(packed);
  const values = sum.toSigned();
  if (!hidesCounts(config.layout)) return { size, values };
  const union = new Uint8Array(pieces[0].length);
  for (const piece of pieces) for (let i = 0; i < union.length; i++) union[i] |= piece[i];
  const masks = unpack(union, round.cipher().keyBits, dimension);
  return { size, values: values.map((value, i) => (masks[i] === 0 ? 0 : value)) };
}

/** Returns the sum that the transcript of an opening contains. */
export function eraseMasked(round: VerifiedRound, completed: number, sum: MaskedSum): Bytes {
  if (!hasPairMinimum(round)) return sum.packed;
  const { layout } = round.config;
  const stage = listStages(layout)[completed];
  const revealed = markWords(round.config, stage === 'values' ? 'published' : stage, readSum(round, sum));
  return eraseClosed({ revealed }, sum.packed, layout.word_bits);
}

/** Turns the noisy sum of `size` plain vectors into the sum that a round would publish, in place. */
export function applyMinimums(terms: RoundTerms, size: number, values: Float64Array): void {
  if (!terms.layout.pair_minimum) return;
  const published = markWords(terms, 'published', { size, values });
  for (let i = 0; i < values.length; i++) if (!published[i]) values[i] = 0;
}
