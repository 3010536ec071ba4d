/**
 * If a policy or roster is published during a round, the round is still judged by the documents that it was announced
 * under.
 */
import { generateIdentityKey } from '@secagg/crypto';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { roundToAbort, verifyAnnouncement } from '../src/core/round/verified-round';
import { signDocument } from '../src/core/wire/documents';
import { type LocalFleet } from '../src/local/local-fleet';
import { type Changes, distribute, nextDocuments } from './support/rosters';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';

/** The authority signed the documents a day before they are published. */
const openMs = now + 24 * 3_600_000;
const publish = (fleet: LocalFleet, changes: Changes = {}, atMs = openMs + 500): void =>
  distribute(fleet, nextDocuments(fleet, changes), atMs);
const strict: Changes['policy'] = ({ clusters: [cluster] }) => ({
  clusters: [{ ...cluster, min_participants_per_group: 64 }],
});

it.each<[string, (fleet: LocalFleet) => void]>([
  ['a stricter policy', (fleet) => publish(fleet, { policy: strict })],
  [
    'renewed certificates that start after the round',
    (fleet) => publish(fleet, { certificates: { 'router-4': { not_before_ms: openMs + 100 } } }),
  ],
  ['seven consecutive rosters', (fleet) => Array.from({ length: 7 }, () => publish(fleet))],
])('includes every router after publishing %s', (_what, change) => {
  const fleet = quietFleet(4, 2, 5);
  const { coordinator, routers } = fleet;
  const scenario = new Scenario(fleet, {}, openMs);
  const contributions = routers.map((router) => scenario.build(router));
  const send = (from: number, to: number) => {
    for (let i = from; i < to; i++) routers[i].send(coordinator, scenario.key, contributions[i]);
  };
  send(0, 2);
  change(fleet);
  send(2, 5);
  scenario.finish().expectExactly(routers);
});

it('leaves out a router revoked after contributing, even a committee member', () => {
  const fleet = quietFleet(4, 2, 5);
  const scenario = new Scenario(fleet, {}, openMs).contribute();
  publish(fleet, { revoke: ['router-0'] });
  scenario.finish().expectExactly(fleet.routers.slice(1));
});

it('leaves out a router whose renewed certificate was revoked', () => {
  const fleet = quietFleet(4, 2, 5);
  const scenario = new Scenario(fleet, {}, openMs).contribute(fleet.routers.slice(0, 4));
  const late = scenario.build(fleet.routers[4]);
  publish(fleet, { certificates: { 'router-0': { serial: 900 }, 'router-4': { serial: 904 } } });
  publish(fleet, { revoke: ['router-0', 'router-4'] });
  expect(catchCode(() => fleet.routers[4].send(fleet.coordinator, scenario.key, late))).toBe('revoked');
  scenario.finish().expectExactly(fleet.routers.slice(1, 4));
});

it('leaves out the old key of a renewed, revoked and readmitted router', () => {
  const fleet = quietFleet(4, 2, 5);
  const scenario = new Scenario(fleet, {}, openMs).contribute(fleet.routers.slice(0, 4));
  const late = scenario.build(fleet.routers[4]);
  publish(fleet, { certificates: { 'router-0': { serial: 900 }, 'router-4': { serial: 904 } } });
  const withNewKey = (serial: number) => ({ serial, public_key: generateIdentityKey(random).publicKey });
  publish(fleet, {
    revoke: ['router-0', 'router-4'],
    certificates: { 'router-0': withNewKey(910), 'router-4': withNewKey(914) },
  });
  publish(fleet, { revokedSerials: [900, 904] });
  expect(catchCode(() => fleet.routers[4].send(fleet.coordinator, scenario.key, late))).toBe('revoked');
  scenario.finish().expectExactly(fleet.routers.slice(1, 4));
});

it('does not let a revoked coordinator abort the round', () => {
  const fleet = quietFleet(4, 2, 5);
  const { announcement, epoch, config } = new Scenario(fleet, {}, openMs).round.verified;
  const [{ state }] = fleet.members;
  const rejectionCode = () => catchCode(() => roundToAbort(state.view, epoch, announcement, openMs));
  expect(rejectionCode()).toBeUndefined();
  publish(fleet, { revoke: [config.coordinator] });
  expect(rejectionCode()).toBe('revoked');
});

it('rejects a contribution from a router revoked during the round', () => {
  const fleet = quietFleet(4, 2, 5);
  const scenario = new Scenario(fleet, {}, openMs).contribute(fleet.routers.slice(0, 4));
  const late = scenario.build(fleet.routers[4]);
  publish(fleet, { revoke: ['router-4'] });
  expect(catchCode(() => fleet.routers[4].send(fleet.coordinator, scenario.key, late))).toBe('revoked');
  scenario.finish().expectExactly(fleet.routers.slice(0, 4));
});

it('rejects rounds under superseded documents after the grace period', () => {
  const fleet = quietFleet(4, 2, 5);
  const { config, round } = new Scenario(fleet, {}, openMs);
  const { epoch, view } = round.verified;
  publish(fleet, {}, openMs);
  /** Simulates a coordinator that withholds the new roster and continues under the old one. */
  const rejectionCode = (round_time_ms: number) => {
    const later = { ...config, round_time_ms, send_from_ms: round_time_ms, deadline_ms: round_time_ms + 1000 };
    const { secretKey } = fleet.coordinator.context.identity;
    const announcement = signDocument(roundConfigMessage, view.fleet, later, secretKey);
    return catchCode(() => verifyAnnouncement(fleet.members[0].state.view, epoch, announcement));
  };
  const graceMs = view.policy.clock_tolerance_ms;
  expect([rejectionCode(openMs + graceMs - 1), rejectionCode(openMs + graceMs)]).toEqual([undefined, 'policy']);
});
