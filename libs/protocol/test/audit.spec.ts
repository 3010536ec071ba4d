/** An audit recomputes a round from its transcript and the authority's key alone, and detects any alteration. */
import { type MemberIndex, type Transcript, transcriptMessage } from '@secagg/schema';
import {
  type Answer,
  answerMessage,
  contributionMessage,
  headerMessage,
  reportMessage,
} from '@secagg/schema/internal/messages/round';
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { uniform } from '@secagg/test-support/random';
import { auditTranscript } from '../src';
import { auditInSteps } from '../src/auditor/audit-round';
import { receiveContribution } from '../src/core/coordinator/receive-contribution';
import { signDocument } from '../src/core/wire/documents';
import { decisionHash } from '../src/core/round/decision';
import { pieceHash } from '../src/core/wire/bindings';
import { MaliciousMember, getVoteSecret } from './support/malicious-member';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, drawGroups, now, quietFleet, random, Scenario } from './support/scenario';
import { flip, forge } from './support/tamper';

const fleet = quietFleet(4, 2, 6);
/** A round with two groups, in which one contribution is left out and another needs a seed transfer. */
const [unusable, passed, ...others] = fleet.routers;
const scenario = drawGroups(
  () => new Scenario(fleet, { groups: 2, minParticipantsPerGroup: 1 }),
  (groups) => groups.every((group) => group.length > 0),
  others,
);
const corrupt = (router: typeof unusable, bad: number[]) =>
  fleet.coordinator.contribute(
    scenario.key,
    forge(scenario.build(router), router.identity.secretKey, ({ boxes }) => ({
      boxes: boxes.map((box, i) => (bad.includes(i) ? { ...box, ciphertext: random(64) } : box)),
    })),
  );
corrupt(unusable, [0, 1]);
corrupt(passed, [3]);
scenario.contribute(others).finish();
const earlier = new Scenario(fleet).contribute().finish();

const genuine = scenario.transcript;
const audit = (transcript: Transcript) => catchCode(() => auditTranscript(fleet.authority.publicKey, transcript));
const swapped = <T>([a, b, ...rest]: readonly T[]): T[] => [b, a, ...rest];
const change = <T>(list: readonly T[], index: number, by: (entry: T) => T): T[] =>
  list.map((entry, i) => (i === index ? by(entry) : entry));

/**
 * Builds the transcript in the format of earlier releases, which also published the ciphertexts of left-out
 * contributions.
 */
const withAllCiphertexts = (): Transcript => ({
  ...genuine,
  contributions: genuine.contributions.map(({ header }) => ({
    header,
    ciphertext: contributionMessage.decode(
      fleet.coordinator.contributions(scenario.key).get(headerMessage.decode(header.body).router) as Uint8Array,
    ).ciphertext,
  })),
});

it('publishes only the ciphertexts of included contributions', () => {
  const [left] = genuine.contributions;
  expect(headerMessage.decode(left.header.body).router).toBe(unusable.identity.id);
  expect(left).not.toHaveProperty('ciphertext');
  expect(genuine.contributions.slice(1).every(({ ciphertext }) => ciphertext !== undefined)).toBe(true);
});

it("accepts an earlier release's transcript that has all ciphertexts", () => {
  expect(withAllCiphertexts().contributions[0]).toHaveProperty('ciphertext');
  expect(audit(withAllCiphertexts())).toBeUndefined();
});

it('accepts the published transcript and recomputes the exact sums', () => {
  expect(audit(genuine)).toBeUndefined();
  scenario.expectExactly([passed, ...others]);
});

it('yields after every signature check and every addition', () => {
  const steps = [...auditInSteps(fleet.authority.publicKey, genuine)];
  const summed = genuine.contributions.filter(({ ciphertext }) => ciphertext !== undefined);
  expect(steps.length).toBeGreaterThan(genuine.contributions.length + summed.length + genuine.pieces.length);
});

it.each<[string, (transcript: Transcript) => Partial<Transcript>]>([
  ['an altered policy', ({ policy }) => ({ policy: { ...policy, body: flip(policy.body) } })],
  ['an altered roster', ({ roster }) => ({ roster: { ...roster, signature: flip(roster.signature) } })],
  ["another round's announcement", () => ({ announcement: earlier.transcript.announcement })],
  ["another round's decision", () => ({ decision: earlier.transcript.decision })],
  ["another round's reports", () => ({ reports: earlier.transcript.reports })],
  ["another round's answers", () => ({ answers: earlier.transcript.answers })],
  [
    'an epoch certificate that lacks a signature',
    ({ epoch_certificate: { body, signatures } }) => ({ epoch_certificate: { body, signatures: signatures.slice(1) } }),
  ],
  [
    'an epoch certificate with swapped signatures',
    ({ epoch_certificate: { body, signatures } }) => ({ epoch_certificate: { body, signatures: swapped(signatures) } }),
  ],
  ['a missing contribution', ({ contributions }) => ({ contributions: contributions.slice(1) })],
  [
    'a missing header of a left-out contribution',
    ({ contributions }) => ({ contributions: contributions.filter((_, i) => i !== 0) }),
  ],
  ['a duplicate contribution', ({ contributions }) => ({ contributions: [contributions[0], ...contributions] })],
  ['reordered contributions', ({ contributions }) => ({ contributions: swapped(contributions) })],
  [
    'a contribution from another round',
    ({ contributions }) => ({ contributions: change(contributions, 2, () => earlier.transcript.contributions[2]) }),
  ],
  [
    'two swapped ciphertexts',
    ({ contributions }) => ({
      contributions: change(
        change(contributions, 1, (entry) => ({ ...entry, ciphertext: contributions[2].ciphertext })),
        2,
        (entry) => ({ ...entry, ciphertext: contributions[1].ciphertext }),
      ),
    }),
  ],
  [
    'a ciphertext with one bit flipped',
    ({ contributions }) => ({
      contributions: change(contributions, 1, (entry) => ({
        ...entry,
        ciphertext: flip(entry.ciphertext as Uint8Array),
      })),
    }),
  ],
  [
    'a missing ciphertext',
    ({ contributions }) => ({ contributions: change(contributions, 1, ({ header }) => ({ header })) }),
  ],
  [
    'an altered left-out ciphertext from an earlier release',
    () => ({
      contributions: change(withAllCiphertexts().contributions, 0, (entry) => ({
        ...entry,
        ciphertext: flip(entry.ciphertext as Uint8Array),
      })),
    }),
  ],
  ['a missing report', ({ reports }) => ({ reports: reports.slice(1) })],
  ['reordered reports', ({ reports }) => ({ reports: swapped(reports) })],
  ['a duplicate report', ({ reports }) => ({ reports: [reports[0], ...reports] })],
  [
    'a report altered by its member',
    ({ reports }) => ({
      reports: change(reports, 0, ({ body }) =>
        signDocument(
          reportMessage,
          'local',
          { ...reportMessage.decode(body), usable: Uint8Array.of(0) },
          getVoteSecret(fleet.members[0]),
        ),
      ),
    }),
  ],
  ['fewer votes than a quorum', ({ decision }) => ({ decision: { ...decision, votes: decision.votes.slice(0, 2) } })],
  [
    'a duplicate vote',
    ({ decision }) => ({
      decision: { ...decision, votes: [decision.votes[0], decision.votes[0], ...decision.votes.slice(2)] },
    }),
  ],
  [
    'a vote attributed to another member',
    ({ decision }) => ({
      decision: { ...decision, votes: change(decision.votes, 0, (vote) => ({ ...vote, member: 3 as MemberIndex })) },
    }),
  ],
  [
    'a decision on another set',
    ({ decision }) => ({ decision: { ...decision, body: flip(decision.body, decision.body.length - 1) } }),
  ],
  ['answers from fewer than t holders', ({ answers }) => ({ answers: answers.slice(0, 1) })],
  [
    'an altered answer',
    ({ answers }) => ({
      answers: change(answers, 0, (entry) => ({ ...entry, body: flip(entry.body, entry.body.length - 1) })),
    }),
  ],
  [
    'a piece with one bit flipped',
    ({ pieces }) => ({ pieces: change(pieces, 0, (entry) => ({ ...entry, words: flip(entry.words) })) }),
  ],
  ['a missing piece', ({ pieces }) => ({ pieces: pieces.slice(1) })],
  ['a duplicate piece', ({ pieces }) => ({ pieces: [pieces[0], ...pieces] })],
  [
    'a piece from another group',
    ({ pieces }) => ({ pieces: change(pieces, 0, (entry) => ({ ...entry, group: 1 - entry.group })) }),
  ],
  [
    'a sum that is off by one',
    ({ sums }) => ({ sums: change(sums, 0, ({ group, words }) => ({ group, words: plusOne(words) })) }),
  ],
  ['a missing sum', ({ sums }) => ({ sums: sums.slice(1) })],
  ['a duplicate sum', ({ sums }) => ({ sums: [sums[0], ...sums] })],
  [
    'sums swapped between groups',
    ({ sums }) => ({ sums: sums.map(({ words }, i) => ({ group: sums[1 - i].group, words })) }),
  ],
])('rejects a transcript with %s', (_name, alter) => expect(audit({ ...genuine, ...alter(genuine) })).toBeDefined());

function plusOne(words: Uint8Array): Uint8Array {
  const { dimension, config } = scenario.round.verified;
  const sum = new WordSum(dimension, config.layout.word_bits);
  sum.addPacked(words);
  sum.addIntegers(new Float64Array(dimension).fill(1, 0, 1));
  return sum.toPacked();
}

it('rejects a transcript with any single bit flipped', () => {
  const bytes = transcriptMessage.encode(earlier.transcript);
  const draw = uniform(1);
  for (let i = 0; i < 300; i++) {
    const at = Math.floor((bytes.length * (i + draw())) / 300);
    const altered = bytes.slice();
    altered[at] ^= 1 << (i % 8);
    expect([
      at,
      catchCode(() => auditTranscript(fleet.authority.publicKey, transcriptMessage.decode(altered))),
    ]).toEqual([at, expect.any(String)]);
  }
});

it("rejects another authority's key or policy", () => {
  expect(catchCode(() => auditTranscript(quietFleet(1, 1, 1).authority.publicKey, genuine))).toBe('bad_signature');
  const stranger = quietFleet(4, 2, 6);
  expect(audit({ ...genuine, policy: stranger.view.documents.policy })).toBe('bad_signature');
});

it('rejects a wrong piece sum signed by only t-1 members', () => {
  const honest = quietFleet(7, 3, 7);
  const round = new Scenario(honest).contribute().finish();
  const { transcript } = round;
  const wrong = addOneToAll(round, transcript.pieces[0].words);
  const hash = pieceHash(
    round.round.verified,
    decisionHash(transcript.decision.body),
    0,
    transcript.pieces[0].piece,
    wrong,
  );
  const liars = honest.members.slice(2, 4);
  const lie = (member: (typeof liars)[number], signed: Transcript['answers'][number]) => {
    const body: Answer = answerMessage.decode(signed.body);
    return signDocument(
      answerMessage,
      'local',
      {
        ...body,
        hashes: body.hashes.map((entry) => (entry.piece === transcript.pieces[0].piece ? { ...entry, hash } : entry)),
      },
      getVoteSecret(member),
    );
  };
  const lies = liars.map((member) => lie(member, transcript.answers[honest.members.indexOf(member)]));
  const altered = (answers: Transcript['answers']) =>
    catchCode(() =>
      auditTranscript(honest.authority.publicKey, {
        ...transcript,
        answers,
        pieces: change(transcript.pieces, 0, (entry) => ({ ...entry, words: wrong })),
        sums: transcript.sums,
      }),
    );
  expect(altered(transcript.answers.map((entry, i) => lies[[2, 3].indexOf(i)] ?? entry))).toBe('wrong_answer');
  // Repeating a malicious member's signature must not make it count twice.
  expect(altered([...transcript.answers, ...lies, lies[0], lies[1]])).toBe('wrong_answer');
});

function addOneToAll(round: Scenario, words: Uint8Array): Uint8Array {
  const sum = new WordSum(round.dimension, round.config.layout.word_bits);
  sum.addPacked(words);
  sum.addIntegers(new Float64Array(round.dimension).fill(1));
  return sum.toPacked();
}

it('audits a round under its own documents after a policy change', () => {
  const changing = quietFleet(4, 2, 4);
  const before = new Scenario(changing).contribute().finish();
  distribute(
    changing,
    nextDocuments(changing, { revoke: ['router-3'], policy: () => ({ clock_tolerance_ms: 120_000 }) }),
  );
  before.expectExactly(changing.routers);
  expect(changing.routers[0].settle(changing.coordinator, before.key, now)?.outcome).toBe('included');
});

describe('a router that has a receipt', () => {
  const start = () => new Scenario(quietFleet(4, 2, 4));

  it('distinguishes a dropped contribution from one left out by the reports', () => {
    const dropped = start();
    const [victim, ...rest] = dropped.fleet.routers;
    // The coordinator signs the receipt but does not store the contribution.
    const { coordinator } = dropped.fleet;
    victim.keepReceipt(
      dropped.key,
      receiveContribution(coordinator.state, coordinator.context, dropped.key, dropped.build(victim)).reply,
    );
    dropped.contribute(rest).finish();
    expect(victim.settle(coordinator, dropped.key, now)).toMatchObject({
      outcome: 'left_out',
      receiptNotHonoured: true,
    });

    const excluded = start();
    const [bad, ...good] = excluded.fleet.routers;
    excluded.contribute([bad]);
    const lie = (member: (typeof excluded.fleet.members)[number]) =>
      new MaliciousMember(member, (target, self) => ({
        takeReport: (key, signed) =>
          target.takeReport(
            key,
            self.report(signed, ({ usable }) => ({ usable: usable.map((byte) => byte & 0xfe) })),
          ),
      }));
    excluded
      .contribute(good)
      .finish([...excluded.fleet.members.slice(0, 2).map(lie), ...excluded.fleet.members.slice(2)]);
    expect(bad.settle(excluded.fleet.coordinator, excluded.key, now)).toMatchObject({
      outcome: 'left_out',
      receiptNotHonoured: false,
    });
  });
});
