/** Drives both openings of a round in which only the victim uses the signed pair, as a malicious coordinator. */
import { domainHash, holds, pack, unpack } from '@secagg/crypto/internal';
import { buildContribution, roundBinding, signDocument, type VerifiedRound } from '@secagg/protocol/internal';
import {
  type AnswerBody,
  type Bytes,
  type Contribution,
  type Signed,
  type Transcript,
  transcriptMessage,
} from '@secagg/schema';
import {
  accumulate,
  answerBodyMessage,
  answerMessage,
  contributionMessage,
  decisionMessage,
  findPresence,
  headerMessage,
} from '@secagg/schema/internal';
import { random } from '@secagg/test-support/random';
import {
  about,
  ACCOMPLICE,
  type AttackHarness,
  HONEST,
  type MemberReply,
  REQUEST,
  requireSent,
  VICTIM,
} from './attack-harness';
import { keystreamSum, openSum } from './open-sum';
import { empties, same } from './rounds';

export const MINIMUM = { routers: 3, requests: 10 };

interface FirstOpening {
  readonly round: VerifiedRound;
  readonly proposal: Signed;
  readonly replies: readonly MemberReply[];
  /** The victim's vector. */
  readonly expected: Float64Array;
  /** The transcript that an honest coordinator would serve. */
  readonly transcript: Transcript;
}

const getRouter = ({ header }: Contribution): string => headerMessage.decode(header.body).router;
const decodeAnswer = (reply: MemberReply): AnswerBody => answerBodyMessage.decode(requireSent(reply));

/** @param claimed if set, the accomplice claims a presence of this many requests, with a proof that fails */
export async function openPresence(harness: AttackHarness, claimed?: number): Promise<FirstOpening> {
  const round = harness.planRound();
  const { layout } = round.config;
  const build = (id: string, vector: Float64Array, forgery?: 'invalid-proof'): Contribution =>
    contributionMessage.decode(
      buildContribution(round, harness.identity(id), vector, random, Date.now(), forgery).bytes,
    );
  const expected = accumulate(layout, new Array<typeof REQUEST>(MINIMUM.requests).fill(REQUEST)).vector;
  const offset = findPresence(layout.fields);
  const claim = new Float64Array(round.dimension).fill(
    (claimed ?? 0) * layout.fields[offset].scale,
    offset,
    offset + 1,
  );
  const contributions = [
    build(VICTIM, expected.slice()),
    build(ACCOMPLICE, claim.slice(), claimed === undefined ? undefined : 'invalid-proof'),
    ...empties(round, harness.others(harness.minimum - 1).slice(1)),
  ].sort((a, b) => getRouter(a).localeCompare(getRouter(b)));
  harness.show(round, contributions);
  const reports = await harness.reports(round);
  const proposal = harness.propose(round, reports);
  const decision = harness.decision(round, await harness.votes(round, proposal, HONEST));
  const replies = await harness.answers(round, proposal, decision, HONEST);
  const answers = replies.map(decodeAnswer);
  const sent = answers.flatMap(({ pieces }) => pieces);
  const transcript = addSum(round, {
    v: 1,
    ...harness.fleet.documents,
    epoch_certificate: round.epoch.certificate,
    announcement: round.announcement,
    decision,
    contributions: contributions.map(({ header, ciphertext }) => ({ header, ciphertext })),
    reports,
    answers: answers.map(({ answer }) => answer),
    pieces: round.epoch.pieces.map((piece) => sent.filter((entry) => entry.piece === piece)[0]),
  });
  return { round, proposal, replies, expected: expected.map((value, i) => value + claim[i]), transcript };
}

/** Completes a first opening with the sum that follows from its pieces. */
function addSum(round: VerifiedRound, transcript: Omit<Transcript, 'sums'>): Transcript {
  const { fields, word_bits: bits } = round.config.layout;
  const ciphertexts = transcript.contributions.map(({ ciphertext }) => ciphertext as Bytes);
  const masks = keystreamSum(
    round,
    transcript.pieces.map(({ words }) => words),
  );
  const words = unpack(openSum(round, ciphertexts, masks).toPacked(), bits, round.dimension);
  const offset = findPresence(fields);
  return { ...transcript, sums: [{ group: 0, words: pack(words.fill(0, 0, offset).fill(0, offset + 1), bits) }] };
}

/** Changes a piece of the accomplice, and signs it, so that the victim's pair has a huge presence. */
export function raisePresence(harness: AttackHarness, round: VerifiedRound, transcript: Transcript): Transcript {
  const { fields, word_bits: bits } = round.config.layout;
  const [member, offset] = [harness.memberIndex(ACCOMPLICE), findPresence(fields)];
  const index = transcript.pieces.findIndex(({ piece }) => holds(member, piece));
  // One of four evenly spaced masks puts the sum in the top quarter of the signed range.
  const candidates = [0, 1, 2, 3].map((quarter) => {
    const mask = new Float64Array(round.dimension).fill(quarter * 2 ** (bits - 2), offset, offset + 1);
    const words = pack(mask, round.cipher().keyBits);
    const pieces = transcript.pieces.map((entry, i) => (i === index ? { ...entry, words } : entry));
    return addSum(round, { ...transcript, pieces });
  });
  const [forged] = candidates.filter(
    ({ sums }) => Math.floor(unpack(sums[0].words, bits, round.dimension)[offset] / 2 ** (bits - 2)) === 1,
  );
  const opening = domainHash('presence-decision', domainHash('decision', transcript.decision.body));
  const hashes = forged.pieces
    .filter(({ piece }) => holds(member, piece))
    .map(({ group, piece, words }) => ({
      group,
      piece,
      hash: domainHash('piece-sum', round.configHash, opening, group, piece, words),
    }));
  const body = { ...roundBinding(round), member, decision_hash: opening, hashes };
  const signed = signDocument(answerMessage, round.config.fleet, body, harness.accompliceVoteKey(round));
  return { ...forged, answers: [...forged.answers, signed] };
}

/** Shows a member a first opening, and requests its second answer with every piece. */
async function requestSecondAnswer(
  harness: AttackHarness,
  id: string,
  { round, proposal, transcript }: Pick<FirstOpening, 'round' | 'proposal' | 'transcript'>,
): Promise<MemberReply> {
  const pieces = round.epoch.pieces.map((piece) => ({ group: 0, piece }));
  const item = {
    ...about(round),
    proposal,
    decision: decisionMessage.encode(transcript.decision),
    pieces,
    transfers: [],
  };
  harness.answer = (url, _, response) =>
    url.pathname.endsWith('/presence') && Boolean(response.writeHead(200).end(transcriptMessage.encode(transcript)));
  try {
    return await harness.ask(id, { kind: 'answer', ...item, presence_opened: true });
  } finally {
    harness.answer = () => false;
  }
}

/** Shows each honest member a first opening. Returns true if the answers reveal the victim's vector. */
export async function revealPair(
  harness: AttackHarness,
  first: FirstOpening,
  getTranscript: (id: string) => Transcript,
): Promise<boolean> {
  const replies: MemberReply[] = [];
  for (const id of HONEST)
    replies.push(await requestSecondAnswer(harness, id, { ...first, transcript: getTranscript(id) }));
  return same(harness.opened(first.round, replies), first.expected);
}
