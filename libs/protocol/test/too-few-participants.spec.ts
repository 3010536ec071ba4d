/**
 * With too few participants, a quorum aborts the round and nothing is opened. Routers recover their data and their
 * charge only on proof of that decision.
 */
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { type Decision } from '@secagg/schema';
import { decisionMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { auditTranscript } from '../src';
import { decidedSet, voteAbort } from '../src/core/member/vote';
import { worstCaseUnits } from '../src/core/round/privacy';
import { LocalFleet } from '../src/local/local-fleet';
import { getMemberIndex, openedBy } from './support/open-round';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';
import { forge } from './support/tamper';

const noisy = () => new LocalFleet({ routers: 5, committee: { size: 4, threshold: 2 }, random, nowMs: now });
const noise = {
  privacy: { unit: 'request', rho: 0.5, deltaInverse: 1_000_000 },
  minParticipantsPerGroup: 3,
} as const;

function aborted() {
  const fleet = noisy();
  const scenario = new Scenario(fleet, noise).contribute(fleet.routers.slice(0, 2)).finish();
  return { fleet, scenario };
}

it('aborts with the reason and opens nothing', () => {
  const { fleet, scenario } = aborted();
  expect(scenario.round.phase).toBe('aborted');
  expect(scenario.round.decision?.body).toMatchObject({ kind: 'abort', reason: 'insufficient_participants' });
  expect(scenario.round.decision?.decision.votes.length).toBeGreaterThanOrEqual(3);
  expect(scenario.round.answers.size).toBe(0);
  expect(auditTranscript(fleet.authority.publicKey, scenario.transcript).kind).toBe('aborted');
  expect(scenario.transcript.contributions).toEqual([]);
});

it('refunds the charge so that routers can join the next round', () => {
  const { fleet, scenario } = aborted();
  const [router] = fleet.routers;
  expect([...router.state.ledger.open.values()].map(({ units }) => units)).toEqual([worstCaseUnits(scenario.config)]);
  expect(unitsToRho(worstCaseUnits(scenario.config))).toBeLessThanOrEqual(0.5);
  expect(router.settle(fleet.coordinator, scenario.key, now)).toBeUndefined();
  expect(router.state.ledger.open.size).toBe(0);
  expect(router.state.ledger.settled.size).toBe(0);
  expect(router.state.participations.get(scenario.key)?.outcome).toBe('aborted');

  const next = new Scenario(fleet, noise).contribute().finish();
  expect(next.round.phase).toBe('published');
  expect(router.settle(fleet.coordinator, next.key, now)?.outcome).toBe('included');
  expect([...router.state.ledger.settled.values()][0].units).toBeLessThan(worstCaseUnits(next.config));
});

it('aborts if an unusable contribution takes the count below the minimum', () => {
  const fleet = quietFleet(4, 2, 4);
  const scenario = new Scenario(fleet, { minParticipantsPerGroup: 4 });
  const [bad, ...others] = fleet.routers;
  fleet.coordinator.contribute(
    scenario.key,
    forge(scenario.build(bad), bad.identity.secretKey, ({ boxes }) => ({
      boxes: boxes.map((box) => ({ ...box, ciphertext: random(80) })),
    })),
  );
  scenario.contribute(others).finish();
  expect(scenario.round.decision?.body).toMatchObject({ kind: 'abort', reason: 'insufficient_participants' });
});

it('does not let members answer an abort decision', () => {
  const { fleet, scenario } = aborted();
  const [member] = fleet.members;
  const { decision } = scenario.transcript;
  const opened = openedBy(scenario, member);
  expect(
    catchCode(() =>
      decidedSet(opened, { body: decision.body, signature: random(64) }, decisionMessage.encode(decision)),
    ),
  ).toBe('no_decision');
});

it("refunds only on a quorum's abort of this round", () => {
  const { fleet, scenario } = aborted();
  const [router] = fleet.routers;
  const { decision } = scenario.transcript;
  const other = new Scenario(fleet, noise).contribute(fleet.routers.slice(0, 1)).finish();
  const settleBy = (changed: Decision) =>
    catchCode(() => router.settleBy({ ...scenario.transcript, decision: changed }, scenario.key, now));
  const { epoch } = scenario.round.verified;
  expect(settleBy({ ...decision, votes: decision.votes.slice(0, epoch.quorum - 1) })).toBe('no_decision');
  expect(settleBy({ ...decision, votes: [...decision.votes.slice(0, epoch.quorum - 1), decision.votes[0]] })).toBe(
    'no_decision',
  );
  expect(settleBy(other.transcript.decision)).toBe('wrong_config');
  expect(
    settleBy({
      ...decision,
      body: voteBodyMessage.encode({ ...voteBodyMessage.decode(decision.body), kind: 'abort', reason: 'policy' }),
    }),
  ).toBe('bad_signature');
  expect(router.state.ledger.open.size).toBeGreaterThan(0);
  expect(settleBy(decision)).toBeUndefined();
  // Settling again must not refund twice.
  const { ledger } = router.state;
  expect(settleBy(decision)).toBeUndefined();
  expect(router.state.ledger).toBe(ledger);
});

it("rejects a minority's abort of an opened round", () => {
  const fleet = noisy();
  const scenario = new Scenario(fleet, noise).contribute().finish();
  const [router] = fleet.routers;
  const votes = fleet.members
    .slice(0, 2)
    .map(
      (member) =>
        voteAbort(
          { ...member.state, rounds: new Map() },
          scenario.round.verified,
          getMemberIndex(scenario, member),
          'policy',
        ).reply,
    );
  const forged: Decision = {
    body: votes[0].body,
    votes: votes.map(({ member, signature }) => ({ member, signature })),
  };
  expect(catchCode(() => router.settleBy({ ...scenario.transcript, decision: forged }, scenario.key, now))).toBe(
    'no_decision',
  );
  expect(router.state.ledger.open.size).toBe(1);
});

it('leaves an undecided round charged', () => {
  const fleet = noisy();
  const scenario = new Scenario(fleet, noise).contribute().finish(fleet.members.slice(0, 2));
  expect(scenario.round.phase).toBe('undecided');
  expect(catchCode(() => fleet.routers[0].settle(fleet.coordinator, scenario.key, now))).toBe('no_decision');
  expect(fleet.routers[0].state.ledger.open.size).toBe(1);
});
