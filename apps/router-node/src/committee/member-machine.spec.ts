import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createStoreKey } from '@secagg/host/identity-file';
import { takeSeat } from '@secagg/protocol/internal/core/member/epochs';
import { memberRole } from '@secagg/protocol/internal/core/member/role';
import { type MemberEvent } from '@secagg/protocol/internal/core/member/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { storedSecret } from '../../test/support/stored-secret';
import { useTestFolder } from '../../test/support/test-directory';
import { eraseCommitteeStore, openCommitteeStore } from '../store/committee/committee-store';

const random = (length: number) => new Uint8Array(randomBytes(length));
const nowMs = 1_800_000_000_000;
const directory = useTestFolder();

/** Runs one round, and returns the fleet and the events that one member recorded. */
function fleetAfterARound(): { fleet: LocalFleet; events: MemberEvent[] } {
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 3, threshold: 2 },
    random,
    nowMs,
    cluster: { unsafe_no_noise: true },
    limits: { unsafeNoNoise: true },
  });
  const events: MemberEvent[] = [{ type: 'fleet-updated', documents: fleet.view.documents }];
  fleet.members[0].onEvent = (event) => events.push(event);
  fleet.startEpoch(nowMs);
  const { key } = fleet.announce(
    {
      keys: ['a:b'],
      fields: defaultFields(),
      maxRequestsPerRouter: 5,
      minParticipantsPerGroup: 2,
      maxParticipants: 4,
      privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 100_000 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    nowMs,
  );
  for (const router of fleet.routers)
    router.send(fleet.coordinator, key, router.contribution(fleet.coordinator, key, new Float64Array(3), nowMs));
  const { members, coordinator } = fleet;
  for (let i = 0; i < 6; i++) {
    coordinator.tick(nowMs + 2000);
    for (const member of members) member.work(coordinator, nowMs + 2000);
  }
  coordinator.tick(nowMs + 2000);
  expect(coordinator.state.rounds.get(key)?.phase).toBe('published');
  return { fleet, events };
}

describe("a member's state", () => {
  it('restores identically from events and snapshots, which contain no secrets', () => {
    const { fleet, events } = fleetAfterARound();
    const machine = memberRole(fleet.authority.publicKey);
    const records = events.map((event) => encodeCanonical(machine.record?.(event) ?? event));
    const replayed = machine.begin(decodeCanonical(records[0]) as MemberEvent);
    for (const record of records.slice(1)) machine.evolve(replayed, decodeCanonical(record) as MemberEvent);
    const snapshot = encodeCanonical(machine.snapshot(fleet.members[0].state));
    const restored = machine.restore(decodeCanonical(snapshot));
    expect(restored).toEqual(replayed);
    expect(restored.rounds).toEqual(fleet.members[0].state.rounds);

    const secrets = fleet.members[0].state.seats.get(1)?.secrets;
    for (const secret of [secrets?.kemSecret, secrets?.voteSecret]) {
      expect(secret).toHaveLength(32);
      for (const bytes of [...records, snapshot])
        expect(Buffer.from(bytes).includes(Buffer.from(secret as Uint8Array))).toBe(false);
    }
  });
});

describe('the committee store', () => {
  const open = (fleet: LocalFleet, storeKey: Uint8Array) =>
    openCommitteeStore(
      { dataDir: directory(), id: 'router-0' as never },
      fleet.authority.publicKey,
      createStoreKey(storeKey),
      (error) => {
        throw error;
      },
    );
  const onDisk = (needle: Uint8Array): boolean =>
    readdirSync(directory()).some((name) => readFileSync(join(directory(), name)).includes(Buffer.from(needle)));

  it('seals epoch secrets, restores them, and erases them without a trace', () => {
    const fleet = new LocalFleet({ routers: 1, committee: { size: 1, threshold: 1 }, random, nowMs });
    const { documents, policy, roster } = fleet.view;
    const storeKey = random(32);
    let store = open(fleet, storeKey);
    store.journal.append([{ type: 'fleet-updated', documents }]);
    const terms = {
      kind: 'seat',
      epoch: 1,
      policy_version: policy.version,
      roster_version: roster.version,
      threshold: 1,
      sealing_suite: policy.sealing_suites[0],
      not_after_ms: nowMs + 1000,
    } as Extract<WorkItem, { kind: 'seat' }>;
    const { events } = takeSeat(store.journal.state, fleet.members[0], terms, random, nowMs);
    const [made] = events;
    if (made.type !== 'seat-made') throw new Error('no seat');
    const kem = made.secrets.kemSecret.slice();
    store.journal.append(events, () => store.secrets.put(1, made.secrets));
    store.close();
    const sealed = storedSecret(directory(), 1);

    expect(() => open(fleet, random(32))).toThrow(expect.objectContaining({ code: 'cannot_open' }));
    store = open(fleet, storeKey);
    expect(store.journal.state.seats.get(1)?.secrets?.kemSecret).toEqual(kem);
    expect(onDisk(kem)).toBe(false);
    expect(onDisk(sealed)).toBe(true);

    store.journal.append([{ type: 'epoch-erased', epoch: 1 }], () => store.secrets.remove(1));
    store.purge();
    expect(onDisk(sealed)).toBe(false);
    expect(store.journal.state.seats.size).toBe(0);
    store.close();
  });

  describe('after it has been erased', () => {
    const fleet = new LocalFleet({ routers: 1, committee: { size: 1, threshold: 1 }, random, nowMs });
    const storeKey = random(32);
    beforeEach(() => {
      const store = open(fleet, storeKey);
      store.journal.append([{ type: 'fleet-updated', documents: fleet.view.documents }]);
      store.close();
      eraseCommitteeStore(directory());
    });

    it('opens without its earlier events', () => {
      const store = open(fleet, storeKey);
      expect(store.journal.hasBegun).toBe(false);
      store.close();
    });

    it('leaves an empty file, because Windows cannot delete it yet', () => {
      expect(readdirSync(directory())).toEqual(['committee.db']);
      expect(readFileSync(join(directory(), 'committee.db'))).toHaveLength(0);
    });
  });
});
