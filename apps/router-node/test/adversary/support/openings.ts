/** Drives the openings of a round with a single signed pair, as a malicious coordinator. */
import { pack, unpack } from '@secagg/crypto/internal/pad/words';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { roundBinding, type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import {
  type AnswerBody,
  type Bytes,
  type Contribution,
  type Signed,
  type Transcript,
  transcriptMessage,
} from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { findPresence, locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import {
  answerBodyMessage,
  answerMessage,
  contributionMessage,
  decisionMessage,
  headerMessage,
} from '@secagg/schema/internal/messages/round';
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

type Stage = 'presence' | 'counts';

interface Opening {
  readonly stage: Stage;
  readonly round: VerifiedRound;
  readonly proposal: Signed;
  readonly replies: readonly MemberReply[];
  /** The sum of all vectors. */
  readonly expected: Float64Array;
  /** The transcript that an honest coordinator would serve. */
  readonly transcript: Transcript;
}

const getRouter = ({ header }: Contribution): string => headerMessage.decode(header.body).router;
const decodeAnswer = (reply: MemberReply): AnswerBody => answerBodyMessage.decode(requireSent(reply));

/** Returns the positions of the words that an opening reveals if the pair is open. The last is the one that it adds. */
function listRevealed({ config }: VerifiedRound, stage: Stage): number[] {
  const { fields } = config.layout;
  return [findPresence(fields), ...(stage === 'counts' ? [locateGatedMeasures(fields)[0].presence] : [])];
}

const sumRequests = ({ config }: VerifiedRound, quality?: number): Float64Array =>
  accumulate(config.layout, new Array(MINIMUM.requests).fill({ ...REQUEST, quality })).vector;

const build = (
  round: VerifiedRound,
  identity: Identity,
  vector: Float64Array,
  forgery?: 'invalid-proof',
): Contribution =>
  contributionMessage.decode(buildContribution(round, identity, vector.slice(), random, Date.now(), forgery).bytes);

/**
 * Opens the presence of a pair that only the victim uses.
 * @param claimed if set, the accomplice claims a presence of this many requests, with a proof that fails
 */
export async function openPresence(harness: AttackHarness, claimed?: number): Promise<Opening> {
  const round = harness.planRound();
  const { layout } = round.config;
  const expected = sumRequests(round);
  const offset = findPresence(layout.fields);
  const claim = new Float64Array(round.dimension).fill(
    (claimed ?? 0) * layout.fields[offset].scale,
    offset,
    offset + 1,
  );
  const contributions = [
    build(round, harness.identity(VICTIM), expected),
    build(round, harness.identity(ACCOMPLICE), claim, claimed === undefined ? undefined : 'invalid-proof'),
    ...empties(round, harness.others(harness.minimum - 1).slice(1)),
  ];
  return openFirst(
    harness,
    round,
    contributions,
    expected.map((value, i) => value + claim[i]),
  );
}

/** Opens the presence of a pair that every router uses. This many routers score it, starting with the victim. */
export function openSharedPair(harness: AttackHarness, scorers: number): Promise<Opening> {
  const round = harness.planRound();
  const routers = [harness.identity(VICTIM), ...harness.others(harness.minimum - 1)];
  const vectors = routers.map((_, r) => sumRequests(round, r < scorers ? 0.25 : undefined));
  const total = vectors.reduce((sum, vector) => sum.map((value, i) => value + vector[i]));
  return openFirst(
    harness,
    round,
    routers.map((identity, r) => build(round, identity, vectors[r])),
    total,
  );
}

async function openFirst(
  harness: AttackHarness,
  round: VerifiedRound,
  unordered: readonly Contribution[],
  expected: Float64Array,
): Promise<Opening> {
  const contributions = unordered.toSorted((a, b) => getRouter(a).localeCompare(getRouter(b)));
  harness.show(round, contributions);
  const reports = await harness.reports(round);
  const proposal = harness.propose(round, reports);
  const decision = harness.decision(round, await harness.votes(round, proposal, HONEST));
  const replies = await harness.answers(round, proposal, decision, HONEST);
  const transcript = addSum(round, 'presence', {
    v: 1,
    ...harness.fleet.documents,
    epoch_certificate: round.epoch.certificate,
    announcement: round.announcement,
    decision,
    contributions: contributions.map(({ header, ciphertext }) => ({ header, ciphertext })),
    reports,
    ...listAnswers(round, replies),
  });
  return { stage: 'presence', round, proposal, replies, expected, transcript };
}

/** Continues a first opening honestly, with the opening of the measures' counts. */
export async function openCounts(harness: AttackHarness, first: Opening): Promise<Opening> {
  const replies = await requestNextAnswers(harness, first, () => first.transcript);
  const transcript = addSum(first.round, 'counts', { ...first.transcript, ...listAnswers(first.round, replies) });
  return { ...first, stage: 'counts', replies, transcript };
}

function listAnswers(round: VerifiedRound, replies: readonly MemberReply[]): Pick<Transcript, 'answers' | 'pieces'> {
  const answers = replies.map(decodeAnswer);
  const sent = answers.flatMap(({ pieces }) => pieces);
  return {
    answers: answers.map(({ answer }) => answer),
    pieces: round.epoch.pieces.map((piece) => sent.filter((entry) => entry.piece === piece)[0]),
  };
}

/** Completes an opening with the sum that follows from its pieces. */
function addSum(round: VerifiedRound, stage: Stage, transcript: Omit<Transcript, 'sums'>): Transcript {
  const bits = round.config.layout.word_bits;
  const ciphertexts = transcript.contributions.map(({ ciphertext }) => ciphertext as Bytes);
  const masks = keystreamSum(
    round,
    transcript.pieces.map(({ words }) => words),
  );
  const words = unpack(openSum(round, ciphertexts, masks).toPacked(), bits, round.dimension);
  const revealed = listRevealed(round, stage);
  const erased = words.map((word, i) => (revealed.includes(i) ? word : 0));
  return { ...transcript, sums: [{ group: 0, words: pack(erased, bits) }] };
}

/** Changes a piece of the accomplice, and signs it, so that the count that this opening adds is huge. */
export function raiseCount(harness: AttackHarness, { round, stage, transcript }: Opening): Transcript {
  const bits = round.config.layout.word_bits;
  const [member, offset] = [harness.memberIndex(ACCOMPLICE), Math.max(...listRevealed(round, stage))];
  const index = transcript.pieces.findIndex(({ piece }) => holds(member, piece));
  // One of four evenly spaced masks puts the sum in the top quarter of the signed range.
  const candidates = [0, 1, 2, 3].map((quarter) => {
    const { keyBits } = round.cipher();
    const mask = unpack(transcript.pieces[index].words, keyBits, round.dimension);
    const words = pack(mask.fill(quarter * 2 ** (bits - 2), offset, offset + 1), keyBits);
    const pieces = transcript.pieces.map((entry, i) => (i === index ? { ...entry, words } : entry));
    return addSum(round, stage, { ...transcript, pieces });
  });
  const [forged] = candidates.filter(
    ({ sums }) => Math.floor(unpack(sums[0].words, bits, round.dimension)[offset] / 2 ** (bits - 2)) === 1,
  );
  const opening = domainHash(`${stage}-decision`, domainHash('decision', transcript.decision.body));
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

/** Shows a member an opening, and requests its next answer with every piece. */
async function requestNextAnswer(
  harness: AttackHarness,
  id: string,
  { stage, round, proposal, transcript }: Opening,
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
    return await harness.ask(id, {
      kind: 'answer',
      ...item,
      presence_opened: true,
      ...(stage === 'counts' && { counts_opened: true }),
    });
  } finally {
    harness.answer = () => false;
  }
}

/** Claims that an opening is complete, shows each honest member a transcript of it, and returns their replies. */
export async function requestNextAnswers(
  harness: AttackHarness,
  opening: Opening,
  getTranscript: (id: string) => Transcript,
): Promise<MemberReply[]> {
  const replies: MemberReply[] = [];
  for (const id of HONEST)
    replies.push(await requestNextAnswer(harness, id, { ...opening, transcript: getTranscript(id) }));
  return replies;
}

/** Like {@link requestNextAnswers}, but returns whether the answers reveal every word of the sum. */
export const revealPair = async (
  harness: AttackHarness,
  opening: Opening,
  getTranscript: (id: string) => Transcript,
): Promise<boolean> =>
  same(harness.opened(opening.round, await requestNextAnswers(harness, opening, getTranscript)), opening.expected);
