/** Violates one rule of the policy or roster at a time, in documents that the authority has really signed. */
import { signMessage } from '@secagg/crypto';
import { type Certificate, type FleetPolicy, type PartyId, type Roster } from '@secagg/schema';
import {
  certificateMessage,
  handOverMessage,
  policyMessage,
  rosterMessage,
} from '@secagg/schema/internal/messages/fleet';
import { signDocument } from '../src/core/wire/documents';
import { createAuthority, handOver } from '../src/core/fleet/authority';
import {
  certificateOf,
  checkFleetCurrent,
  type FleetView,
  isRevokedSince,
  leastColluders,
  listEligibleRouters,
  verifyFleet,
} from '../src/core/fleet/fleet-view';
import { evolveFleet, updateFleet } from '../src/core/fleet/update-fleet';
import { viewOfRound } from '../src/core/fleet/view-of-round';
import { catchCode, now, quietFleet, random } from './support/scenario';
import { flip } from './support/tamper';

const { view, authority } = quietFleet(3, 2, 4);
const { committee, clock_tolerance_ms: toleranceMs } = view.policy;
const toIds = (...routers: number[]) => routers.map((router) => `router-${router}` as PartyId);
const [router] = toIds(0);
const certificate = view.certificates.get(router)!;

const sign = (policy: Partial<FleetPolicy>, roster: Partial<Roster>, { fleet, secretKey } = authority) => ({
  policy: signDocument(policyMessage, fleet, { ...view.policy, ...policy }, secretKey),
  roster: signDocument(rosterMessage, fleet, { ...view.roster, ...roster }, secretKey),
});
const certify = (changes: Partial<Certificate>) =>
  signDocument(certificateMessage, view.fleet, { ...certificate, ...changes }, authority.secretKey);
const update = (known: FleetView, documents: FleetView['documents'], atMs?: number) =>
  updateFleet(known, documents, atMs).reduce(evolveFleet, known);

it.each<[string, Partial<FleetPolicy>, Partial<Roster>, string]>([
  ["another fleet's roster", {}, { fleet: 'other' }, 'different fleets'],
  ['fewer than 2t-1 seats', { committee: { ...committee, size: 2 } }, {}, '2t-1'],
  ['more seats than candidates', { committee: { ...committee, size: 4 } }, {}, 'fewer candidates'],
  ["another fleet's certificate", {}, { certificates: [certify({ fleet: 'other' })] }, 'different fleet'],
  ['two certificates for one party', {}, { certificates: [certify({}), certify({ serial: 99 })] }, 'two certificates'],
])('rejects documents with %s', (_, policy, roster, problem) => {
  expect(() => verifyFleet(authority.publicKey, sign(policy, roster))).toThrow(problem);
});

it('rejects an update for another fleet of the same authority', () => {
  const terms = { fleet: 'other', version: 2 };
  const documents = sign(terms, { ...terms, certificates: [] }, { ...authority, ...terms });
  expect(() => updateFleet(view, documents)).toThrow('belong to a different fleet');
});

it.each(['policy', 'roster'] as const)('accepts a %s until it expires', (name) => {
  const expiring = { ...view, [name]: { ...view[name], not_after_ms: now } };
  expect(() => checkFleetCurrent(expiring, now)).not.toThrow();
  expect(() => checkFleetCurrent(expiring, now + 1)).toThrow(`${name} has expired`);
});

describe('a certificate', () => {
  const revoking = update(view, sign({}, { version: 2, revoked_serials: [certificate.serial] }));

  it('is valid from its first to its last millisecond', () => {
    const { not_before_ms: from, not_after_ms: until } = certificate;
    const check = (atMs: number) => catchCode(() => certificateOf(view, router, 'router', atMs));
    expect([from - 1, from, until, until + 1].map(check)).toEqual(['expired', undefined, undefined, 'expired']);
  });

  it.each([
    ['unknown_party', view, 'stranger'],
    ['wrong_role', view, 'coordinator'],
    ['revoked', revoking, router],
  ])('can be rejected as %s', (code, known, party) => {
    expect(catchCode(() => certificateOf(known, party, 'router', now))).toBe(code);
  });

  it('makes only unrevoked routers of the cluster eligible', () => {
    expect(listEligibleRouters(revoking, { members: [] })).toEqual(toIds(1, 2, 3));
    expect(listEligibleRouters(revoking, { members: toIds(0, 2) })).toEqual(toIds(2));
  });

  it.each([
    ['an earlier', certificate.serial, false],
    ["the round's", 20, true],
    ['a later', 30, true],
  ])('determines the effect of revoking %s certificate', (_, serial, isRevoked) => {
    const announced = update(view, sign({}, { version: 2, certificates: [certify({ serial: 20 })] }));
    const renewed = update(announced, sign({}, { version: 3, certificates: [certify({ serial: 30 })] }));
    const latest = update(renewed, sign({}, { version: 4, certificates: [], revoked_serials: [serial] }));
    expect(isRevokedSince(latest, announced, router)).toBe(isRevoked);
  });
});

it.each([
  [2, [], 0],
  [2, [0, 1, 2], 1],
  [1, [2, 3], 0],
  [0, [3], 0],
  [5, [], 5],
])('assumes %d colluders among members %j with a minimum of %d', (expected, members, minimum) => {
  const cluster = { members: toIds(...members), min_assumed_colluders: minimum };
  expect(leastColluders({ ...committee, threshold: 3 }, cluster)).toBe(expected);
});

describe("the authority's hand-overs", () => {
  const [second, third, stranger] = [1, 2, 3].map(() => createAuthority(view.fleet, random));
  const [first, last] = [handOver(authority, second), handOver(second, third)];
  const signAsThird = (hand_overs: Roster['hand_overs'], version = 2) =>
    sign({}, { version, certificates: [], ...(hand_overs && { hand_overs }) }, third);

  const body = handOverMessage.encode({ ...handOverMessage.decode(last.body), fleet: 'other' });
  const [signature, next_signature] = [second, third].map(({ secretKey }) =>
    signMessage(secretKey, { type: handOverMessage.type, fleet: view.fleet }, body),
  );

  it.each([
    ['a gap', [first, handOver(stranger, third)], 'do not form a chain'],
    ['a cycle', [first, handOver(second, authority), handOver(authority, third)], 'former authority key'],
    ['an unknown origin', [last], 'do not include the trusted'],
    ['a forged outgoing signature', [first, { ...last, signature: flip(last.signature) }], 'both authority keys'],
    ['a forged incoming signature', [first, { ...last, next_signature: last.signature }], 'both authority keys'],
    ["another fleet's name", [first, { body, signature, next_signature }], 'different fleet'],
  ])('are rejected with %s', (_, links, problem) => {
    expect(() => updateFleet(view, signAsThird(links))).toThrow(problem);
  });

  it.each([
    ['removed', undefined],
    ['shortened', [last]],
    ['given another origin', [handOver(stranger, second), last]],
  ])('cannot later be %s', (_, links) => {
    const known = update(view, signAsThird([first, last]));
    expect(updateFleet(known, signAsThird([first, last], 3))).toHaveLength(1);
    expect(() => updateFleet(known, signAsThird(links, 3))).toThrow('omits one');
  });
});

describe('a round under superseded documents', () => {
  const select = (known: FleetView, round_time_ms: number, versions = {}) =>
    viewOfRound(known, { policy_version: 1, roster_version: 1, round: 1 as never, round_time_ms, ...versions });
  const issue = (afterMs: number) => ({ version: 2, issued_at_ms: now + afterMs });

  it.each([
    ['a new policy', update(view, sign(issue(10), {})), 10],
    ['a new roster', update(view, sign({}, issue(10))), 10],
    ['the first of two new documents', update(view, sign(issue(20), issue(10))), 10],
    ['the first of two updates', update(update(view, sign(issue(10), {})), sign(issue(10), issue(20))), 10],
    ['their arrival plus the clock tolerance', update(view, sign(issue(10), {}), now + 50), 50 + toleranceMs],
  ])('must precede %s', (_, known, afterMs) => {
    expect(select(known, now + afterMs - 1).documents).toEqual(view.documents);
    expect(() => select(known, now + afterMs)).toThrow('older than the latest');
  });

  it.each(['policy_version', 'roster_version'])('cannot claim an unknown %s', (field) => {
    expect(() => select(view, now, { [field]: 2 })).toThrow('does not know');
  });
});
