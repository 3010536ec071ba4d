/**
 * Forges transcripts that fail one of the auditor's comparisons. An altered transcript usually fails several, so each
 * test also names the comparison that must reject it.
 */
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { type Bytes, type MemberIndex, type Signed, type Transcript, type VoteBody } from '@secagg/schema';
import { type Answer, answerMessage, reportMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { auditTranscript } from '../src';
import { signDocument } from '../src/core/wire/documents';
import { auditPresence, runSteps } from '../src/auditor/audit-round';
import { pieceHash } from '../src/core/wire/bindings';
import { getVoteSecret } from './support/malicious-member';
import { MinimumRound } from './support/minimum-round';
import { quietFleet, Scenario } from './support/scenario';
import { flip } from './support/tamper';

type Changes = Partial<Transcript>;
type ReadyBody = Extract<VoteBody, { kind: 'ready' }>;

const fleet = quietFleet(4, 2, 4);
const scenario = new Scenario(fleet).contribute().finish();
const genuine = scenario.transcript;
const { contributions, reports, answers, pieces, sums } = genuine;
const secrets = fleet.members.map((member) => getVoteSecret(member));

const audit = (changes: Changes) => () => auditTranscript(fleet.authority.publicKey, { ...genuine, ...changes });
const rejectedAt = (check: string) => expect.objectContaining({ details: expect.objectContaining({ check }) });

/** Replaces the first piece. `signAs` returns an answer in which a member confirms only the replacement. */
function forgePiece(published: Scenario, words: Bytes) {
  const { transcript } = published;
  const { group, piece } = transcript.pieces[0];
  const body = answerMessage.decode(transcript.answers[0].body);
  const hashes = [{ group, piece, hash: pieceHash(published.round.verified, body.decision_hash, group, piece, words) }];
  const signAs = (member: MemberIndex, changes: Partial<Answer> = {}): Signed =>
    signDocument(
      answerMessage,
      'local',
      { ...body, member, hashes, ...changes },
      getVoteSecret(published.fleet.members[member]),
    );
  const members = [0, 1, 2, 3] as MemberIndex[];
  return {
    pieces: transcript.pieces.with(0, { group, piece, words }),
    holders: members.filter((member) => holds(member, piece)),
    outsider: members.find((member) => !holds(member, piece))!,
    hashes,
    signAs,
  };
}

function addToAll(words: Bytes, value: number): Bytes {
  const sum = new WordSum(scenario.dimension, scenario.config.layout.word_bits);
  sum.addPacked(words);
  sum.addIntegers(new Float64Array(scenario.dimension).fill(value));
  return sum.toPacked();
}

describe('a wrong piece with a matching sum', () => {
  const forged = forgePiece(scenario, addToAll(pieces[0].words, 1));
  const { signAs, hashes } = forged;
  const [first, second] = forged.holders;
  const auditWith = (answer: Signed) =>
    audit({
      pieces: forged.pieces,
      sums: [{ group: 0, words: addToAll(sums[0].words, -1) }],
      answers: [...answers, signAs(first), answer],
    });

  it('passes if t holders are corrupt', () => expect(auditWith(signAs(second))).not.toThrow());

  it.each<[string, Signed, string]>([
    ['a repeated answer', signAs(first), 'piece.agreed'],
    ['a repeated hash', signAs(first, { hashes: [...hashes, ...hashes] }), 'piece.agreed'],
    ['a hash for another group', signAs(second, { hashes: [{ ...hashes[0], group: 1 }] }), 'piece.agreed'],
    ['an impersonated holder', signAs(first, { member: second }), 'answer.signed'],
    ['an answer to another decision', signAs(second, { decision_hash: new Uint8Array(32) }), 'answer.signed'],
    ['an answer in another round', signAs(second, { config_hash: new Uint8Array(32) }), 'answer.signed'],
  ])('gains no confirmation from %s', (_, answer, check) => expect(auditWith(answer)).toThrow(rejectedAt(check)));

  it('gains no confirmation from a member without the piece', () => {
    expect(auditWith(signAs(forged.outsider))).toThrow('a piece it does not hold');
  });
});

describe('a decision with the votes of a quorum', () => {
  const decided = voteBodyMessage.decode(genuine.decision.body) as ReadyBody;
  const [group] = decided.groups;

  it.each<[string, Partial<ReadyBody>]>([
    ['other reports', { reports_hash: flip(decided.reports_hash) }],
    ['other routers', { groups: [{ ...group, set_root: flip(group.set_root) }] }],
    ['another size', { groups: [{ ...group, size: group.size - 1 }] }],
    ['another group', { groups: [{ ...group, group: 1 }] }],
    ['a further group', { groups: [group, { ...group, group: 1 }] }],
  ])('is rejected if it names %s', (_, changes) => {
    const signed = secrets.map((secret) => signDocument(voteBodyMessage, 'local', { ...decided, ...changes }, secret));
    const votes = signed.map(({ signature }, member) => ({ member: member as MemberIndex, signature }));
    expect(audit({ decision: { body: signed[0].body, votes } })).toThrow(rejectedAt('decision.set'));
  });
});

it('does not let one corrupt member present an included router as left out', () => {
  const body = { ...reportMessage.decode(reports[0].body), usable: Uint8Array.of(0b1110) };
  const sum = new WordSum(scenario.dimension, scenario.config.layout.word_bits);
  sum.addPacked(sums[0].words);
  sum.subtractPacked(contributions[0].ciphertext!);
  const forged = {
    reports: [signDocument(reportMessage, 'local', body, secrets[body.member]), ...reports.slice(1, 3)],
    sums: [{ group: 0, words: sum.toPacked() }],
  };
  expect(audit(forged)).toThrow(rejectedAt('decision.set'));
});

it.each<[string, Changes]>([
  ['round.signed', { announcement: { ...genuine.announcement, signature: flip(genuine.announcement.signature) } }],
  ['decision.quorum', { decision: { ...genuine.decision, votes: genuine.decision.votes.slice(0, 2) } }],
  ['headers.order', { contributions: contributions.toReversed() }],
  ['report.headers', { contributions: contributions.slice(1) }],
  ['proposal.signed', { reports: [reports[0], ...reports] }],
  ['set.min_groups', { reports: reports.slice(0, 2) }],
  ['sum.recomputed', { sums: [{ group: 0, words: addToAll(sums[0].words, 1) }] }],
  [
    'header.digests',
    {
      contributions: contributions.with(0, {
        ...contributions[0],
        ciphertext: addToAll(contributions[0].ciphertext!, 1),
      }),
      sums: [{ group: 0, words: addToAll(sums[0].words, 1) }],
    },
  ],
])('applies the check %s', (check, changes) => expect(audit(changes)).toThrow(rejectedAt(check)));

describe('an aborted round', () => {
  const aborted = new Scenario(fleet).finish().transcript;

  it.each(['contributions', 'reports', 'answers', 'pieces', 'sums'] as const)('cannot contain %s', (part) => {
    expect(audit({ ...aborted, [part]: genuine[part].slice(0, 1) })).toThrow('nothing beyond the decision');
  });

  it('has no first opening', () => {
    expect(() => runSteps(auditPresence(fleet.authority.publicKey, aborted))).toThrow(rejectedAt('presence.audited'));
  });
});

it('finds no first opening in a round without a minimum per pair', () => {
  expect(() => runSteps(auditPresence(fleet.authority.publicKey, genuine))).toThrow(rejectedAt('presence.audited'));
});

it('rejects a confirmed piece that unmasks a closed pair', () => {
  const published = new MinimumRound().contribute().finish();
  const { transcript } = published;
  const { keys } = published.config.layout;
  const { words } = transcript.pieces[0];
  const forged = forgePiece(published, flip(words, (keys.indexOf('lone:general') * words.length) / keys.length));
  const confirmed = [...transcript.answers, ...forged.holders.map((member) => forged.signAs(member))];
  const altered = { ...transcript, pieces: forged.pieces, answers: confirmed };
  expect(() => auditTranscript(published.fleet.authority.publicKey, altered)).toThrow(rejectedAt('presence.closed'));
});
