/**
 * Domain separation for the hashes, sealed boxes and keystreams of a round. Every party must compute these identically
 * (docs/design/protocol.md, "Contribution", "Answering" and "Attested outcome").
 */
import { wipe } from '@secagg/crypto';
import { padContext, type RouterPad } from '@secagg/crypto/internal/pad/keystream';
import { type CommitmentContext, openBoxPlaintext } from '@secagg/crypto/internal/replication/seeds';
import { domainHash, domainMessage } from '@secagg/crypto/internal/transcript/hashing';
import {
  type Bytes,
  type MemberIndex,
  type PartyId,
  type RoundConfig,
  SecaggError,
  type SubsetMask,
  type Transcript,
  type VoteBody,
} from '@secagg/schema';
import { type SealedBox } from '@secagg/schema/internal/messages/round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type VerifiedEpoch } from '../epoch/verified-epoch';

/** The values that identify a round: its configuration and its committee. */
interface RoundBinding {
  readonly configHash: Bytes;
  readonly epoch: Pick<VerifiedEpoch, 'hash' | 'pieces'>;
}

export const sealingInfo = (fleet: string): Bytes => domainMessage('sealed-seeds', fleet);

/** Returns the context that seed commitments are bound to: the round's pieces and configuration, and the router. */
export const commitmentContext = (round: RoundBinding, router: PartyId): CommitmentContext => ({
  pieces: round.epoch.pieces,
  configHash: round.configHash,
  routerId: router,
});

/**
 * Returns the associated data that binds a box to its epoch, round, router and member, so that it cannot be opened in
 * any other context.
 */
export const boxAad = (round: RoundBinding, router: PartyId, member: number): Bytes =>
  domainMessage('box', round.epoch.hash, round.configHash, router, member);

/** Returns a function that derives a router's keystreams for this round configuration. */
export const createPad = (
  { suite, fleet, cluster, round }: RoundConfig,
  configHash: Bytes,
): ((router: PartyId) => RouterPad) => padContext({ suite, fleet, cluster, round, configHash });

export const boxDigest = (box: SealedBox): Bytes => domainHash('box-digest', box.encapsulation, box.ciphertext);
export const ciphertextDigest = (ciphertext: Bytes): Bytes => domainHash('ciphertext-digest', ciphertext);
export const commitmentsDigest = (commitments: Bytes): Bytes => domainHash('commitments-digest', commitments);

export const pieceKey = (group: number, piece: number): string => `${group}:${piece}`;

export const pieceHash = (
  { configHash }: Pick<RoundBinding, 'configHash'>,
  decisionHash: Bytes,
  group: number,
  piece: number,
  words: Bytes,
): Bytes => domainHash('piece-sum', configHash, decisionHash, group, piece, words);

/**
 * Hashes the opened sums of a round.
 * @throws SecaggError `invalid` unless there is one sum per decided group, in the order of the decision.
 */
export function sumsHash(
  { config, configHash }: { readonly config: RoundConfig; readonly configHash: Bytes },
  { body, hash }: { readonly body: VoteBody; readonly hash: Bytes },
  sums: Transcript['sums'],
): Bytes {
  const groups = body.kind === 'ready' ? body.groups : [];
  if (groups.length !== sums.length || groups.some(({ group }, i) => sums[i].group !== group))
    throw new SecaggError('invalid', 'expected one sum per decided group, in order', { round: config.round });
  return domainHash('opened-sums', configHash, hash, ...sums.flatMap(({ group, words }) => [group, words]));
}

/**
 * Extracts the seeds from a decrypted box and wipes the plaintext. Returns undefined if any seed is missing or does not
 * match the router's commitment.
 */
export function readSeeds(
  round: RoundBinding,
  member: MemberIndex,
  router: PartyId,
  plaintext: Bytes,
  commitments: Bytes,
): Map<SubsetMask, Bytes> | undefined {
  try {
    const context = commitmentContext(round, router);
    return unlessRefused(() => openBoxPlaintext(context, member, plaintext, commitments));
  } finally {
    wipe(plaintext);
  }
}
