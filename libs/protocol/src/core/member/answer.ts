/**
 * A member's duties after a decision: transferring seeds, answering with the keystream sums of exactly the decided set,
 * and attesting the recomputed sums (docs/design/protocol.md, "Answering" and "Attested outcome").
 */
import { sealingSuite, wipe } from '@secagg/crypto';
import { SEED_BYTES } from '@secagg/crypto/internal/pad/keystream';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { type CommitmentContext, matchesCommitment } from '@secagg/crypto/internal/replication/seeds';
import { domainMessage } from '@secagg/crypto/internal/transcript/hashing';
import { copySecret, secretBytes } from '@secagg/crypto/internal/wipe';
import {
  type AnswerBody,
  type Bytes,
  type MemberIndex,
  type PartyId,
  type RandomBytes,
  SecaggError,
  type Signed,
  type SubsetMask,
  type Transcript,
} from '@secagg/schema';
import {
  type Answer,
  answerMessage,
  outcomeMessage,
  type PieceSum,
  type SealedBox,
  transferMessage,
} from '@secagg/schema/internal/messages/round';
import { ensure } from '../checks/check';
import { type AuditedRound } from '../result/audited-round';
import { type Step } from '../role';
import { type ContributionSet, type VerifiedDecision } from '../round/decision';
import { eraseClosed, getOpening, type VerifiedPresence } from '../round/openings';
import { openOnDecision } from '../round/statements';
import { roundBinding, type VerifiedRound } from '../round/verified-round';
import { commitmentContext, pieceHash, pieceKey, sealingInfo, sumsHash } from '../wire/bindings';
import { sameBytes, signDocument } from '../wire/documents';
import { type OpenedViews } from './check-views';
import { getKeystreamSums } from './keystream-sums';
import { type MemberEvent, type MemberState } from './state';
import { ensureOnce, voteSecret } from './vote';

/**
 * Transfers the seeds of decided routers to a holder whose boxes were unusable. The seeds are sealed to that holder's
 * epoch key.
 */
export function transferSeeds(
  state: MemberState,
  opened: OpenedViews,
  decided: { set: ContributionSet; decision: VerifiedDecision },
  need: { to: MemberIndex; routers: readonly PartyId[] },
  random: RandomBytes,
): Signed {
  const { round, member } = opened;
  const receiver = round.epoch.body.members[need.to];
  if (!receiver || need.to === member)
    throw new SecaggError('no_seat', 'the recipient of the seeds is not another member of the epoch', round.at);
  const inSet = new Set(decided.set.groups.flatMap((group) => group.members.map((entry) => entry.header.router)));
  const index = new Map(opened.headers.map((entry, i) => [entry.header.router, i]));
  const suite = sealingSuite(round.epoch.body.sealing_suite);
  const recipient = suite.recipient(receiver.kem_key);
  const shared = sharedPieces(round, member, need.to);
  const boxes = need.routers.flatMap((router): { router: PartyId; box: SealedBox }[] => {
    const seeds = inSet.has(router) ? opened.seeds[index.get(router) as number] : undefined;
    if (!seeds) return [];
    const plaintext = secretBytes(SEED_BYTES * shared.length);
    shared.forEach((piece, i) => plaintext.set(seeds.get(piece) as Bytes, SEED_BYTES * i));
    const aad = transferAad(round, decided.decision.hash, router, member, need.to);
    const box = suite.seal(recipient, sealingInfo(round.config.fleet), aad, plaintext, random);
    wipe(plaintext);
    return [{ router, box }];
  });
  if (boxes.length === 0)
    throw new SecaggError('recovery_failed', 'this member holds none of the requested seeds', round.at);
  const body = { ...roundBinding(round), decision_hash: decided.decision.hash, from: member, to: need.to, boxes };
  return signDocument(transferMessage, round.config.fleet, body, voteSecret(state, round));
}

const transferAad = (round: VerifiedRound, decision: Bytes, router: PartyId, from: number, to: number): Bytes =>
  domainMessage('transfer', round.epoch.hash, round.configHash, decision, router, from, to);

/**
 * Returns the pieces that both members hold, in increasing order. One member can transfer the seeds of these pieces to
 * the other.
 */
const sharedPieces = (round: VerifiedRound, a: number, b: number): SubsetMask[] =>
  round.epoch.pieces.filter((piece) => holds(a as MemberIndex, piece) && holds(b as MemberIndex, piece));

/**
 * Accepts seeds transferred by other holders and checks them against the commitments. Valid seeds are stored in
 * `opened`, and the senders of invalid transfers are returned.
 */
export function takeTransfers(
  state: MemberState,
  opened: OpenedViews,
  decision: VerifiedDecision,
  transfers: readonly Signed[],
): { wrong: string[] } {
  const { round, member } = opened;
  const secrets = state.seats.get(round.config.epoch)?.secrets;
  if (!secrets) throw new SecaggError('no_seat', 'the secret keys of the epoch are no longer available');
  const suite = sealingSuite(round.epoch.body.sealing_suite);
  const opener = suite.opener(secrets.kemSecret);
  const info = sealingInfo(round.config.fleet);
  const index = new Map(opened.headers.map((entry, i) => [entry.header.router, i]));
  const collected = new Map<number, Map<SubsetMask, Bytes>>();
  const wrong = new Set<string>();
  for (const signed of transfers) {
    let sender = 'unknown';
    try {
      const { from, to, boxes } = openOnDecision('answer.signed', transferMessage, round, decision, signed);
      if (to !== member) throw new SecaggError('wrong_config', 'the transfer is for a different member');
      sender = round.epoch.body.members[from].id;
      for (const { router, box } of boxes) {
        const i = index.get(router);
        if (i === undefined || opened.seeds[i]) continue;
        const aad = transferAad(round, decision.hash, router, from, member);
        const plaintext = suite.open(opener, box.encapsulation, info, aad, box.ciphertext);
        const shared = sharedPieces(round, from, member);
        const passed = readTransferredSeeds(shared, commitmentContext(round, router), opened.commitments[i], plaintext);
        // Several members hold each piece, so this transfer can replace seeds from an earlier one.
        for (const piece of passed.keys()) wipe(collected.get(i)?.get(piece));
        collected.set(i, new Map([...(collected.get(i) ?? []), ...passed]));
      }
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      wrong.add(sender);
    }
  }
  const needed = round.epoch.pieces.filter((piece) => holds(member, piece)).length;
  for (const [i, seeds] of collected) {
    if (seeds.size === needed) opened.seeds[i] = seeds;
    else wipe(...seeds.values());
  }
  return { wrong: [...wrong] };
}

/** Extracts and verifies transferred seeds, then wipes the plaintext. */
function readTransferredSeeds(
  shared: readonly SubsetMask[],
  context: CommitmentContext,
  commitments: Bytes,
  plaintext: Bytes,
): Map<SubsetMask, Bytes> {
  try {
    if (plaintext.length !== SEED_BYTES * shared.length)
      throw new SecaggError('malformed', 'the transfer has the wrong length');
    const getSeed = (k: number): Bytes => plaintext.subarray(SEED_BYTES * k, SEED_BYTES * (k + 1));
    const committed = shared.every((piece, k) => matchesCommitment(context, commitments, piece, getSeed(k)));
    ensure('transfer.commitments', committed, 'cannot_open', 'a seed does not match its commitment');
    return new Map(shared.map((piece, k) => [piece, copySecret(getSeed(k))]));
  } finally {
    wipe(plaintext);
  }
}

/**
 * Computes the member's answer: signed hashes of the keystream sums for every decided group and every piece that it
 * holds, plus the requested sums. The answer is deterministic, so it can be recomputed and resent safely. A member
 * answers only one decision per round, even if more than t-1 corrupt members produce a second.
 * @param decided If the round has a minimum of routers per pair, the answer belongs to the opening that follows
 * `presence`, which must be this member's own audit. Without an audit, the answer reveals only presence.
 * @throws SecaggError `recovery_failed`, naming a router whose seeds are still missing, `already_voted` for a second
 * decision, or `no_decision` if `presence` belongs to another decision.
 */
export function answer(
  state: MemberState,
  opened: OpenedViews,
  decided: { set: ContributionSet; decision: VerifiedDecision; presence?: VerifiedPresence | undefined },
  wanted: readonly { group: number; piece: SubsetMask }[],
): Step<MemberEvent, AnswerBody> {
  const { round, member } = opened;
  const before = state.rounds.get(round.key)?.answered;
  const one = before === undefined || sameBytes(before, decided.decision.hash);
  ensureOnce('answer.one_decision', one, 'answered a different decision in this round', round.at);
  const { decision, presence } = decided;
  const isAudited = !presence || sameBytes(presence.decisionHash, decision.hash);
  ensure('presence.audited', isAudited, 'no_decision', 'the audited opening belongs to a different decision', round.at);
  const opening = getOpening(round, decision, presence?.completed ?? 0, presence);
  const asked = new Set(wanted.map(({ group, piece }) => pieceKey(group, piece)));
  const hashes: Answer['hashes'] = [];
  const pieces: PieceSum[] = [];
  for (const group of decided.set.groups) {
    for (const [piece, masks] of getKeystreamSums(opened, decision.hash, group)) {
      // Erase before hashing. A hash of the full sum would let the coordinator test guesses of the closed values.
      const words = eraseClosed(opening, masks, round.cipher().keyBits);
      const hash = pieceHash(round, opening.hash, group.group, piece, words);
      hashes.push({ group: group.group, piece, hash });
      if (asked.has(pieceKey(group.group, piece))) pieces.push({ group: group.group, piece, words });
    }
  }
  const body: Answer = { ...roundBinding(round), member, decision_hash: opening.hash, hashes };
  const signed = signDocument(answerMessage, round.config.fleet, body, voteSecret(state, round));
  return {
    events: [{ type: 'answered', key: round.key, epoch: round.config.epoch, decision: decision.hash }],
    reply: { answer: signed, pieces },
  };
}

/**
 * Signs the sums of a round after its whole transcript has been recomputed. Nothing needs to be persisted, because the
 * decision determines the sums and every honest member always signs the same value.
 *
 * @param round A round in which this member has a seat.
 * @param audited The result of auditing the transcript.
 * @param sums The sums in that transcript.
 * @throws SecaggError `wrong_config` if the transcript is for another round, `no_decision` if the round was aborted, or
 * `no_seat` if the epoch's secret keys are no longer available.
 */
export function attestOutcome(
  state: MemberState,
  round: VerifiedRound,
  member: MemberIndex,
  audited: AuditedRound,
  sums: Transcript['sums'],
): Signed {
  const { at } = round;
  if (!sameBytes(audited.round.configHash, round.configHash))
    throw new SecaggError('wrong_config', 'the transcript is for a different round', at);
  if (audited.kind !== 'opened') throw new SecaggError('no_decision', 'the published round was aborted', at);
  const outcome = {
    ...roundBinding(round),
    member,
    decision_hash: audited.decision.hash,
    sums_hash: sumsHash(round, audited.decision, sums),
  };
  return signDocument(outcomeMessage, round.config.fleet, outcome, voteSecret(state, round));
}
