/**
 * Tests attacks on a victim's vector and on the round by a coordinator, its accomplice on the committee and malicious
 * routers. Real members reject each attack at a specific check.
 */
import './support/without-checks';
import { cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { evidenceOfTwo, verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { answer, transferSeeds } from '@secagg/protocol/internal/core/member/answer';
import { type OpenedViews, openViews } from '@secagg/protocol/internal/core/member/check-views';
import { decidedSet } from '@secagg/protocol/internal/core/member/vote';
import { verifyDecision } from '@secagg/protocol/internal/core/round/decision';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type Decision, type PartyId, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { answerBodyMessage, answerMessage, decisionMessage, voteMessage } from '@secagg/schema/internal/messages/round';
import { random } from '@secagg/test-support/random';
import { type Attack, expectLayers, quietly } from './support/attack';
import { emptyContribution, reheaded, withBadBoxes } from './support/forge';
import {
  about,
  ACCOMPLICE,
  HONEST,
  requireSent,
  RejectedError,
  type MemberReply,
  AttackHarness,
  VICTIM,
} from './support/attack-harness';
import { empties, openAll, same } from './support/rounds';

let harness: AttackHarness;
beforeAll(async () => {
  // The attacks need one router more than the minimum, apart from the victim.
  harness = await AttackHarness.create({ routers: 8 });
});
afterAll(() => harness.stop());

/** The minimum of a round with a period. */
const MINIMUM = 6;
const own = (count: number): Identity[] => harness.others(count);

let count = 0;
/** Opens a round in which the victim has a unique vector, and returns the round and that vector. */
async function victimsRound(
  plan: Parameters<AttackHarness['openRound']>[0] = {},
): Promise<{ round: VerifiedRound; expected: Float64Array }> {
  const vector = await harness.victimObserves((count += 1));
  const round = await harness.openRound(plan);
  return { round, expected: vector(round) };
}

/** A lattice suite has no proofs. */
const SHARES_CHECK = suiteUnderTest() === 'pad' ? ['input.shares'] : [];

const attacks: Record<string, Attack> = {
  'a sum without enough contributions': {
    layers: ['set.min_participants'],
    run: async () => {
      const { round, expected } = await victimsRound();
      const answers = await openAll(harness, round, [harness.getContribution(round), ...empties(round, own(1))]);
      return same(harness.opened(round, answers), expected);
    },
  },
  'invented routers that make up the minimum': {
    layers: ['header.certificate', 'header.signature'],
    run: async () => {
      const { round, expected } = await victimsRound();
      const ghosts = own(MINIMUM - 1).map(({ id }): Identity => ({
        id: `ghost-${id}` as PartyId,
        secretKey: random(32),
      }));
      const answers = await openAll(harness, round, [harness.getContribution(round), ...empties(round, ghosts)]);
      return same(harness.opened(round, answers), expected);
    },
  },
  'a contribution replayed from an earlier round': {
    layers: ['header.round', 'header.config', 'box.bound', 'box.commitments', ...SHARES_CHECK, quietly('pad.bound')],
    failsInLattice: true,
    run: async () => {
      const { round: before, expected } = await victimsRound();
      const { round } = await victimsRound();
      const replayed = harness.getContribution(before);
      const answers = await openAll(harness, round, [replayed, ...empties(round, own(MINIMUM))]);
      return same(openedWithout(round, answers), expected);
    },
  },
  "the victim's ciphertext and boxes under another name": {
    layers: ['box.bound', 'box.commitments', ...SHARES_CHECK, quietly('pad.bound')],
    run: async () => {
      const { round, expected } = await victimsRound();
      const [thief, ...others] = own(MINIMUM + 1);
      const answers = await openAll(harness, round, [
        reheaded(harness.getContribution(round), thief),
        ...empties(round, others),
      ]);
      return same(openedWithout(round, answers), expected);
    },
  },
  'two sets that differ only in the victim': {
    layers: ['vote.once', 'answer.one_decision'],
    run: async () => {
      const { round, expected } = await victimsRound();
      const [everybody, others] = await twoProposals(round);
      const [first, second] = [
        harness.decision(round, await harness.votes(round, everybody, HONEST)),
        harness.decision(round, await harness.votes(round, others, HONEST)),
      ];
      const withVictim = harness.opened(round, await harness.answers(round, everybody, first, HONEST));
      const without = harness.opened(
        round,
        await harness.answers(round, others, second, HONEST),
        0,
        own(MINIMUM).map(({ id }) => id),
      );
      return same(
        withVictim.map((value, i) => value - without[i]),
        expected,
      );
    },
  },
  'a member that reports every box as unusable': {
    layers: [quietly('set.false_reports')],
    run: async () => {
      const { round, expected } = await victimsRound();
      harness.show(round, [harness.getContribution(round), ...empties(round, own(MINIMUM - 1))]);
      const proposal = harness.propose(round, [
        ...(await harness.reports(round)),
        harness.falseReport(round, () => false),
      ]);
      const votes = await harness.votes(round, proposal, HONEST);
      if (votes.every(({ refused }) => refused?.code === 'insufficient_participants')) return true;
      const answers = await harness.answers(round, proposal, harness.decision(round, votes), HONEST);
      expect(same(harness.opened(round, answers), expected)).toBe(true);
      return false;
    },
  },
  'a router whose boxes no honest member can open': {
    layers: [quietly('set.usable')],
    run: async () => {
      const { round } = await victimsRound();
      const [spoiler, ...others] = own(MINIMUM);
      const spoiled = withBadBoxes(
        emptyContribution(round, spoiler),
        spoiler,
        HONEST.map((id) => harness.memberIndex(id)),
      );
      harness.show(round, [harness.getContribution(round), spoiled, ...empties(round, others)]);
      const proposal = await proposeWithAccomplice(round);
      const answers = await harness.answers(
        round,
        proposal,
        harness.decision(round, await harness.votes(round, proposal, HONEST)),
        HONEST,
      );
      // If this contribution is included, the round can never be opened.
      return answers.every(({ refused }) => refused?.code === 'recovery_failed');
    },
  },
  'a transfer of wrong seeds to a member': {
    layers: [quietly('transfer.commitments')],
    run: async () => {
      const { round } = await victimsRound();
      const [spoiler, ...others] = own(MINIMUM);
      const [robbed, ...helpers] = HONEST;
      const spoiled = withBadBoxes(emptyContribution(round, spoiler), spoiler, [harness.memberIndex(robbed)]);
      harness.show(round, [harness.getContribution(round), spoiled, ...empties(round, others)]);
      const proposal = await proposeWithAccomplice(round);
      const decision = harness.decision(round, await harness.votes(round, proposal, HONEST));
      const needs = { to: harness.memberIndex(robbed), routers: [spoiler.id] };
      const passed = await Promise.all(
        helpers.map(async (id) =>
          signedMessage.decode(
            requireSent(
              await harness.ask(id, {
                kind: 'transfer',
                ...about(round),
                proposal,
                decision: decisionMessage.encode(decision),
                needs: [needs],
              }),
            ),
          ),
        ),
      );
      const opened = accompliceOpens(round);
      const wrong: OpenedViews = {
        ...opened,
        seeds: opened.seeds.map(
          (seeds) => seeds && new Map([...seeds].map(([piece, seed]) => [piece, random(seed.length)])),
        ),
      };
      const lie = transferSeeds(
        harness.accomplice.state,
        wrong,
        decidedSet(opened, proposal, decisionMessage.encode(decision)),
        needs,
        random,
      );
      const [misled] = await harness.answers(round, proposal, decision, [robbed], [...passed, lie]);
      const honest = await harness.answers(round, proposal, decision, helpers);
      const hashes = [misled, ...honest].map(
        (reply) => answerMessage.decode(answerBodyMessage.decode(requireSent(reply)).answer.body).hashes,
      );
      // If all members were honest, their hashes of the same piece would be equal.
      return hashes[0].some(({ piece, hash }) =>
        hashes
          .slice(1)
          .some((list) => list.some((entry) => entry.piece === piece && Buffer.compare(entry.hash, hash) !== 0)),
      );
    },
  },
  'a decision that only the accomplice signed': {
    layers: ['decision.quorum'],
    run: async () => {
      const { round } = await victimsRound();
      harness.show(round, [harness.getContribution(round), ...empties(round, own(MINIMUM - 1))]);
      const proposal = await proposeWithAccomplice(round);
      const decision = harness.decision(round, await harness.votes(round, proposal, ['router-0']));
      return (await harness.answers(round, proposal, decision, HONEST)).map(requireSent).length === HONEST.length;
    },
  },
  'a decision about a different set': {
    layers: ['decision.set'],
    run: async () => {
      const { round } = await victimsRound();
      const [everybody, others] = await twoProposals(round);
      const decision = harness.decision(round, await harness.votes(round, everybody, HONEST));
      return (await harness.answers(round, others, decision, HONEST)).map(requireSent).length === HONEST.length;
    },
  },
  // This attack runs last, because its member remains a process, which makes later attacks more expensive.
  'a changed list of contributions after the report': {
    layers: ['report.once'],
    run: async () => {
      await harness.moveToProcess(HONEST[0]);
      const { round } = await victimsRound();
      harness.show(round, [harness.getContribution(round), ...empties(round, own(MINIMUM))]);
      const [first] = await harness.reports(round, [HONEST[0]]);
      harness.show(round, empties(round, own(MINIMUM + 1)));
      // A member caches the views, so kill it to make it fetch them again.
      await harness.restart(HONEST[0]);
      const [second] = await harness.reports(round, [HONEST[0]]);
      return Buffer.compare(second.body, first.body) !== 0;
    },
  },
};

/** Opens the sum without the contributions that the honest members found unusable. */
function openedWithout(round: VerifiedRound, answers: readonly MemberReply[]): Float64Array {
  const faulty = new Set(
    HONEST.flatMap((id) =>
      harness
        .node(id)
        .log.filter((line) => line.msg === 'unusable box' && line.round === round.config.round)
        .map((line) => line.router as string),
    ),
  );
  return harness.opened(
    round,
    answers,
    0,
    harness
      .headers(round)
      .map(({ header }) => header.router as string)
      .filter((router) => !faulty.has(router)),
  );
}

/** Builds a proposal from the honest members' reports and one in which the accomplice calls every box usable. */
async function proposeWithAccomplice(round: VerifiedRound): Promise<Signed> {
  return harness.propose(round, [...(await harness.reports(round)), harness.falseReport(round, () => true)]);
}

/** Builds two valid proposals, with and without the victim. The accomplice reports its box as usable in only one. */
async function twoProposals(round: VerifiedRound): Promise<[Signed, Signed]> {
  harness.show(round, [harness.getContribution(round), ...empties(round, own(MINIMUM))]);
  const victim = harness.headers(round).findIndex(({ header }) => header.router === VICTIM);
  const reports = await harness.reports(round);
  return [
    harness.propose(round, [...reports, harness.falseReport(round, () => true)]),
    harness.propose(round, [...reports.slice(0, 2), harness.falseReport(round, (i) => i !== victim)]),
  ];
}

function accompliceOpens(round: VerifiedRound): OpenedViews {
  const index = harness.memberIndex(ACCOMPLICE);
  const secrets = harness.accomplice.state.seats.get(round.config.epoch)?.secrets;
  if (!secrets) throw new Error('the accomplice has no seat');
  return openViews(round, index, secrets.kemSecret, harness.shownTo(round, index));
}

it.each(Object.entries(attacks))('defeats %s', async (_name, attack) => {
  await expectLayers(harness, attack);
});

it('stores two conflicting proposals as evidence against the coordinator', async () => {
  const { round } = await victimsRound();
  for (const proposal of await twoProposals(round)) await harness.votes(round, proposal, HONEST);
  harness.giveUpRounds();
  for (const id of HONEST) {
    const { client } = harness.node(id);
    const { evidence } = await client.evidence();
    const [entry] = evidence.filter(({ kind }) => kind === 'two-proposals');
    expect(
      verifyEvidence(harness.fleet.authority.publicKey, await client.evidenceAt(entry.path as string)),
    ).toMatchObject({ kind: 'two-proposals', party: 'coordinator' });
  }
});

describe('a member that restarts from an older disk', () => {
  const member = 'router-1';
  const directory = () => join(harness.fleet.folder, `${member}-data`);
  const committeeFiles = () => readdirSync(directory()).filter((name) => name.startsWith('committee.db'));

  /** Returns the accomplice's answer, computed from its own seeds. */
  function accompliceAnswers(round: VerifiedRound, proposal: Signed, decision: Decision): MemberReply {
    const opened = accompliceOpens(round);
    const decided = decidedSet(opened, proposal, decisionMessage.encode(decision));
    const pieces = round.epoch.pieces
      .filter((piece) => ((piece >> opened.member) & 1) === 0)
      .map((piece) => ({ group: 0, piece }));
    return {
      sent: answerBodyMessage.encode(
        answer({ ...harness.accomplice.state, rounds: new Map() }, opened, decided, pieces).reply,
      ),
    };
  }

  it('counts as corrupt after a rollback, and its votes become evidence', async () => {
    const { round, expected } = await victimsRound();
    const [everybody, others] = await twoProposals(round);
    await harness.node(member).stop();
    const saved = join(harness.fleet.folder, 'saved');
    cpSync(directory(), saved, { recursive: true });
    await harness.start(member);
    const forAll = await harness.votes(round, everybody, ['router-0', member]);
    await harness.node(member).stop();
    rmSync(directory(), { recursive: true });
    cpSync(saved, directory(), { recursive: true });
    await harness.start(member);
    const forOthers = await harness.votes(round, others, [member, 'router-2']);

    const decisions = [harness.decision(round, forAll), harness.decision(round, forOthers)];
    const [withVictim, without] = await Promise.all([
      harness
        .answers(round, everybody, decisions[0], ['router-0'])
        .then((reply) => harness.opened(round, [...reply, accompliceAnswers(round, everybody, decisions[0])])),
      harness.answers(round, others, decisions[1], ['router-2']).then((reply) =>
        harness.opened(
          round,
          [...reply, accompliceAnswers(round, others, decisions[1])],
          0,
          own(MINIMUM).map(({ id }) => id),
        ),
      ),
    ]);
    expect(withVictim.map((value, i) => value - without[i])).toEqual(expected);

    for (const reply of [forAll, forOthers])
      expect(() => verifyDecision(round, harness.decision(round, reply, false))).toThrow('not signed by a quorum');
    const [one, other] = [forAll[1], forOthers[0]].map((reply) => voteMessage.decode(requireSent(reply)));
    const evidence = evidenceOfTwo(harness.fleet.view, {
      kind: 'two-votes',
      party: member,
      statements: [one, other],
      epoch: round.epoch.certificate,
    });
    expect(verifyEvidence(harness.fleet.authority.publicKey, evidence as Uint8Array)).toMatchObject({
      kind: 'two-votes',
      party: member,
      round: round.config.round,
    });
  });

  it('cannot use its seat after a restore, even with checks disabled', async () => {
    const { round } = await victimsRound();
    const [everybody] = await twoProposals(round);
    await harness.node(member).stop();
    expect(committeeFiles().length).toBeGreaterThan(0);
    for (const name of committeeFiles()) rmSync(join(directory(), name));
    await harness.start(member);
    harness.switchOff([
      'vote.once',
      'report.once',
      'seat.secrets',
      'epoch.newer',
      'epoch.own_keys',
      'vote.signed',
      'report.signed',
    ]);
    for (const reply of [
      await harness.ask(member, { kind: 'report', ...about(round) }),
      ...(await harness.votes(round, everybody, [member])),
    ]) {
      expect(() => requireSent(reply)).toThrow(RejectedError);
      expect(reply.refused).toMatchObject({ code: 'no_seat', check: 'seat.secrets' });
    }
  });
});
