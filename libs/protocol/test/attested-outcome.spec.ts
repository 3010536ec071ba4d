/** Routers can settle a round from the members' attestations instead of its full transcript. */
import { type AttestedOutcome, type MemberIndex, type Signed, type Transcript } from '@secagg/schema';
import { type Outcome, outcomeMessage } from '@secagg/schema/internal/messages/round';
import { attestedOutcomeMessage } from '@secagg/schema/internal/messages/transcript';
import { auditTranscript } from '../src';
import { falselyAttested } from '../src/accountability/proofs/attested-outcome';
import { workFor } from '../src/core/coordinator/work';
import { attestOutcome } from '../src/core/member/answer';
import { publishedResult } from '../src/core/result/published-result';
import { settleAttested } from '../src/core/router/settle';
import { signDocument } from '../src/core/wire/documents';
import { catchCode, now, quietFleet, Scenario } from './support/scenario';

const fleet = quietFleet(4, 2, 9);
const { coordinator, members, routers } = fleet;
const [leftOut, ...included] = routers;
const scenario = new Scenario(fleet);
const { key } = scenario;
const [{ scale }] = scenario.config.layout.fields;
// Each router sends one request with mid-range values for the first model–task pair.
for (const router of included)
  router.send(coordinator, key, router.contribution(coordinator, key, Float64Array.of(scale, 0, 0, 0, 0, 0), now));
const { round } = scenario.finish();
const knows = { outcomes: true };
const asked = () =>
  members.filter(({ identity }) =>
    workFor(coordinator.state, coordinator.context, identity.id, scenario.closeMs, knows).items.some(
      ({ kind }) => kind === 'attest',
    ),
  );

it('asks 2t-1 capable members to attest until t have done so', () => {
  expect(asked()).toHaveLength(3);
  const { identity } = asked()[0];
  const { items } = workFor(coordinator.state, coordinator.context, identity.id, scenario.closeMs, {
    ...knows,
    outcomes: false,
  });
  expect(items).toEqual([]);
  expect(catchCode(() => coordinator.outcome(key))).toBe('not_found');
  asked()[0].attest(coordinator, key);
  expect(asked()).toHaveLength(2);
  asked()[1].attest(coordinator, key);
  expect(asked()).toEqual([]);
});

const attest = (index: number, transcript: Transcript): Signed =>
  attestOutcome(
    members[index].state,
    round.verified,
    index as MemberIndex,
    auditTranscript(fleet.authority.publicKey, transcript),
    transcript.sums,
  );
const attested = (): AttestedOutcome => attestedOutcomeMessage.decode(coordinator.outcome(key));

it('gives a router the same result and charge as the full transcript', () => {
  const [router, other] = included;
  const place = coordinator.inclusion(key, router.identity.id);
  const opened = router.settleAttested(coordinator.outcome(key), place, key, scenario.closeMs);
  other.settle(coordinator, key, scenario.closeMs);
  const { participants, left_out, ...recorded } = publishedResult(scenario.audit());
  expect(publishedResult(opened)).toEqual(recorded);
  expect(participants).toHaveLength(8);
  expect(left_out).toEqual([]);
  const outcomes = [router, other].map(({ state }) => [state.participations.get(key)?.outcome, state.ledger.open.size]);
  expect(outcomes).toEqual([
    ['included', 0],
    ['included', 0],
  ]);
});

describe('when the attested outcome is invalid', () => {
  const [, , router] = included;
  const settle = (outcome: AttestedOutcome, subject = router) =>
    catchCode(() =>
      router.settleAttested(
        attestedOutcomeMessage.encode(outcome),
        coordinator.inclusion(key, subject.identity.id),
        key,
        scenario.closeMs,
      ),
    );
  afterEach(() => expect(router.state.participations.get(key)?.outcome).toBeUndefined());

  const bumped = (sums: AttestedOutcome['sums']) =>
    sums.map(({ group, words }) => ({ group, words: words.map((byte, i) => (i === 0 ? byte ^ 1 : byte)) }));
  const signedBy = (index: number, changes: Partial<Outcome> = {}): Signed => {
    const { body } = attest(index, scenario.transcript);
    const secret = members[index].state.seats.get(round.verified.config.epoch)?.secrets?.voteSecret as Uint8Array;
    return signDocument(outcomeMessage, fleet.view.fleet, { ...outcomeMessage.decode(body), ...changes }, secret);
  };

  it('rejects altered sums and fewer than t attestations', () => {
    const outcome = attested();
    expect(settle({ ...outcome, sums: bumped(outcome.sums) })).toBe('wrong_answer');
    expect(settle({ ...outcome, outcomes: outcome.outcomes.slice(1) })).toBe('wrong_answer');
    expect(settle({ ...outcome, outcomes: [outcome.outcomes[0], outcome.outcomes[0]] })).toBe('wrong_answer');
    expect(settle({ ...outcome, sums: [] })).toBe('invalid');
  });

  it('rejects impersonated members and attestations of another decision', () => {
    const outcome = attested();
    expect(settle({ ...outcome, outcomes: [signedBy(0), signedBy(0, { member: 1 as MemberIndex })] })).toBe(
      'bad_signature',
    );
    const elsewhere = signedBy(1, { decision_hash: new Uint8Array(32) });
    expect(settle({ ...outcome, outcomes: [signedBy(0), elsewhere] })).toBe('no_decision');
  });

  it('rejects forged or missing votes even with a valid inclusion proof', () => {
    const outcome = attested();
    const [first, ...others] = outcome.decision.votes;
    const votes = [{ ...first, signature: new Uint8Array(64).fill(1) }, ...others];
    expect(settle({ ...outcome, decision: { ...outcome.decision, votes } })).toBe('bad_signature');
    expect(settle({ ...outcome, decision: { ...outcome.decision, votes: others } })).toBe('no_decision');
  });

  it("rejects another router's inclusion proof", () => {
    expect(settle(attested(), included[3])).toBe('wrong_config');
    const place = { decision: scenario.audit().decision, standing: { kind: 'absent' as const } };
    expect(catchCode(() => settleAttested(router.state, key, attested(), place, scenario.closeMs))).toBe('bad_proof');
    expect(catchCode(() => settleAttested(leftOut.state, key, attested(), place, scenario.closeMs))).toBe('no_round');
  });

  it('identifies members that falsely attested by comparing with the transcript', () => {
    const { audited, sums } = { audited: scenario.audit(), sums: scenario.transcript.sums };
    const lie = { sums_hash: new Uint8Array(32).fill(7) };
    const outcomes = [signedBy(0, lie), signedBy(1, lie), signedBy(2)];
    expect(falselyAttested(audited, sums, { outcomes })).toEqual(['router-0', 'router-1']);
    expect(falselyAttested(audited, sums, attested())).toEqual([]);
    // An honest coordinator rejects the false attestation, so it never serves it.
    expect(catchCode(() => coordinator.takeOutcome(key, outcomes[0]))).toBe('wrong_answer');
  });

  it('stops members from attesting an altered or unrelated transcript', () => {
    const { transcript } = scenario;
    const codeFor = (changed: Transcript) => catchCode(() => attest(0, changed));
    expect(codeFor({ ...transcript, sums: bumped(transcript.sums) })).toBe('recovery_failed');
    const next = new Scenario(fleet, {}, scenario.closeMs).contribute(included).finish();
    expect(codeFor(next.transcript)).toBe('wrong_config');
  });
});
