/** Violates one rule of an epoch at a time. The messages identify the checks, because most of them share a code. */
import { type Epoch, epochMessage, type FleetPolicy } from '@secagg/schema';
import { signDocument } from '../src';
import { canReach, isCurrent, minCommitteeSize, verifyEpoch } from '../src/core/epoch/verified-epoch';
import { now, quietFleet, Scenario } from './support/scenario';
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
