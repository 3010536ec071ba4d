/**
 * Opens the sums of a decided round: collects answers, finds the hash that t holders agree on, and selects the holder
 * that sends each piece sum (docs/design/protocol.md, "Answering" and "Publishing and auditing").
 *
 * The parties cannot agree on which members are live, so every member signs the hashes of all its pieces, and any
 * holder can be asked for one. The coordinator starts with the first 2t-1 voters, because at least t of them hold each
 * piece. It queries the others after a grace period, or immediately if a member could not use a box.
 */
import { checkPacked } from '@secagg/crypto/internal/pad/words';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { type CiphertextSum } from '@secagg/crypto/internal/suites/vector-cipher';
import {
  type AnswerBody,
  type AttestedOutcome,
  type Bytes,
  type MemberIndex,
  type PartyId,
  SecaggError,
  type Signed,
  type SubsetMask,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { type Answer, answerBodyMessage, answerMessage, transferMessage } from '@secagg/schema/internal/messages/round';
import { ensure } from '../checks/check';
import { type Step } from '../role';
import { type VerifiedDecision } from '../round/decision';
import { eraseMasked, findNamedOpening, getOpeningHash, listStages } from '../round/openings';
import { openOnDecision } from '../round/statements';
import { agreement, type VerifiedRound } from '../round/verified-round';
import { pieceHash, pieceKey, sumsHash } from '../wire/bindings';
import { hex, sameBytes } from '../wire/documents';
import {
  checkEncoding,
  getMemberId,
  isRepeated,
  noChange,
  readyDecision,
  storedCiphertext,
  type StoredContributions,
} from './round-helpers';
import { getRoundTimings } from './round-timings';
import {
  type CoordinatorContext,
  type CoordinatorEvent,
  type CoordinatorState,
  roundOf,
  type RoundState,
} from './state';
import { openOutcome } from '../../accountability/proofs/attested-outcome';
import { append } from '../collections';

/** Accepts seeds that one holder transfers to another after the decision. Only the recipient can decrypt them. */
export function receiveTransfer(state: CoordinatorState, key: string, signed: Signed): Step<CoordinatorEvent> {
  const round = roundOf(state, key);
  const decision = readyDecision(round);
  const { from, to } = openOnDecision('answer.signed', transferMessage, round.verified, decision, signed);
  if (!round.verified.epoch.body.members[to])
    throw new SecaggError('no_seat', 'the recipient of the transfer is not a member of the epoch');
  if (round.transfers.has(`${from}>${to}`)) return noChange;
  return { events: [{ type: 'transfer-received', key, transfer: signed }], reply: undefined };
}

/**
 * Accepts a member's answer, which contains signed hashes of all its piece sums and the bytes of some of them.
 * @throws SecaggError `wrong_answer` if the bytes do not match the member's own hash, or `duplicate` if the member
 * already answered with different hashes.
 */
export function receiveAnswer(
  state: CoordinatorState,
  key: string,
  bytes: Bytes,
  nowMs: number,
): Step<CoordinatorEvent> {
  checkBytes('bytes', bytes);
  const round = roundOf(state, key);
  const decision = readyDecision(round);
  // The piece sums are only checked here, so do not copy them.
  const body = answerBodyMessage.view(bytes);
  const opening = selectOpening(round, decision, body.answer);
  const hash = getOpeningHash(decision.hash, listStages(round.verified.config.layout)[opening]);
  const answer = openOnDecision('answer.signed', answerMessage, round.verified, { hash }, body.answer);
  const { member } = answer;
  const party = getMemberId(round, member);
  checkCoverage(round, answer, party);
  if (opening < countOpenings(round)) return noChange;
  const isSame = isRepeated(round, 'two-answers', member, round.answers.get(member)?.body.answer, body.answer);
  checkWords(round, hash, body, indexHashes(answer), party);
  if (round.phase !== 'answering') return noChange;
  // Store only new bytes, so that a member cannot fill the disk by resending its answer.
  const isNew = ({ group, piece, words }: AnswerBody['pieces'][number]) =>
    !round.pieces.get(pieceKey(group, piece))?.words.has(hashHex(round.verified, hash, group, piece, words));
  if (isSame && !body.pieces.some(isNew)) return noChange;
  return { events: [{ type: 'answer-received', key, bytes, atMs: nowMs }], reply: undefined };
}

/** Returns the number of completed openings before the last one. */
const countOpenings = ({ presence }: RoundState): number => presence?.completed ?? 0;

/** Returns the position of the opening against which an answer is checked. It may arrive too late for an earlier one. */
function selectOpening(round: RoundState, decision: VerifiedDecision, { body }: Signed): number {
  const due = countOpenings(round);
  if (due === 0) return due;
  const named = findNamedOpening(round.verified.config.layout, decision.hash, answerMessage.decode(body).decision_hash);
  return named < 0 ? due : Math.min(named, due);
}

function checkCoverage(round: RoundState, { member, hashes }: Answer, party: string): void {
  const expected = [...decidedPieces(round)]
    .filter(({ piece }) => holds(member, piece))
    .map(({ group, piece }) => pieceKey(group, piece));
  const isCovered =
    hashes.length === expected.length && hashes.every(({ group, piece }, i) => pieceKey(group, piece) === expected[i]);
  const problem = 'the answer must contain one hash for each piece that the member holds, in order';
  if (!isCovered) throw new SecaggError('invalid', problem, { party });
}

function checkWords(
  round: RoundState,
  openingHash: Bytes,
  body: AnswerBody,
  hashes: ReadonlyMap<string, string>,
  party: string,
): void {
  const at = { party, ...round.verified.at };
  const { keyDimension, keyBits } = round.verified.cipher();
  const seen = new Set<string>();
  for (const { group, piece, words } of body.pieces) {
    const key = pieceKey(group, piece);
    if (seen.has(key)) throw new SecaggError('invalid', 'the answer contains the same piece twice', at);
    seen.add(key);
    checkEncoding('piece sum', at, () => checkPacked(words, keyDimension, keyBits));
    const own = hashes.get(key) === hashHex(round.verified, openingHash, group, piece, words);
    ensure('answer.words', own, 'wrong_answer', `a piece sum from ${party} does not match its signed hash`, at);
  }
}

/**
 * Returns the hex-encoded hash that at least t holders signed for a piece, if any. There cannot be two such hashes,
 * because at most t-1 members are malicious.
 */
export function resolvedHash(round: Pick<RoundState, 'answers' | 'verified'>, key: string): string | undefined {
  const counts = new Map<string, number>();
  for (const { hashes } of round.answers.values()) {
    const hash = hashes.get(key);
    if (hash === undefined) continue;
    const count = (counts.get(hash) ?? 0) + 1;
    if (count >= agreement(round.verified)) return hash;
    counts.set(hash, count);
  }
  return undefined;
}

/** Returns the bytes of a piece sum, once t holders have signed its hash and one holder has sent it. */
export function resolvedWords(round: RoundState, group: number, piece: number): Bytes | undefined {
  const key = pieceKey(group, piece);
  const hash = resolvedHash(round, key);
  return hash === undefined ? undefined : round.pieces.get(key)?.words.get(hash);
}

/** Yields every (group, piece) that the decision opens. */
export function* decidedPieces(round: RoundState): Generator<{ group: number; piece: SubsetMask }> {
  if (round.decision?.body.kind !== 'ready') return;
  for (const { group } of round.decision.body.groups)
    for (const piece of round.verified.epoch.pieces) yield { group, piece };
}

/**
 * Assigns each missing piece sum to one holder that is not known to be wrong about it. All honest holders send the same
 * bytes, so asking a second holder is harmless.
 * @param turn The number of answer grace periods that have elapsed. Each one moves the request to the next holder.
 * @param asked The members that may be asked. Defaults to all members.
 */
export function assignMissing(
  round: RoundState,
  turn: number,
  asked?: ReadonlySet<MemberIndex>,
): Map<MemberIndex, { group: number; piece: SubsetMask }[]> {
  const assigned = new Map<MemberIndex, { group: number; piece: SubsetMask }[]>();
  for (const { group, piece } of decidedPieces(round)) {
    if (!needsWords(round, pieceKey(group, piece))) continue;
    const holders = eligibleHolders(round, group, piece).filter((member) => asked?.has(member) ?? true);
    if (holders.length === 0) continue;
    append(assigned, holders[turn % holders.length], { group, piece });
  }
  return assigned;
}

/**
 * Returns whether the bytes of a piece sum must be requested. Bytes that only lack confirmation from t holders are
 * assumed to be correct, because a second copy of a long vector is expensive to transfer, hash and store.
 */
function needsWords(round: RoundState, key: string): boolean {
  const received = round.pieces.get(key)?.words;
  if (!received) return true;
  const agreed = resolvedHash(round, key);
  return agreed !== undefined && !received.has(agreed);
}

/** Returns the holders whose bytes have not been received yet and who are not contradicted by t others. */
function eligibleHolders(round: RoundState, group: number, piece: SubsetMask): MemberIndex[] {
  const key = pieceKey(group, piece);
  const agreed = resolvedHash(round, key);
  return round.verified.epoch.body.members.flatMap((_, index) => {
    const member = index as MemberIndex;
    if (!holds(member, piece) || round.liars.has(member)) return [];
    const claimed = round.answers.get(member)?.hashes.get(key);
    if (claimed === undefined) return [member];
    const sent = round.pieces.get(key)?.words.has(claimed) === true;
    return sent || (agreed !== undefined && claimed !== agreed) ? [] : [member];
  });
}

/** Indexes the hashes of an answer by group and piece, as hex strings. */
export const indexHashes = ({ hashes }: Answer): Map<string, string> =>
  new Map(hashes.map(({ group, piece, hash }) => [pieceKey(group, piece), hex(hash)]));

const hashHex = (round: VerifiedRound, decisionHash: Bytes, group: number, piece: number, words: Bytes): string =>
  hex(pieceHash(round, decisionHash, group, piece, words));

/**
 * Returns the number of answer grace periods since the decision, which selects the holder that is asked for each
 * missing piece. Each further opening starts again at zero.
 */
export const answerTurn = (round: RoundState, context: CoordinatorContext, nowMs: number): number =>
  Math.floor(
    Math.abs(nowMs - (round.presence?.atMs ?? round.decidedAtMs ?? nowMs)) /
      getRoundTimings(round, context).answerGraceMs,
  );

/** Returns whether a round was decided `ready` and all its piece sums have arrived. */
export function isOpenable(round: RoundState): boolean {
  if (round.phase !== 'answering') return false;
  for (const { group, piece } of decidedPieces(round)) if (!resolvedWords(round, group, piece)) return false;
  return true;
}

/**
 * Returns the routers whose contributions were accepted, and so added to the running sums, but are not in the decided
 * set.
 */
export const leftOut = ({ proposal }: RoundState): PartyId[] =>
  proposal?.set.excluded.map(({ router }) => router) ?? [];

/**
 * Opens the sums of a round and returns the event that publishes them. Returns no event if the round cannot be opened
 * yet. After an opening before the last, the event only records the counts that it revealed.
 * @param stored The contributions of the {@link leftOut} routers, which are subtracted from the sums.
 * @param sums The sum of all accepted ciphertexts in each group. Defaults to the running sums in the state, which exist
 * if contributions are stored in the journal.
 */
export function publishRound(
  state: CoordinatorState,
  key: string,
  stored: StoredContributions,
  sums: readonly CiphertextSum[] | undefined = roundOf(state, key).sums,
): readonly CoordinatorEvent[] {
  const round = roundOf(state, key);
  if (!sums || !isOpenable(round)) return [];
  const isLast = listStages(round.verified.config.layout)[countOpenings(round)] === 'values';
  const type = isLast ? 'round-published' : 'presence-opened';
  return [{ type, key, sums: openSums(round, sums, stored) }];
}

/**
 * For each decided group, takes the sum of all accepted ciphertexts and subtracts the ciphertexts that were left out
 * and the keystream sums of all pieces. Words that remain masked are set to zero.
 */
function openSums(
  round: RoundState,
  sums: readonly CiphertextSum[],
  stored: StoredContributions,
): { group: number; words: Bytes }[] {
  const cipher = round.verified.cipher();
  const set = (round.proposal as NonNullable<RoundState['proposal']>).set;
  return set.groups.map(({ group, members }) => {
    const sum = cipher.newSum();
    sum.addPacked(sums[group].toPacked());
    const kept = new Set(members.map((entry) => entry.header.router));
    for (const { header } of round.headers) {
      if (header.group === group && !kept.has(header.router))
        sum.subtractPacked(storedCiphertext(stored, header.router));
    }
    const keystreams = cipher.newKeystreamSum();
    const pieces = round.verified.epoch.pieces.map((piece) => resolvedWords(round, group, piece) as Bytes);
    for (const words of pieces) keystreams.addPacked(words);
    const masked = { size: members.length, packed: cipher.open(sum, keystreams, members.length), pieces };
    return { group, words: eraseMasked(round.verified, countOpenings(round), masked) };
  });
}

/** Returns the routers in the decided set. A transcript needs only their ciphertexts. */
export const decidedRouters = ({ decision, proposal }: RoundState): PartyId[] =>
  decision?.body.kind === 'ready'
    ? (proposal?.set.groups.flatMap(({ members }) => members.map(({ header }) => header.router)) ?? [])
    : [];

/**
 * Accepts a member's signed attestation of the published sums.
 * @throws SecaggError `no_decision` if the round is not published yet, or `wrong_answer` if the member attests
 * different sums.
 */
export function receiveOutcome(state: CoordinatorState, key: string, signed: Signed): Step<CoordinatorEvent> {
  const round = roundOf(state, key);
  const decision = readyDecision(round);
  const { at } = round.verified;
  if (!round.result) throw new SecaggError('no_decision', 'the round has not been published yet', at);
  const { member, sums_hash } = openOutcome(round.verified, decision, signed);
  const same = sameBytes(sums_hash, sumsHash(round.verified, decision, round.result));
  const problem = `${getMemberId(round, member)} attests sums that differ from the published ones`;
  ensure('outcome.attested', same, 'wrong_answer', problem, at);
  if (round.outcomes.has(member) || isAttested(round)) return noChange;
  return { events: [{ type: 'outcome-attested', key, member, outcome: signed }], reply: undefined };
}

const isAttested = ({ outcomes, verified }: RoundState): boolean => outcomes.size >= agreement(verified);

/**
 * Returns whether a member should be asked to recompute and attest the transcript. The first 2t-1 members that answered
 * are asked, so t remain even if t-1 are malicious or unreachable.
 */
export const isToAttest = (round: RoundState, member: MemberIndex): boolean =>
  round.phase === 'published' &&
  !isAttested(round) &&
  !round.outcomes.has(member) &&
  [...round.answers.keys()].slice(0, 2 * round.verified.epoch.threshold - 1).includes(member);

/**
 * Returns the attested outcome that routers use to settle a round, or undefined until t members have attested the sums.
 *
 * @param terms Whether to include the announcement and epoch certificate, for routers that did not take part.
 */
export function attestedOutcome(round: RoundState, terms = false): AttestedOutcome | undefined {
  const { result, decision, outcomes, verified } = round;
  if (!result || !decision || !isAttested(round)) return undefined;
  return {
    v: 1,
    cluster: verified.config.cluster,
    round: verified.config.round,
    decision: decision.decision,
    sums: result,
    outcomes: [...outcomes].sort(([a], [b]) => a - b).map(([, signed]) => signed),
    ...(terms ? { terms: { announcement: verified.announcement, epoch_certificate: verified.epoch.certificate } } : {}),
  };
}
