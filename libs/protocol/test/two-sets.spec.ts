/**
 * If two sets of one round differed only in a victim, their difference would reveal the victim's vector. A coordinator
 * that proposes both, with help from t-1 members, gets at most one of them answered, however it presents them to the
 * honest members.
 */
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { type Decision, type MemberIndex, type Signed, type Vote } from '@secagg/schema';
import {
  contributionMessage,
  decisionMessage,
  proposalMessage,
  reportMessage,
} from '@secagg/schema/internal/messages/round';
import { answer } from '../src/core/member/answer';
import { type OpenedViews } from '../src/core/member/check-views';
import { evolveMember } from '../src/core/member/role';
import { type MemberState } from '../src/core/member/state';
import { decidedSet, report, voteReady } from '../src/core/member/vote';
import { verifyDecision } from '../src/core/round/decision';
import { signDocument } from '../src/core/wire/documents';
import { type LocalMember } from '../src/local/local-member';
import { type LocalRouter } from '../src/local/local-router';
import { roundBinding } from '../src/core/round/verified-round';
import { getVoteSecret } from './support/malicious-member';
import { getMemberIndex, openedBy, getViews } from './support/open-round';
import { catchCode, quietFleet, Scenario } from './support/scenario';

/**
 * One of the two views that an equivocating coordinator presents: the contributions that it shows, and its proposal.
 */
interface Side {
  readonly opened: ReadonlyMap<LocalMember, OpenedViews>;
  readonly proposal: Signed;
}

const clone = (state: MemberState): MemberState => ({
  ...state,
  seats: new Map([...state.seats].map(([epoch, seat]) => [epoch, { ...seat }])),
  rounds: new Map([...state.rounds].map(([key, round]) => [key, { ...round }])),
});

function closed(size: number, threshold: number) {
  const scenario = new Scenario(quietFleet(size, threshold, size)).contribute();
  scenario.fleet.coordinator.tick(scenario.closeMs);
  const { members } = scenario.fleet;
  return { scenario, corrupt: members.slice(0, threshold - 1), honest: members.slice(threshold - 1) };
}

/** Builds the side that shows and includes every router. The victim is the last router. */
function everybody(scenario: Scenario, members: readonly LocalMember[]): Side {
  const opened = new Map(members.map((member) => [member, openedBy(scenario, member)]));
  return {
    opened,
    proposal: propose(
      scenario,
      members.map((member) => report(clone(member.state), opened.get(member) as OpenedViews).reply),
    ),
  };
}

/** Builds a side that excludes the victim through the corrupt members' false reports. */
function reportedBad(
  scenario: Scenario,
  corrupt: readonly LocalMember[],
  honest: readonly LocalMember[],
  threshold: number,
): Side {
  const side = everybody(scenario, [...corrupt, ...honest]);
  const lies = corrupt.map((member) => {
    const { reply } = report(clone(member.state), side.opened.get(member) as OpenedViews);
    const body = reportMessage.decode(reply.body);
    const usable = body.usable.slice();
    const victim = body.count - 1;
    usable[victim >> 3] &= ~(1 << (victim & 7));
    return signDocument(reportMessage, 'local', { ...body, usable }, getVoteSecret(member));
  });
  // Include just enough honest reports for the other contributions. The victim then falls below the usable threshold.
  const truths = honest
    .slice(0, threshold)
    .map((member) => report(clone(member.state), side.opened.get(member) as OpenedViews).reply);
  return { opened: side.opened, proposal: propose(scenario, [...lies, ...truths]) };
}

/** Builds a side that omits the victim's contribution from the list. */
function hidden(scenario: Scenario, members: readonly LocalMember[]): Side {
  const opened = new Map(
    members.map((member) => [member, openedBy(scenario, member, getViews(scenario, member).slice(0, -1))]),
  );
  return {
    opened,
    proposal: propose(
      scenario,
      members.map((member) => report(clone(member.state), opened.get(member) as OpenedViews).reply),
    ),
  };
}

function propose(scenario: Scenario, reports: readonly Signed[]): Signed {
  const sorted = [...reports].sort((a, b) => reportMessage.decode(a.body).member - reportMessage.decode(b.body).member);
  return signDocument(
    proposalMessage,
    'local',
    { ...roundBinding(scenario.round.verified), reports: sorted },
    scenario.fleet.coordinator.context.identity.secretKey,
  );
}

const vote = (state: MemberState, member: LocalMember, side: Side): Vote => {
  const { events, reply } = voteReady(state, side.opened.get(member) as OpenedViews, side.proposal);
  for (const event of events) evolveMember(state, event);
  return reply;
};

/** Builds a decision from the votes for this body, whether or not they reach a quorum. */
const buildDecision = (votes: readonly Vote[], body: Uint8Array): Decision => ({
  body,
  votes: votes
    .filter((entry) => Buffer.compare(entry.body, body) === 0)
    .map(({ member, signature }) => ({ member, signature }))
    .sort((a, b) => a.member - b.member),
});

describe.each([
  [4, 2],
  [7, 3],
])('with %i members and threshold %i', (size, threshold) => {
  describe.each(['reported bad', 'hidden'] as const)('when the victim is %s on one side', (way) => {
    const { scenario, corrupt, honest } = closed(size, threshold);
    const sides: [Side, Side] = [
      everybody(scenario, [...corrupt, ...honest]),
      way === 'hidden' ? hidden(scenario, [...corrupt, ...honest]) : reportedBad(scenario, corrupt, honest, threshold),
    ];
    const [one, other] = sides;
    const bodies = sides.map((side) => vote(clone(honest[0].state), honest[0], side).body);
    const { verified: round } = scenario.round;

    it('produces two valid proposals that differ only in the victim', () => {
      const sets = sides.map((side) => {
        const votes = [...corrupt, ...honest].map((member) => vote(clone(member.state), member, side));
        const opened = side.opened.get(honest[0]) as OpenedViews;
        return decidedSet(
          opened,
          side.proposal,
          decisionMessage.encode(buildDecision(votes, votes[0].body)),
        ).set.groups[0].members.map((entry) => entry.header.router as string);
      });
      expect(sets[0]).toEqual(scenario.fleet.routers.map((router) => router.identity.id as string));
      expect(sets[1]).toEqual(sets[0].slice(0, -1));
    });

    it('decides at most one, however the honest members are split', () => {
      let decided = 0;
      for (let division = 0; division < 2 ** honest.length; division++) {
        const states = new Map(honest.map((member) => [member, clone(member.state)]));
        const votes = [
          ...corrupt.flatMap((member) => sides.map((side) => vote(clone(member.state), member, side))),
          ...honest.map((member, i) => vote(states.get(member) as MemberState, member, sides[(division >> i) & 1])),
        ];
        // Honest members reject the other proposal after voting.
        honest.forEach((member, i) =>
          expect(
            catchCode(() => vote(states.get(member) as MemberState, member, sides[1 - ((division >> i) & 1)])),
          ).toBe('already_voted'),
        );
        const unique = [
          ...new Map(
            votes.map((entry) => [`${entry.member}/${Buffer.from(entry.body).toString('hex')}`, entry]),
          ).values(),
        ];
        const passed = bodies.filter(
          (body) => catchCode(() => verifyDecision(round, buildDecision(unique, body))) === undefined,
        );
        expect(passed.length).toBeLessThanOrEqual(1);
        decided += passed.length;
        sides.forEach((side, s) => {
          if (passed.includes(bodies[s])) return;
          for (const member of honest) {
            const opened = side.opened.get(member) as OpenedViews;
            expect(
              catchCode(() =>
                decidedSet(opened, side.proposal, decisionMessage.encode(buildDecision(unique, bodies[s]))),
              ),
            ).toBe('no_decision');
          }
        });
      }
      // The splits include an outright win for each side.
      expect(decided).toBeGreaterThanOrEqual(2);
    });

    it("does not open one side with the other side's decision", () => {
      const votes = [...corrupt, ...honest].map((member) => vote(clone(member.state), member, one));
      const decision = decisionMessage.encode(buildDecision(votes, bodies[0]));
      const [member] = honest;
      expect(catchCode(() => decidedSet(other.opened.get(member) as OpenedViews, other.proposal, decision))).toBe(
        'no_decision',
      );
      expect(catchCode(() => decidedSet(other.opened.get(member) as OpenedViews, one.proposal, decision))).toBe(
        way === 'hidden' ? 'bad_proposal' : undefined,
      );
      // A vote for one body does not count towards another, and no vote counts twice.
      const signatures = buildDecision(votes, bodies[0]).votes;
      expect(catchCode(() => verifyDecision(round, { body: bodies[1], votes: signatures }))).toBe('bad_signature');
      expect(
        catchCode(() =>
          verifyDecision(round, {
            body: bodies[0],
            votes: [...signatures.slice(0, round.epoch.quorum - 1), signatures[0]],
          }),
        ),
      ).toBe('no_decision');
    });

    it('reveals the victim if one honest member is rolled back (positive control)', () => {
      const rolledBack = honest[0];
      const [forOne, forOther] = [
        honest.slice(1, 1 + Math.ceil((honest.length - 1) / 2)),
        honest.slice(1 + Math.ceil((honest.length - 1) / 2)),
      ];
      const decisions = sides.map((side, s) => {
        const votes = [...corrupt, rolledBack, ...(s === 0 ? forOne : forOther)].map((member) =>
          vote(clone(member.state), member, side),
        );
        return buildDecision(votes, bodies[s]);
      });
      for (const decision of decisions) expect(catchCode(() => verifyDecision(round, decision))).toBeUndefined();
      // Every piece is answered for both sets, so the difference of the sums is the victim's keystream.
      const { dimension, config } = round;
      const keystreams = sides.map((side, s) => {
        const sum = new WordSum(dimension, config.layout.word_bits);
        for (const piece of round.epoch.pieces) {
          const member = honest.find(
            (holder) => ((piece >> getMemberIndex(scenario, holder)) & 1) === 0,
          ) as LocalMember;
          const opened = side.opened.get(member) as OpenedViews;
          const decided = decidedSet(opened, side.proposal, decisionMessage.encode(decisions[s]));
          sum.addPacked(answer(member.state, opened, decided, [{ group: 0, piece }]).reply.pieces[0].words);
        }
        return sum;
      });
      const victim = scenario.fleet.routers.at(-1) as LocalRouter;
      const stored = scenario.fleet.coordinator.contributions(scenario.key);
      const opening = new WordSum(dimension, config.layout.word_bits);
      opening.addPacked(contributionMessage.decode(stored.get(victim.identity.id) as Uint8Array).ciphertext);
      keystreams[0].subtract(keystreams[1]);
      opening.subtract(keystreams[0]);
      expect(opening.toSigned()).toEqual(scenario.createVector(victim));
    });
  });
});

it('counts only votes signed by members of the epoch', () => {
  const { scenario, honest, corrupt } = closed(4, 2);
  const side = everybody(scenario, [...corrupt, ...honest]);
  const votes = [...corrupt, ...honest].map((member) => vote(clone(member.state), member, side));
  const { verified: round } = scenario.round;
  const forged = (change: Partial<Vote>) =>
    verifyDecision(round, {
      body: votes[0].body,
      votes: votes.map((entry, i) => ({
        member: entry.member,
        signature: entry.signature,
        ...(i === 3 ? change : {}),
      })),
    });
  expect(catchCode(() => forged({}))).toBeUndefined();
  expect(catchCode(() => forged({ member: 9 as MemberIndex }))).toBe('no_seat');
  expect(catchCode(() => forged({ signature: votes[0].signature }))).toBe('bad_signature');
});
