/** A decision proof can be verified by a party that knows only the authority's public key. */
import { type DecisionProof, type MemberIndex } from '@secagg/schema';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { uniform } from '@secagg/test-support/random';
import { decisionProofOf, proofOfRound, verifyDecisionProof } from '../src/accountability/proofs/decision-proof';
import { settleByProof } from '../src/core/router/settle';
import { LocalFleet } from '../src/local/local-fleet';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';
import { flip } from './support/tamper';

const fleet = quietFleet(4, 2, 5);
const { publicKey } = fleet.authority;
const ready = new Scenario(fleet).contribute().finish();
const aborted = new Scenario(fleet).contribute(fleet.routers.slice(0, 1)).finish();
const encode = (proof: DecisionProof) => decisionProofMessage.encode(proof);
const proofs = { ready: decisionProofOf(ready.transcript), abort: decisionProofOf(aborted.transcript) };
const check = (proof: DecisionProof, key = publicKey) => catchCode(() => verifyDecisionProof(key, encode(proof)));

it('reports the round, the decision and the voters', () => {
  expect(verifyDecisionProof(publicKey, encode(proofs.ready))).toMatchObject({
    fleet: 'local',
    cluster: fleet.cluster,
    round: 1,
    decision: { body: { kind: 'ready', groups: [{ group: 0, size: 5 }] } },
  });
  const abort = verifyDecisionProof(publicKey, encode(proofs.abort));
  expect(abort).toMatchObject({ round: 2, decision: { body: { kind: 'abort', reason: 'insufficient_participants' } } });
  expect(abort.decidedBy.length).toBeGreaterThanOrEqual(3);
  expect(fleet.members.map(({ identity }) => identity.id)).toEqual(expect.arrayContaining([...abort.decidedBy]));
});

it('builds the same proof from a transcript and from coordinator state', () => {
  const { documents, verified: round, decision } = aborted.round;
  expect(decision && encode(proofOfRound(documents, round, decision))).toEqual(encode(proofs.abort));
});

it.each<[string, string, (proof: DecisionProof) => Partial<DecisionProof>]>([
  [
    'an altered policy',
    'bad_signature',
    ({ policy }) => ({ policy: { ...policy, signature: flip(policy.signature) } }),
  ],
  ["another round's announcement", 'wrong_config', () => ({ announcement: proofs.ready.announcement })],
  [
    'an announcement that the coordinator did not sign',
    'bad_signature',
    ({ announcement }) => ({ announcement: { ...announcement, signature: flip(announcement.signature) } }),
  ],
  [
    'too few votes',
    'no_decision',
    ({ decision }) => ({ decision: { ...decision, votes: decision.votes.slice(0, 2) } }),
  ],
  [
    'a duplicate vote',
    'no_decision',
    ({ decision }) => ({ decision: { ...decision, votes: [decision.votes[0], ...decision.votes.slice(0, 2)] } }),
  ],
  [
    'a vote attributed to another member',
    'bad_signature',
    ({ decision }) => ({
      decision: {
        ...decision,
        votes: decision.votes.slice(0, 3).map((vote, i) => ({ ...vote, member: (3 - i) as MemberIndex })),
      },
    }),
  ],
  ["another round's decision", 'wrong_config', () => ({ decision: proofs.ready.decision })],
  [
    'a missing epoch signature',
    'bad_signature',
    ({ epoch_certificate: { body, signatures } }) => ({ epoch_certificate: { body, signatures: signatures.slice(1) } }),
  ],
])('rejects a proof with %s', (_what, code, change) =>
  expect(check({ ...proofs.abort, ...change(proofs.abort) })).toBe(code),
);

it("rejects another authority's key and any flipped bit", () => {
  expect(check(proofs.abort, quietFleet(1, 1, 1).authority.publicKey)).toBe('bad_signature');
  const bytes = encode(proofs.abort);
  const draw = uniform(1);
  for (let i = 0; i < 300; i++) {
    const at = Math.floor((bytes.length * (i + draw())) / 300);
    const altered = bytes.slice();
    altered[at] ^= 1 << (i % 8);
    expect([at, catchCode(() => verifyDecisionProof(publicKey, altered))]).toEqual([at, expect.any(String)]);
  }
});

it('verifies a round under its own documents after a policy change', () => {
  const changing = quietFleet(4, 2, 5);
  const before = new Scenario(changing).contribute().finish();
  const given = new Scenario(changing).contribute(changing.routers.slice(0, 1)).finish();
  distribute(
    changing,
    nextDocuments(changing, { revoke: ['router-4'], policy: () => ({ clock_tolerance_ms: 120_000 }) }),
  );
  const { documents, verified: round, decision } = before.round;
  const proof = decision && proofOfRound(documents, round, decision);
  expect(verifyDecisionProof(changing.authority.publicKey, encode(proof as DecisionProof)).round).toBe(1);
  // A proof with the newer documents is invalid for either decision, because the announcement names the older ones.
  for (const finished of [before, given]) {
    const changed = { ...decisionProofOf(finished.transcript), ...changing.coordinator.state.view.documents };
    expect(catchCode(() => verifyDecisionProof(changing.authority.publicKey, encode(changed)))).toBe('policy');
  }
});

describe('when a router receives a decision proof', () => {
  const noisy = () => new LocalFleet({ routers: 5, committee: { size: 4, threshold: 2 }, random, nowMs: now });
  const noise = { privacy: { unit: 'request', rho: 0.5, deltaInverse: 1_000_000 } } as const;

  it('recovers its data and charge exactly once after an abort', () => {
    const scenario = new Scenario(noisy(), noise).contribute([]);
    const [router] = scenario.fleet.routers;
    scenario.contribute([router]).finish();
    const proof = decisionProofOf(scenario.transcript);
    expect(router.state.ledger.open.size).toBe(1);
    expect(router.commit(settleByProof(router.state, proof, now)).key).toBe(scenario.key);
    expect(router.state.participations.get(scenario.key)?.outcome).toBe('aborted');
    expect(router.state.ledger.open.size).toBe(0);
    expect(settleByProof(router.state, proof, now).events).toEqual([]);
  });

  it('keeps the charge open after a ready decision until publication', () => {
    const scenario = new Scenario(noisy(), noise).contribute().finish();
    const [router] = scenario.fleet.routers;
    const step = settleByProof(router.state, decisionProofOf(scenario.transcript), now);
    expect(step.events).toEqual([{ type: 'opening-shown', key: scenario.key }]);
    expect(step.reply.decided.decision.body.kind).toBe('ready');
    expect(router.state.ledger.open.size).toBe(1);
    expect(router.settle(scenario.fleet.coordinator, scenario.key, now)?.outcome).toBe('included');
    expect(settleByProof(router.state, decisionProofOf(scenario.transcript), now).events).toEqual([]);
  });

  it('rejects proofs for other rounds, configurations or decisions without changing state', () => {
    const mine = new Scenario(noisy(), noise).contribute();
    const { fleet: own } = mine;
    const [router] = own.routers;
    const before = structuredClone([...router.state.participations]);
    const charged = router.state.ledger.open.size;
    const rejectionCode = (proof: DecisionProof) => catchCode(() => settleByProof(router.state, proof, now));
    // The proof is from another fleet, so this router contributed to no such round.
    expect(rejectionCode(proofs.abort)).toBe('no_round');
    const unanswered = new Scenario(own, noise).finish();
    expect(unanswered.round.phase).toBe('aborted');
    expect(rejectionCode(decisionProofOf(unanswered.transcript))).toBe('no_round');
    // Swapping the announcement does not turn another round's abort into an abort of this round.
    expect(
      rejectionCode({ ...decisionProofOf(unanswered.transcript), announcement: mine.round.verified.announcement }),
    ).toBe('wrong_config');
    // Reject the same round number under another configuration.
    const entry = router.state.participations.get(mine.key);
    router.state.participations.set(unanswered.key, { ...entry, round: unanswered.config.round } as never);
    expect(rejectionCode(decisionProofOf(unanswered.transcript))).toBe('wrong_config');
    router.state.participations.delete(unanswered.key);
    // The same applies to a `ready` decision whose signatures are all valid.
    const opened = new Scenario(own, noise).contribute().finish();
    const answered = router.state.participations.get(opened.key);
    router.state.participations.set(opened.key, {
      ...answered,
      announcement: mine.round.verified.announcement,
    } as never);
    expect(rejectionCode(decisionProofOf(opened.transcript))).toBe('wrong_config');
    router.state.participations.delete(opened.key);
    expect([...router.state.participations]).toEqual(before);
    // The one extra charge comes from contributing to the opened round above.
    expect(router.state.ledger.open.size).toBe(charged + 1);
    // A proof that contradicts the settled outcome is a second decision.
    mine.finish();
    router.settle(own.coordinator, mine.key, now);
    const participation = router.state.participations.get(mine.key);
    Object.assign(participation as object, { outcome: 'aborted' });
    expect(rejectionCode(decisionProofOf(mine.transcript))).toBe('duplicate');
  });
});
