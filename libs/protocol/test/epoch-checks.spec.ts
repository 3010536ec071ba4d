/** Violates one rule of an epoch at a time. The messages identify the checks, because most of them share a code. */
import { type Epoch, type FleetPolicy } from '@secagg/schema';
import { epochMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import { signDocument } from '../src/core/wire/documents';
import { canReach, isCurrent, minCommitteeSize, verifyEpoch } from '../src/core/epoch/verified-epoch';
import { epochsToErase, ownEpoch, signEpoch, takeSeat } from '../src/core/member/epochs';
import { now, quietFleet, random, Scenario } from './support/scenario';
import { flip } from './support/tamper';

const fleet = quietFleet(4, 2, 5);
const { view } = fleet;
const { body: epoch, certificate } = new Scenario(fleet).round.verified.epoch;
const { members } = epoch;
const { committee, clock_tolerance_ms } = view.policy;
const latestEndMs = now + committee.max_epoch_ms + clock_tolerance_ms;
const outsider = { ...members[3], id: fleet.routers[4].identity.id };
const HYBRID = 'hpke-xwing-sha256-aes256gcm';

/** Verifies a changed epoch that all of its members have signed. */
function verify(changes: Partial<Epoch>, policy: Partial<FleetPolicy> = {}) {
  const body = { ...epoch, ...changes };
  const signatures = fleet.routers
    .filter(({ identity }) => body.members.some(({ id }) => id === identity.id))
    .map(({ identity }) => signDocument(epochMessage, view.fleet, body, identity.secretKey).signature);
  const known = { ...view, policy: { ...view.policy, ...policy } };
  return verifyEpoch(known, { body: epochMessage.encode(body), signatures }, now);
}

const withLast = (seat: Partial<Epoch['members'][number]>) => ({
  members: members.with(3, { ...members[3], ...seat }),
});
const withCommittee = (terms: Partial<typeof committee>) => ({ committee: { ...committee, ...terms } });

it.each<[string, Partial<Epoch>, Partial<FleetPolicy>]>([
  ['one empty seat', { members: members.slice(1) }, {}],
  ['the longest lifetime', { not_after_ms: latestEndMs }, {}],
  ['no time left', { not_after_ms: now }, {}],
  ['keys that share their first byte', withLast({ vote_key: flip(members[0].vote_key) }), {}],
  ["an older policy's suite", {}, { version: 2, sealing_suites: [HYBRID, epoch.sealing_suite] }],
  ['the most seats for one organisation', {}, withCommittee({ max_per_organisation: 4 })],
])('accepts an epoch with %s', (_, changes, policy) => {
  expect(verify(changes, policy)).toMatchObject({ threshold: 2, quorum: 3 });
});

it.each<[string, Partial<Epoch>, Partial<FleetPolicy>, string]>([
  ['another fleet', { fleet: 'other' }, {}, 'different fleet'],
  ['an unlisted version', {}, { protocol_versions: [2] }, 'version 1'],
  ['two empty seats', { members: members.slice(2) }, {}, 'size or threshold'],
  ['an extra seat', {}, withCommittee({ size: 3 }), 'size or threshold'],
  ['a lower threshold', { threshold: 1 }, {}, 'size or threshold'],
  ["the policy's second suite", {}, { sealing_suites: [HYBRID, epoch.sealing_suite] }, 'sealing suite'],
  ['a withdrawn suite', {}, { version: 2, sealing_suites: [HYBRID] }, 'sealing suite'],
  ['too long a lifetime', { not_after_ms: latestEndMs + 1 }, {}, 'lasts longer'],
  ['a past expiry', { not_after_ms: now - 1 }, {}, 'expired'],
  ['a copied encryption key', withLast({ kem_key: members[0].kem_key }), {}, 'same key'],
  ['a copied vote key', withLast({ vote_key: members[0].vote_key }), {}, 'same key'],
  ['an unusable encryption key', withLast({ kem_key: new Uint8Array(31) }), {}, 'key'],
  ['a member that is no candidate', withLast(outsider), {}, 'not a committee candidate'],
  [
    'an uncertified candidate',
    withLast(outsider),
    withCommittee({ candidates: [...committee.candidates, outsider.id] }),
    'lacks the committee role',
  ],
  ['too many seats for one organisation', {}, withCommittee({ max_per_organisation: 3 }), 'one organisation'],
])('rejects an epoch with %s', (_, changes, policy, problem) => {
  expect(() => verify(changes, policy)).toThrow(problem);
});

it('rejects a surplus signature', () => {
  const signatures = [...certificate.signatures, certificate.signatures[0]];
  expect(() => verifyEpoch(view, { ...certificate, signatures }, now)).toThrow('got 5');
});

it.each([0, 1, 2, 3])('rejects an invalid signature of member %d', (member) => {
  const signatures = certificate.signatures.with(member, flip(certificate.signatures[member]));
  expect(() => verifyEpoch(view, { ...certificate, signatures }, now)).toThrow(`not signed by router-${member}`);
});

it.each([
  [1, 1, 1],
  [2, 3, 3],
  [2, 4, 3],
  [2, 5, 5],
  [3, 6, 6],
  [3, 7, 6],
])('requires a %d-of-%d committee to fill %d seats', (threshold, size, seats) => {
  expect(minCommitteeSize({ size, threshold })).toBe(seats);
});

it('treats an epoch as current only within the longest lifetime', () => {
  const ends = [now - 1, now, latestEndMs, latestEndMs + 1];
  expect(ends.filter((not_after_ms) => isCurrent(view, { not_after_ms }, now))).toEqual([now, latestEndMs]);
});

it.each([
  ['a new party', {}, 0, 2 ** 32],
  ['a party that knows a number', {}, 7, 7 + 2 ** 20],
  ['a party whose owner extended it', { reachFrom: 100 }, 7, 100 + 2 ** 20],
])('limits the reach of %s', (_, state, highest, limit) => {
  expect([limit, limit + 1].filter((number) => canReach(state, number, highest))).toEqual([limit]);
});

describe('a member', () => {
  const member = fleet.members[3];
  const seat = member.state.seats.get(epoch.epoch)!;
  const withSeat = (changes: Partial<typeof seat>, policy: Partial<FleetPolicy> = {}) => ({
    ...member.state,
    view: { ...view, policy: { ...view.policy, ...policy } },
    seats: new Map([[epoch.epoch, { ...seat, ...changes }]]),
  });
  const sign = (changes: Partial<Epoch>, state = withSeat({ signedBody: undefined })) =>
    signEpoch(state, member, epochMessage.encode({ ...epoch, ...changes }), now);
  const { v: _v, fleet: _fleet, members: _members, ...terms } = epoch;
  const request = (changes: object) =>
    takeSeat(member.state, member, { ...terms, kind: 'seat', epoch: 2 as never, ...changes }, random, now);

  it('repeats its seat instead of drawing new keys', () => {
    expect(request({ epoch: epoch.epoch })).toEqual({ events: [], reply: seat.seat });
  });

  it("signs no list that changes its seat's suite", () => {
    const hybrid = {
      ...seat.seat,
      body: seatMessage.encode({ ...seatMessage.decode(seat.seat.body), sealing_suite: HYBRID }),
    };
    expect(() => sign({}, withSeat({ seat: hybrid, signedBody: undefined }))).toThrow("this member's seat");
  });

  it('takes a seat with the longest lifetime', () => {
    expect(request({ not_after_ms: latestEndMs }).events).toMatchObject([{ type: 'seat-made' }]);
  });

  it.each([
    ['policy_version', 2, 'latest known'],
    ['roster_version', 2, 'latest known'],
    ['threshold', 1, 'does not match'],
    ['sealing_suite', HYBRID, 'does not match'],
    ['not_after_ms', latestEndMs + 1, 'lasts longer'],
  ])('takes no seat with another %s', (field, value, problem) => {
    expect(() => request({ [field]: value })).toThrow(problem);
  });

  it.each<[string, Partial<Epoch>]>([
    ['encryption key', withLast({ kem_key: flip(members[3].kem_key) })],
    ['vote key', withLast({ vote_key: flip(members[3].vote_key) })],
    ['membership', { members: members.slice(0, 3) }],
    ['policy', { policy_version: 2 }],
    ['roster', { roster_version: 2 }],
    ['expiry', { not_after_ms: now }],
  ])("signs no list that changes its seat's %s", (_, changes) => {
    expect(() => sign(changes)).toThrow("does not contain this member's seat");
  });

  it('only repeats a signature while its documents are stale', () => {
    const policy = { freshness: { max_age_ms: 1000, grace_ms: 0 } };
    expect(sign({}, withSeat({}, policy)).events).toEqual([]);
    expect(() => sign({}, withSeat({ signedBody: undefined }, policy))).toThrow('no freshness statement');
  });

  it('has no seat without its secrets', () => {
    const state = withSeat({ secrets: undefined });
    expect(() => sign({}, state)).toThrow('no seat');
    expect(() => ownEpoch(state, member, certificate, now)).toThrow('no seat');
  });

  it('has no seat in an epoch that omits it', () => {
    const omitting = verify({ members: members.slice(0, 3) }).certificate;
    expect(ownEpoch(member.state, member, certificate, now).index).toBe(3);
    expect(() => ownEpoch(member.state, member, omitting, now)).toThrow('no seat');
  });

  it.each([
    ['expired', new Map<number, number>(), epoch.not_after_ms],
    ['replaced', new Map([[epoch.epoch, now]]), now],
  ])('erases each %s epoch after the grace period', (_, replaced, endMs) => {
    const events = [10, 11].map((afterMs) => epochsToErase(member.state, replaced, 10, endMs + afterMs));
    expect(events).toEqual([[], [{ type: 'epoch-erased', epoch: epoch.epoch }]]);
  });
});
