/** Rotating the authority's key interrupts no round, and the former key has no power afterwards. */
import { evidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { type HandOver } from '@secagg/schema/internal/messages/fleet';
import { auditTranscript } from '../src';
import { type ProvenMisbehaviour, verifyEvidence } from '../src/accountability/evidence/verify-evidence';
import { type Authority, createAuthority, handOver } from '../src/core/fleet/authority';
import { type FleetDocuments, type FleetView, verifyFleet } from '../src/core/fleet/fleet-view';
import { signFreshness, takeFreshness } from '../src/core/fleet/freshness';
import { restoreView, storedView, updateFleet } from '../src/core/fleet/update-fleet';
import { type LocalFleet } from '../src/local/local-fleet';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';

const openMs = now + 24 * 3_600_000;
const HOUR_MS = 3_600_000;
const successor = (fleet = 'local'): Authority => createAuthority(fleet, random);
/** Signs the next documents with this authority key and these hand-overs. */
const signedBy = (fleet: LocalFleet, authority: Authority, handOvers: readonly HandOver[]): FleetDocuments =>
  nextDocuments(fleet, { authority, handOvers, policy: () => ({}) });

let fleet: LocalFleet;
let next: Authority;
let link: HandOver;
const getView = (): FleetView => fleet.coordinator.state.view;
beforeEach(() => {
  fleet = quietFleet(4, 2, 5);
  next = successor();
  link = handOver(fleet.authority, next);
});

describe('a hand-over', () => {
  it('does not interrupt the current round or later rounds', () => {
    const { coordinator, routers } = fleet;
    const scenario = new Scenario(fleet, {}, openMs);
    const built = routers.map((router) => scenario.build(router));
    routers[0].send(coordinator, scenario.key, built[0]);
    distribute(fleet, signedBy(fleet, next, [link]), openMs + 500);
    for (let i = 1; i < 5; i++) routers[i].send(coordinator, scenario.key, built[i]);
    scenario.finish().expectExactly(routers);

    const later = new Scenario(fleet, {}, openMs + HOUR_MS).contribute().finish();
    later.expectExactly(routers);
    expect(later.round.verified.view.authorityKey).toEqual(next.publicKey);
    // Either key can verify transcripts from after the hand-over. Older transcripts need the old key.
    for (const key of [fleet.authority.publicKey, next.publicKey]) auditTranscript(key, later.transcript);
    expect(catchCode(() => auditTranscript(next.publicKey, scenario.transcript))).toBe('bad_signature');
  });

  it('can be followed from any earlier key through several hand-overs', () => {
    const third = successor();
    distribute(fleet, signedBy(fleet, next, [link]));
    distribute(fleet, signedBy(fleet, third, [link, handOver(next, third)]));
    const { authorityKey } = restoreView(fleet.authority.publicKey, storedView(getView()));
    expect(authorityKey).toEqual(third.publicKey);
    for (const key of [fleet.authority, next, third].map(({ publicKey }) => publicKey))
      expect(verifyFleet(key, getView().documents).authorityKey).toEqual(third.publicKey);
  });

  it.each<[string, () => readonly HandOver[]]>([
    ["without the old key's signature", () => [{ ...link, signature: link.next_signature }]],
    ["without the new key's signature", () => [{ ...link, next_signature: link.signature }]],
    ['for another fleet', () => [handOver({ ...fleet.authority, fleet: 'other' }, { ...next, fleet: 'other' })]],
    ['from an unrelated key', () => [handOver(successor(), next)]],
    ['that is missing', () => []],
  ])('rejects a hand-over %s', (_, handOvers) => {
    const documents = signedBy(fleet, next, handOvers());
    expect(catchCode(() => updateFleet(getView(), documents))).toBe('bad_signature');
    expect(catchCode(() => verifyFleet(fleet.authority.publicKey, documents))).toBe('bad_signature');
  });
});

describe('after a hand-over', () => {
  beforeEach(() => distribute(fleet, signedBy(fleet, next, [link])));

  it.each<[string, () => FleetDocuments]>([
    ['documents', () => signedBy(fleet, fleet.authority, [])],
    ['documents that include the hand-over', () => signedBy(fleet, fleet.authority, [link])],
  ])('rejects %s if signed with the old key', (_, documents) => {
    expect(catchCode(() => updateFleet(getView(), documents()))).toBe('bad_signature');
  });

  it('rejects a freshness statement signed with the old key', () => {
    const terms = { issuedAtMs: now, notAfterMs: now + HOUR_MS };
    const state = (authority: Authority) => () =>
      takeFreshness({ view: getView() }, signFreshness(authority, getView().documents, terms), now);
    expect([catchCode(state(fleet.authority)), catchCode(state(next))]).toEqual(['bad_signature', undefined]);
  });

  it('rejects returning to the old key or dropping the hand-over', () => {
    const back = [link, handOver(next, fleet.authority)];
    expect(catchCode(() => updateFleet(getView(), signedBy(fleet, fleet.authority, back)))).toBe('policy');
    expect(catchCode(() => updateFleet(getView(), signedBy(fleet, next, [])))).toBe('policy');
  });

  it('rejects a second hand-over of the old key, with evidence', () => {
    const rival = successor();
    const documents = signedBy(fleet, rival, [handOver(fleet.authority, rival)]);
    let rejection: unknown;
    try {
      updateFleet(getView(), documents);
    } catch (error) {
      rejection = error;
    }
    expect(rejection).toMatchObject({ code: 'policy', details: { check: 'fleet.authority' } });
    const { evidence } = rejection as ProvenMisbehaviour;
    const { publicKey } = fleet.authority;
    expect(verifyEvidence([next.publicKey, publicKey], evidence)).toEqual({
      kind: 'two-hand-overs',
      party: 'authority',
      serial: 0,
      publicKey,
    });
    // The verifier must know that the outgoing key belonged to the authority.
    expect(catchCode(() => verifyEvidence(next.publicKey, evidence))).toBe('bad_signature');
    const parts = evidenceMessage.decode(evidence);
    const [one, other] = parts.statements;
    const check = (change: object) => () => verifyEvidence(publicKey, evidenceMessage.encode({ ...parts, ...change }));
    expect(catchCode(check({ statements: [one, one] }))).toBe('invalid');
    expect(catchCode(check({ statements: [one, { ...other, signature: one.signature }] }))).toBe('bad_signature');
    expect(catchCode(check({ party: 'router-0' }))).toBe('invalid');
    expect(catchCode(check({ certificates: getView().roster.certificates.slice(0, 1) }))).toBe('invalid');
    // A hand-over with an invalid signature is not evidence.
    const forged: HandOver = { ...handOver(fleet.authority, rival), signature: link.signature };
    expect(catchCode(() => updateFleet(getView(), signedBy(fleet, rival, [forged])))).toBe('bad_signature');
  });
});
