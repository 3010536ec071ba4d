/**
 * Audits a published round using only the fleet authority's public key (docs/design/protocol.md,
 * "Publishing and auditing").
 */
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { type CiphertextSum, type KeystreamSum } from '@secagg/crypto/internal/suites/vector-cipher';
import { type Bytes, SecaggError, type Signed, type Transcript } from '@secagg/schema';
import { checkBytes, createTypeError } from '@secagg/schema/internal/bytes';
import { type Answer, answerMessage } from '@secagg/schema/internal/messages/round';
import { ensure } from '../core/checks/check';
import { hex, sameBytes } from '../core/wire/documents';
import { verifyEpoch } from '../core/epoch/verified-epoch';
import { verifyFleet } from '../core/fleet/fleet-view';
import {
  checkDecided,
  type CheckedHeader,
  checkEnoughGroups,
  checkHeader,
  checkOrder,
  checkReporters,
  type DecidedGroup,
  deriveSet,
  headerHash,
  headersRoot,
  openReport,
  readyBody,
  type VerifiedDecision,
  verifyDecision,
} from '../core/round/decision';
import {
  eraseClosed,
  eraseMasked,
  findNamedOpening,
  getOpening,
  getOpeningHash,
  hasPairMinimum,
  listStages,
  type MaskedSum,
  readSum,
  type VerifiedPresence,
} from '../core/round/openings';
import { roundCost } from '../core/round/privacy';
import { openOnDecision } from '../core/round/statements';
import { agreement, openAnnouncement, type VerifiedRound, verifyAnnouncement } from '../core/round/verified-round';
import { hasValidProof } from '../core/verified-inputs/contributions';
import { ciphertextDigest, pieceHash, pieceKey } from '../core/wire/bindings';
import { blameFleet, checkSum, inPart } from '../core/wire/transcript-part';
import { type AuditedRound, type OpenedRound } from '../core/result/audited-round';

type OpenedSum = OpenedRound['sums'][number];

interface AuditOptions {
  /** False for the transcript of an opening before the last. */
  readonly isPublished: boolean;
  /** This party's audit of an earlier opening. */
  readonly presence?: VerifiedPresence | undefined;
}

interface AuditedOpening {
  readonly audited: AuditedRound;
  /** The state for the next opening. Present unless the round was aborted or published. */
  readonly presence?: VerifiedPresence;
}

/**
 * Verifies every part of a transcript and recomputes the sums.
 * @param authorityKey The fleet authority's Ed25519 public key, which is the only trusted input.
 * @throws SecaggError if any check fails. If the failure is specific to one part of the transcript, `details.part`
 * names it, for example `reports[2]` or `authority_key`.
 * @example
 * ```ts
 * import { readFileSync } from 'node:fs';
 * import { auditTranscript, decodeAuthorityKey } from '@secagg/protocol';
 * import { transcriptMessage } from '@secagg/schema';
 *
 * const authorityKey = decodeAuthorityKey(readFileSync('authority.pub'));
 * console.log(auditTranscript(authorityKey, transcriptMessage.decode(readFileSync('transcript.cbor'))).kind);
 * ```
 */
export function auditTranscript(authorityKey: Bytes, transcript: Transcript): AuditedRound {
  checkBytes('authorityKey', authorityKey);
  if (!transcript?.announcement)
    throw createTypeError('transcript', 'the result of transcriptMessage.decode from @secagg/schema', transcript);
  return runSteps(auditInSteps(authorityKey, transcript));
}

/** Runs an audit to its end without pausing. */
export function runSteps<T>(steps: Generator<void, T, void>): T {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

/**
 * Runs {@link auditTranscript} as a generator that yields every few milliseconds. Audit time grows with the number of
 * contributions, so use this in a process that must stay responsive.
 */
export function* auditInSteps(authorityKey: Bytes, transcript: Transcript): Generator<void, AuditedRound, void> {
  return yield* auditAfterPresence(authorityKey, transcript, undefined);
}

/**
 * Audits the transcript of an opening before the last, and returns the counts that decide what the next may reveal.
 * @param earlier This party's audit of an earlier opening. With it, the transcript needs no ciphertexts.
 * @throws SecaggError if any check fails, or `no_decision` if the round has no such opening.
 */
export function* auditPresence(
  authorityKey: Bytes,
  transcript: Transcript,
  earlier?: VerifiedPresence,
): Generator<void, VerifiedPresence, void> {
  const { audited, presence } = yield* auditOpening(authorityKey, transcript, {
    isPublished: false,
    presence: earlier,
  });
  ensure('presence.audited', presence !== undefined, 'no_decision', 'the round has no first opening', audited.round.at);
  return presence;
}

/** Like {@link auditInSteps}, but does not verify the proofs again that {@link auditPresence} has verified. */
export function* auditAfterPresence(
  authorityKey: Bytes,
  transcript: Transcript,
  presence: VerifiedPresence | undefined,
): Generator<void, AuditedRound, void> {
  return (yield* auditOpening(authorityKey, transcript, { isPublished: true, presence })).audited;
}

function* auditOpening(
  authorityKey: Bytes,
  transcript: Transcript,
  { isPublished, presence }: AuditOptions,
): Generator<void, AuditedOpening, void> {
  checkBytes('authorityKey', authorityKey);
  const view = inPart(
    () => blameFleet(authorityKey, transcript),
    () => verifyFleet(authorityKey, { policy: transcript.policy, roster: transcript.roster }),
  );
  const { round_time_ms } = inPart('announcement', () => openAnnouncement(view, transcript.announcement));
  const epoch = inPart('epoch_certificate', () => verifyEpoch(view, transcript.epoch_certificate, round_time_ms));
  const round = inPart('announcement', () => verifyAnnouncement(view, epoch, transcript.announcement));
  yield;
  const decision = inPart('decision', () => verifyDecision(round, transcript.decision));
  if (decision.body.kind === 'abort') {
    const { contributions, reports, answers, pieces, sums } = transcript;
    if ([contributions, reports, answers, pieces, sums].some((part) => part.length > 0))
      throw new SecaggError('invalid', 'the transcript of an aborted round must contain nothing beyond the decision');
    return { audited: { kind: 'aborted', view, round, decision } };
  }

  const headers = yield* inSteps(transcript.contributions, (entry, i) =>
    inPart(`contributions[${i}].header`, () => checkHeader(view, round, entry.header)),
  );
  const routers = headers.map(({ header }) => header.router);
  checkOrder(routers, round);
  const root = headersRoot(headers);
  const reports = yield* inSteps(transcript.reports, (signed, i) =>
    inPart(`reports[${i}]`, () => openReport(round, root, headers.length, signed)),
  );
  checkReporters(round, reports);
  const set = deriveSet(round, headers, reports);
  checkEnoughGroups(round, set);
  inPart('decision', () => checkDecided(round, decision.body, readyBody(round, set, transcript.reports)));
  const decided = new Set(set.groups.flatMap(({ members }) => members.map(({ header }) => header.router)));
  const ciphertexts = new Map<string, Bytes>();
  // The decision commits to the headers of its set, and each header commits to its ciphertext and proof.
  const isProven = presence !== undefined && sameBytes(presence.decisionHash, decision.hash);
  const knownSum = isProven && !isPublished ? presence.ciphertextSum : undefined;
  yield* inSteps(headers, (entry, i) => {
    const { ciphertext } = transcript.contributions[i];
    const { router: party } = entry.header;
    inPart(`contributions[${i}].ciphertext`, () => {
      if (ciphertext !== undefined)
        ciphertexts.set(party, checkedCiphertext(round, entry, ciphertext, isProven && decided.has(party)));
      else if (decided.has(party) && !knownSum)
        throw new SecaggError('not_found', `the ciphertext from ${party} is missing`, { party });
    });
  });
  const completed = locateOpening(round, decision.hash, isPublished ? undefined : transcript.answers);
  const opening = { completed, hash: getOpeningHash(decision.hash, listStages(round.config.layout)[completed]) };
  const answers = yield* inSteps(transcript.answers, (signed, i) =>
    inPart(`answers[${i}]`, () => checkedAnswer(round, opening, signed)),
  );
  const agreed = agreedHashes(round, answers);
  const sums: OpenedSum[] = [];
  let ciphertextSum: CiphertextSum | undefined;
  for (const group of set.groups) {
    const packed = knownSum ? [knownSum] : group.members.map(({ header }) => ciphertexts.get(header.router) as Bytes);
    ciphertextSum = yield* addCiphertexts(round, packed);
    const pads = yield* addPieces(round, opening.hash, group, agreed, transcript);
    sums.push(recomputeSum(round, { decision, completed, group }, ciphertextSum, pads, transcript));
  }
  const surplus =
    transcript.pieces.length !== set.groups.length * round.epoch.pieces.length ||
    transcript.sums.length !== set.groups.length;
  if (surplus)
    throw new SecaggError('invalid', 'the transcript contains pieces or sums that the decision does not cover');
  const sizes = set.groups.map((group) => group.members.length);
  const cost = roundCost(round.config, sizes);
  const audited: OpenedRound = { kind: 'opened', view, round, decision, set, sums, cost, hashOf: headerHash };
  if (isPublished || !hasPairMinimum(round) || !ciphertextSum) return { audited };
  // A round with a minimum has a single group.
  const [{ size, values }] = sums;
  const next = { decisionHash: decision.hash, completed: completed + 1, ciphertextSum: ciphertextSum.toPacked() };
  return { audited, presence: { ...next, size, values } };
}

/**
 * Returns the number of openings that precede a transcript's.
 * @param answers Given for an opening before the last. The first answer names that opening, and all are checked against it.
 */
function locateOpening(round: VerifiedRound, decisionHash: Bytes, answers: readonly Signed[] | undefined): number {
  const { layout } = round.config;
  const last = listStages(layout).length - 1;
  if (!answers) return last;
  const named = answers.length > 0 ? inPart('answers[0]', () => answerMessage.decode(answers[0].body)) : undefined;
  const position = named ? findNamedOpening(layout, decisionHash, named.decision_hash) : 0;
  return position < 0 || position === last ? 0 : position;
}

function* inSteps<T, U>(entries: readonly T[], check: (entry: T, index: number) => U): Generator<void, U[], void> {
  const checked: U[] = [];
  for (const [index, entry] of entries.entries()) {
    checked.push(check(entry, index));
    yield;
  }
  return checked;
}

function checkedCiphertext(round: VerifiedRound, entry: CheckedHeader, ciphertext: Bytes, isProven: boolean): Bytes {
  const { router: party, ciphertext_digest } = entry.header;
  const matches = sameBytes(ciphertext_digest, ciphertextDigest(ciphertext));
  const problem = `the ciphertext from ${party} does not match its signed digest`;
  ensure('header.digests', matches, 'wrong_digest', problem, { party });
  const invalid = `the contribution from ${party} fails its proof of validity`;
  ensure('input.proof', isProven || hasValidProof(round, entry.header, ciphertext), 'bad_proof', invalid, { party });
  return ciphertext;
}

/** Returns the hash that at least t holders signed for each (group, piece). */
function agreedHashes(round: VerifiedRound, answers: readonly Answer[]): Map<string, string> {
  const counts = new Map<string, Map<string, Set<number>>>();
  for (const { member, hashes } of answers) {
    for (const { group, piece, hash } of hashes) {
      const key = pieceKey(group, piece);
      const byHash = counts.get(key) ?? new Map<string, Set<number>>();
      counts.set(key, byHash);
      byHash.set(hex(hash), (byHash.get(hex(hash)) ?? new Set()).add(member));
    }
  }
  const agreed = new Map<string, string>();
  for (const [key, byHash] of counts) {
    for (const [hash, members] of byHash) if (members.size >= agreement(round)) agreed.set(key, hash);
  }
  return agreed;
}

function checkedAnswer(round: VerifiedRound, opening: { readonly hash: Bytes }, signed: Signed): Answer {
  const answer = openOnDecision('answer.signed', answerMessage, round, opening, signed);
  const party = round.epoch.body.members[answer.member].id;
  if (answer.hashes.some(({ piece }) => !holds(answer.member, piece)))
    throw new SecaggError('wrong_answer', `${party} answered for a piece it does not hold`, { party });
  return answer;
}

function* addCiphertexts(round: VerifiedRound, ciphertexts: readonly Bytes[]): Generator<void, CiphertextSum, void> {
  const sum = round.cipher().newSum();
  for (const ciphertext of ciphertexts) {
    sum.addPacked(ciphertext);
    yield;
  }
  return sum;
}

const findPiece = ({ pieces }: Transcript, group: number, piece: number): number =>
  pieces.findIndex((entry) => entry.group === group && entry.piece === piece);

function* addPieces(
  round: VerifiedRound,
  openingHash: Bytes,
  group: DecidedGroup,
  agreed: ReadonlyMap<string, string>,
  transcript: Transcript,
): Generator<void, KeystreamSum, void> {
  const pads = round.cipher().newKeystreamSum();
  for (const piece of round.epoch.pieces) {
    const index = findPiece(transcript, group.group, piece);
    if (index < 0) throw new SecaggError('recovery_failed', `piece ${piece} of group ${group.group} is missing`);
    const { words } = transcript.pieces[index];
    const hash = hex(pieceHash(round, openingHash, group.group, piece, words));
    const isAgreed = agreed.get(pieceKey(group.group, piece)) === hash;
    const problem =
      `piece ${piece} of group ${group.group} ` + `does not match a hash signed by ${round.epoch.threshold} holders`;
    ensure('piece.agreed', isAgreed, 'wrong_answer', problem, { part: `pieces[${index}]` });
    pads.addPacked(words);
    yield;
  }
  return pads;
}

interface GroupOpening {
  readonly decision: VerifiedDecision;
  /** The number of earlier openings. */
  readonly completed: number;
  readonly group: DecidedGroup;
}

function recomputeSum(
  round: VerifiedRound,
  opening: GroupOpening,
  ciphertexts: CiphertextSum,
  pads: KeystreamSum,
  transcript: Transcript,
): OpenedSum {
  const { group, members } = opening.group;
  const masked: MaskedSum = {
    size: members.length,
    packed: round.cipher().open(ciphertexts, pads, members.length),
    pieces: round.epoch.pieces.map((piece) => transcript.pieces[findPiece(transcript, group, piece)].words),
  };
  if (hasPairMinimum(round)) checkClosed(round, opening, masked, transcript.pieces);
  const sum = new WordSum(round.dimension, round.config.layout.word_bits);
  sum.addPacked(eraseMasked(round, opening.completed, masked));
  checkSum(sum, group, transcript.sums);
  return { group, size: members.length, values: sum.toSigned() };
}

/**
 * Checks that no piece reveals a closed pair or measure. Each opening repeats the counts of whatever is open, so its own
 * sum determines what it may reveal. A round with a minimum has a single group.
 */
function checkClosed(
  round: VerifiedRound,
  { decision, completed }: GroupOpening,
  sum: MaskedSum,
  pieces: Transcript['pieces'],
): void {
  const opening = getOpening(round, decision, completed, readSum(round, sum));
  for (const [index, piece] of pieces.entries()) {
    const part = `pieces[${index}]`;
    const erased = inPart(part, () => eraseClosed(opening, piece.words, round.cipher().keyBits));
    const problem = `piece ${piece.piece} reveals a pair or a measure that must remain closed`;
    ensure('presence.closed', sameBytes(erased, piece.words), 'wrong_answer', problem, { part });
  }
}
