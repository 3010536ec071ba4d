import { randomBytes } from 'node:crypto';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { Changes } from '@secagg/http/changes';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { issueCertificate, policyTerms, signPolicy, signRoster } from '@secagg/protocol/internal/core/fleet/authority';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type Signed } from '@secagg/schema';
import { certificateMessage, policyMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { memoryJournal } from '../../test/support/memory-journal';
import { type RuntimeState } from '../state/runtime-state';
import { AutoEpochs, epochNeeded } from './epochs';
import { MemberLiveness } from './member-liveness';

const start = Date.UTC(2026, 0, 1);
const year = 365 * 86_400_000;
const settings = { lifetimeMs: 100_000, renewBeforeMs: 10_000, setupTimeoutMs: 1000 };

function setUp() {
  const fleet = new LocalFleet({ routers: 4, committee: { size: 4, threshold: 2 }, random: randomBytes, nowMs: start });
  const clock = { now: start };
  const { state } = fleet.coordinator;
  const journal = memoryJournal(state);
  const runtime = { journal, changes: new Changes(), now: () => clock.now } as Pick<
    RuntimeState,
    'journal' | 'changes' | 'now'
  > as RuntimeState;
  const started: [number, string][] = [];
  const epochs = new AutoEpochs(
    runtime,
    settings,
    (epoch, why) => started.push([epoch, why]),
    new MemberLiveness(start),
  );
  const check = async (atMs: number) => {
    clock.now = start + atMs;
    await epochs.check();
    return started.map(([epoch]) => epoch);
  };
  return { fleet, state, check, started };
}

/** Publishes a new policy, or a new roster with the given revoked serials. */
function republish(
  fleet: LocalFleet,
  state: CoordinatorState,
  what: { policy?: boolean; revoked?: number[]; certificates?: Signed[] },
) {
  const { v: _v, fleet: _fleet, ...policy } = policyMessage.decode(state.view.documents.policy.body);
  const roster = rosterMessage.decode(state.view.documents.roster.body);
  return updateFleet(state.view, {
    policy: what.policy
      ? signPolicy(fleet.authority, policyTerms({ ...policy, version: policy.version + 1 }))
      : state.view.documents.policy,
    roster: what.revoked
      ? signRoster(fleet.authority, {
          version: roster.version + 1,
          issuedAtMs: start,
          notAfterMs: start + year,
          certificates: what.certificates ?? roster.certificates,
          revokedSerials: what.revoked,
        })
      : state.view.documents.roster,
  });
}

describe('AutoEpochs', () => {
  it('starts the first epoch and waits for its setup', async () => {
    const { check } = setUp();
    expect(await check(0)).toEqual([1]);
    expect(await check(999)).toEqual([1]);
  });

  it('retries an incomplete setup with a new number and longer timeout', async () => {
    const { check } = setUp();
    expect(await check(0)).toEqual([1]);
    expect(await check(1000)).toEqual([1, 2]);
    expect(await check(2999)).toEqual([1, 2]);
    expect(await check(3000)).toEqual([1, 2, 3]);
    expect(await check(6999)).toEqual([1, 2, 3]);
    expect(await check(7000)).toEqual([1, 2, 3, 4]);
  });

  it('doubles the timeout only up to 16 times its setting', async () => {
    const { check } = setUp();
    for (const second of [0, 1, 3, 7, 15, 31]) await check(1000 * second);
    expect(await check(46_999)).toHaveLength(6);
    expect(await check(47_000)).toHaveLength(7);
  });

  it('replaces an epoch only on expiry, policy change or member revocation', () => {
    const { fleet, state } = setUp();
    fleet.startEpoch(start);
    const endMs = state.epoch?.body.not_after_ms as number;
    expect(epochNeeded(state, settings, endMs - 10_000)).toBeUndefined();
    expect(epochNeeded(state, settings, endMs - 9999)).toBe('the epoch is about to expire');
    for (const event of republish(fleet, state, { revoked: [99] }))
      fleet.coordinator.commit({ events: [event], reply: undefined });
    expect(epochNeeded(state, settings, start)).toBeUndefined();
    for (const event of republish(fleet, state, { revoked: [99, 2] }))
      fleet.coordinator.commit({ events: [event], reply: undefined });
    expect(epochNeeded(state, settings, start)).toBe('router-0 is no longer a member: revoked');
    for (const event of republish(fleet, state, { policy: true }))
      fleet.coordinator.commit({ events: [event], reply: undefined });
    expect(epochNeeded(state, settings, start)).toBe('the policy has changed');
  });

  it('uses an epoch that the policy makes shorter than the lead time', () => {
    const { fleet, state } = setUp();
    fleet.startEpoch(start);
    const lifetimeMs = state.view.policy.committee.max_epoch_ms;
    const early = { renewBeforeMs: 2 * lifetimeMs };
    expect(epochNeeded(state, early, start + lifetimeMs / 2)).toBeUndefined();
    expect(epochNeeded(state, early, start + lifetimeMs / 2 + 1)).toBe('the epoch is about to expire');
  });

  it("replaces an epoch if a member's key has changed", () => {
    const { fleet, state } = setUp();
    fleet.startEpoch(start);
    const { certificates } = rosterMessage.decode(state.view.documents.roster.body);
    const { id, roles, organisation } = certificateMessage.decode(certificates[1].body);
    const renewed = issueCertificate(fleet.authority, {
      id,
      roles,
      organisation,
      publicKey: identityPublicKey(randomBytes(32)),
      serial: 100,
      notBeforeMs: start,
      notAfterMs: start + year,
    });
    for (const event of republish(fleet, state, {
      revoked: [],
      certificates: certificates.map((each, i) => (i === 1 ? renewed : each)),
    }))
      fleet.coordinator.commit({ events: [event], reply: undefined });
    expect(epochNeeded(state, settings, start)).toContain('epoch 1 is not signed by router-0');
  });

  it('replaces an epoch created while the clock was ahead', async () => {
    const { fleet, state, check, started } = setUp();
    const ahead = 91 * 86_400_000;
    fleet.startEpoch(start + ahead);
    expect(epochNeeded(state, settings, start + ahead)).toBeUndefined();
    expect(await check(0)).toEqual([2]);
    expect(started[0][1]).toBe('the epoch expires too far in the future; a clock was ahead when it was created');
    // Start a setup that never completes while the clock is ahead again.
    expect(await check(ahead)).toEqual([2]);
    fleet.startEpoch(start);
    expect(await check(1)).toEqual([2]);
    expect(await check(ahead)).toEqual([2, 4]);
    expect(await check(2)).toEqual([2, 4]);
  });

  it('restarts the setup if the clock moves backwards', async () => {
    const { check } = setUp();
    expect(await check(50_000)).toEqual([1]);
    expect(await check(0)).toEqual([1, 2]);
  });

  it('restarts the setup immediately when the documents change', async () => {
    const { fleet, state, check } = setUp();
    expect(await check(0)).toEqual([1]);
    for (const event of republish(fleet, state, { revoked: [99] }))
      fleet.coordinator.commit({ events: [event], reply: undefined });
    expect(await check(1)).toEqual([1, 2]);
  });
});
