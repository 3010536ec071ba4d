/**
 * Tests the evidence that a receipt was not honoured, and that no such evidence can be built against an honest
 * coordinator.
 */
import { type PartyId, type Signed, type Transcript } from '@secagg/schema';
import { type ReceiptEvidence, receiptEvidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { headerMessage, type Receipt, receiptMessage } from '@secagg/schema/internal/messages/round';
import { type Standing } from '@secagg/schema/internal/messages/transcript';
import { uniform } from '@secagg/test-support/random';
import { receiptEvidence, verifyReceiptEvidence } from '../src/accountability/evidence/receipt-not-honoured';
import { decisionProofOf } from '../src/accountability/proofs/decision-proof';
import { inclusionProof, listOfTranscript } from '../src/accountability/proofs/inclusion-proof';
import { receiveContribution } from '../src/core/coordinator/receive-contribution';
import { signDocument } from '../src/core/wire/documents';
import { type LocalRouter } from '../src/local/local-router';
import { DecidedLists, even } from './support/decided-lists';
import { MaliciousMember } from './support/malicious-member';
import { catchCode, drawGroups, quietFleet, random, Scenario } from './support/scenario';
import { flip, forge } from './support/tamper';

const obtainReceipt = (scenario: Scenario, router: LocalRouter): Signed =>
  scenario.fleet.coordinator.contribute(scenario.key, scenario.build(router));
/** Issues a receipt without storing the contribution. */
const emptyPromise = ({ fleet: { coordinator }, key }: Scenario, bytes: Uint8Array): Signed =>
  receiveContribution(coordinator.state, coordinator.context, key, bytes).reply;
const standing = (transcript: Transcript, id: PartyId): Standing =>
  inclusionProof(listOfTranscript(transcript), id).standing;
const buildEvidence = ({ transcript }: Scenario, id: PartyId, receipt: Signed, shown = standing(transcript, id)) =>
  receiptEvidence(transcript, receipt, shown);
const verify = ({ fleet }: Scenario, bytes: Uint8Array) => verifyReceiptEvidence(fleet.authority.publicKey, bytes);
const codeFor = (scenario: Scenario, bytes: Uint8Array) => catchCode(() => verify(scenario, bytes));

/** Runs a round in which the coordinator acknowledges one router's contribution but omits it from the list. */
function dropping(at: number) {
  const scenario = new Scenario(quietFleet(4, 2, 5));
  const { routers } = scenario.fleet;
  const victim = routers[at];
  const receipt = emptyPromise(scenario, scenario.build(victim));
  const rest = routers.filter((router) => router !== victim);
  scenario.contribute(rest).finish();
  return { scenario, victim, receipt, rest };
}

describe('when a contribution is dropped after its receipt', () => {
  it.each([
    ['first', 0],
    ['middle', 2],
    ['last', 4],
  ])('proves the omission of the %s contribution in the list', (_where, at) => {
    const { scenario, victim, receipt } = dropping(at);
    expect(verify(scenario, buildEvidence(scenario, victim.identity.id, receipt))).toMatchObject({
      how: 'absent',
      router: victim.identity.id,
      coordinator: 'coordinator',
      fleet: 'local',
      cluster: scenario.fleet.cluster,
      round: 1,
    });
  });

  it('proves that it was replaced by another from the same router', () => {
    for (const corrupted of [false, true]) {
      const scenario = new Scenario(quietFleet(4, 2, 5));
      const [victim, ...rest] = scenario.fleet.routers;
      const built = scenario.build(victim);
      const receipt = emptyPromise(scenario, built);
      const other = forge(built, victim.identity.secretKey, ({ header, boxes }) => ({
        header: { ...header, timestamp_ms: header.timestamp_ms + 1 },
        boxes: corrupted ? boxes.map((box) => ({ ...box, ciphertext: random(64) })) : boxes,
      }));
      scenario.fleet.coordinator.contribute(scenario.key, other);
      scenario.contribute(rest).finish();
      const shown = standing(scenario.transcript, victim.identity.id);
      expect(shown.kind).toBe(corrupted ? 'left-out' : 'included');
      expect(verify(scenario, buildEvidence(scenario, victim.identity.id, receipt, shown)).how).toBe('replaced');
    }
  });

  it('rejects altered evidence', () => {
    const { scenario, victim, receipt } = dropping(2);
    const bytes = buildEvidence(scenario, victim.identity.id, receipt);
    const draw = uniform(1);
    for (let i = 0; i < 300; i++) {
      const at = Math.floor((bytes.length * (i + draw())) / 300);
      const altered = bytes.slice();
      altered[at] ^= 1 << (i % 8);
      expect([at, codeFor(scenario, altered)]).toEqual([at, expect.any(String)]);
    }
    const evidence = receiptEvidenceMessage.decode(bytes);
    const changed = (change: Partial<ReceiptEvidence>) =>
      codeFor(scenario, receiptEvidenceMessage.encode({ ...evidence, ...change }));
    expect(changed({ receipt: { ...receipt, signature: flip(receipt.signature) } })).toBe('bad_signature');
    expect(changed({ decision: { ...evidence.decision, votes: evidence.decision.votes.slice(0, 2) } })).toBe(
      'no_decision',
    );
    expect(catchCode(() => verifyReceiptEvidence(quietFleet(1, 1, 1).authority.publicKey, bytes))).toBe(
      'bad_signature',
    );
  });
});

describe('when the coordinator is honest', () => {
  const scenario = new Scenario(quietFleet(4, 2, 5));
  const [first, ...others] = scenario.fleet.routers;
  const receipts = scenario.fleet.routers.map((router) => obtainReceipt(scenario, router));
  scenario.finish();
  const { id } = first.identity;

  it('rejects evidence if the contribution is in the set', () => {
    expect(codeFor(scenario, buildEvidence(scenario, id, receipts[0]))).toBe('bad_proof');
    // Substituting the proof for another router, listed or not, does not help.
    for (const { identity } of others)
      expect(
        codeFor(scenario, buildEvidence(scenario, id, receipts[0], standing(scenario.transcript, identity.id))),
      ).toBe('bad_proof');
    for (const name of ['a', 'router-00', 'router-11', 'z'])
      expect(
        codeFor(scenario, buildEvidence(scenario, id, receipts[0], standing(scenario.transcript, name as PartyId))),
      ).toBe('bad_proof');
  });

  it('rejects evidence if too few members could use the contribution', () => {
    const corrupted = new Scenario(quietFleet(4, 2, 5));
    const [bad, ...rest] = corrupted.fleet.routers;
    const receipt = corrupted.fleet.coordinator.contribute(
      corrupted.key,
      forge(corrupted.build(bad), bad.identity.secretKey, ({ boxes }) => ({
        boxes: boxes.map((box) => ({ ...box, ciphertext: random(64) })),
      })),
    );
    corrupted.contribute(rest).finish();
    expect(standing(corrupted.transcript, bad.identity.id).kind).toBe('left-out');
    expect(codeFor(corrupted, buildEvidence(corrupted, bad.identity.id, receipt))).toBe('bad_proof');
  });

  it('rejects evidence if members falsely reported the contribution as unusable', () => {
    const denied = new Scenario(quietFleet(4, 2, 5));
    const { fleet } = denied;
    const receipt = obtainReceipt(denied, fleet.routers[0]);
    denied.contribute(fleet.routers.slice(1));
    const lie = (member: (typeof fleet.members)[number]) =>
      new MaliciousMember(member, (target, self) => ({
        takeReport: (key, signed) =>
          target.takeReport(
            key,
            self.report(signed, ({ usable }) => ({ usable: usable.map((byte) => byte & 0xfe) })),
          ),
      }));
    denied.finish([...fleet.members.slice(0, 2).map(lie), ...fleet.members.slice(2)]);
    expect(standing(denied.transcript, fleet.routers[0].identity.id).kind).toBe('left-out');
    expect(codeFor(denied, buildEvidence(denied, fleet.routers[0].identity.id, receipt))).toBe('bad_proof');
  });

  it("rejects evidence if the contribution's group was too small", () => {
    const fleet = quietFleet(4, 2, 7);
    const lonely = drawGroups(
      () => new Scenario(fleet, { groups: 3, minParticipantsPerGroup: 2 }),
      (groups) =>
        groups.filter(({ length }) => length === 1).length === 1 &&
        groups.filter(({ length }) => length > 1).length === 2,
    );
    const signed = fleet.routers.map((router) => obtainReceipt(lonely, router));
    lonely.finish();
    const [{ router }] = lonely.audit().set.excluded;
    const at = fleet.routers.findIndex(({ identity }) => identity.id === router);
    expect(standing(lonely.transcript, router).kind).toBe('left-out');
    expect(codeFor(lonely, buildEvidence(lonely, router, signed[at]))).toBe('bad_proof');
  });

  it('rejects evidence if the round was aborted', () => {
    const aborted = new Scenario(scenario.fleet);
    const receipt = obtainReceipt(aborted, first);
    aborted.finish();
    expect(aborted.round.phase).toBe('aborted');
    expect(
      codeFor(aborted, receiptEvidence(aborted.transcript, receipt, standing(scenario.transcript, 'a' as PartyId))),
    ).toBe('no_decision');
  });

  it('rejects a receipt that is forged or bound to another round', () => {
    const absent = new Scenario(scenario.fleet);
    const [victim, ...rest] = scenario.fleet.routers;
    absent.contribute(rest).finish();
    const shown = standing(absent.transcript, victim.identity.id);
    expect(codeFor(absent, receiptEvidence(absent.transcript, receipts[0], shown))).toBe('wrong_config');
    const { identity } = scenario.fleet.coordinator.context;
    const { config, configHash } = absent.round.verified;
    const body: Receipt = {
      v: 1,
      fleet: 'local',
      cluster: config.cluster,
      round: config.round,
      config_hash: configHash,
      router: victim.identity.id,
      coordinator: identity.id,
      header_hash: new Uint8Array(32),
    };
    const signed = (change: Partial<Receipt>, key = identity.secretKey) =>
      receiptEvidence(absent.transcript, signDocument(receiptMessage, 'local', { ...body, ...change }, key), shown);
    expect(verify(absent, signed({})).how).toBe('absent');
    expect(codeFor(absent, signed({ config_hash: new Uint8Array(32) }))).toBe('wrong_config');
    expect(codeFor(absent, signed({ coordinator: 'other' as PartyId }))).toBe('wrong_config');
    expect(codeFor(absent, signed({ cluster: 'ab'.repeat(16) as never }))).toBe('wrong_config');
    expect(codeFor(absent, signed({}, victim.identity.secretKey))).toBe('bad_signature');
    // A receipt for a contribution that is in the list proves nothing.
    expect(codeFor(absent, signed({ router: rest[0].identity.id }))).toBe('bad_proof');
  });

  it('rejects an invented replacement contribution', () => {
    const shown = standing(scenario.transcript, id);
    if (shown.kind !== 'included') throw new Error('expected the contribution to be included');
    const body = headerMessage.encode({ ...headerMessage.decode(shown.header), timestamp_ms: 1 });
    const { reports } = standing(scenario.transcript, 'a' as PartyId) as Extract<Standing, { kind: 'absent' }>;
    for (const invented of [
      { ...shown, header: body },
      { ...shown, kind: 'left-out' as const, header: body, reports },
    ]) {
      expect(codeFor(scenario, buildEvidence(scenario, id, receipts[0], invented))).toBe('bad_proof');
    }
  });

  it('rejects neighbours that are not adjacent', () => {
    const lists = new DecidedLists();
    const names = even(9);
    const headers = names.map((name) => lists.header(name));
    const { list } = lists.decide(headers);
    const { config, configHash } = lists.round;
    const { secretKey, id: coordinator } = lists.fleet.coordinator.context.identity;
    const receipt = signDocument(
      receiptMessage,
      'local',
      {
        v: 1,
        fleet: 'local',
        cluster: config.cluster,
        round: config.round,
        config_hash: configHash,
        router: names[4] as PartyId,
        coordinator,
        header_hash: headers[4].hash,
      },
      secretKey,
    );
    const leaf = (index: number) => ({ header: headers[index].signed.body, index, path: list.all.tree.proof(index) });
    const parts = decisionProofOf({
      ...lists.fleet.view.documents,
      epoch_certificate: lists.round.epoch.certificate,
      announcement: lists.round.announcement,
      decision: list.decision,
    });
    const reports = [...list.reports];
    const shown = (before: number, after: number, pretend = after) =>
      receiptEvidence(parts, receipt, {
        kind: 'absent',
        before: leaf(before),
        after: { ...leaf(after), index: pretend },
        reports,
      });
    for (const [before, after, pretend] of [
      [3, 5, 5],
      [3, 5, 4],
      [0, 8, 1],
      [3, 4, 4],
      [4, 5, 5],
      [5, 3, 3],
    ]) {
      expect(
        catchCode(() => verifyReceiptEvidence(lists.fleet.authority.publicKey, shown(before, after, pretend))),
      ).toBe('bad_proof');
    }
  });
});

it('makes a router reject a receipt that could not serve as evidence', () => {
  const scenario = new Scenario(quietFleet(4, 2, 4));
  const { coordinator, routers } = scenario.fleet;
  const [router] = routers;
  const genuine = obtainReceipt(scenario, router);
  const body = receiptMessage.decode(genuine.body);
  const { secretKey } = coordinator.context.identity;
  const take = (signed: Signed) => catchCode(() => router.keepReceipt(scenario.key, signed));
  const wrong: Partial<Receipt>[] = [
    { fleet: 'other' },
    { cluster: 'ab'.repeat(16) as never },
    { round: 9 as never },
    { config_hash: new Uint8Array(32) },
    { router: 'router-1' as PartyId },
    { coordinator: 'other' as PartyId },
    { header_hash: new Uint8Array(32) },
  ];
  for (const change of wrong)
    expect([change, take(signDocument(receiptMessage, 'local', { ...body, ...change }, secretKey))]).toEqual([
      change,
      'wrong_config',
    ]);
  expect(take(signDocument(receiptMessage, 'local', body, router.identity.secretKey))).toBe('bad_signature');
  expect(router.state.participations.get(scenario.key)?.receipt).toBeUndefined();
  expect(take(genuine)).toBeUndefined();
});
