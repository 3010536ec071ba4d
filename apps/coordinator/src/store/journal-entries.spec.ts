import { randomBytes } from 'node:crypto';
import { evolveCoordinator } from '@secagg/protocol/internal/core/coordinator/role';
import { type CoordinatorEvent, emptyCoordinator } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { encodeEntry, decodeEntry, getRoundKey } from './journal-entries';

const now = Date.UTC(2026, 0, 1);

/** Runs a fleet up to a published round and returns all of its events. */
function history(): { fleet: LocalFleet; key: string; events: CoordinatorEvent[] } {
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 4, threshold: 2 },
    random: randomBytes,
    nowMs: now,
    cluster: { unsafe_no_noise: true },
    limits: { unsafeNoNoise: true },
  });
  const events: CoordinatorEvent[] = [];
  const { coordinator } = fleet;
  const commit = coordinator.commit.bind(coordinator);
  coordinator.commit = (step) => {
    events.push(...step.events);
    return commit(step);
  };
  fleet.startEpoch(now);
  const plan = {
    keys: ['m:t'],
    fields: defaultFields(),
    maxRequestsPerRouter: 10,
    minParticipantsPerGroup: 2,
    maxParticipants: 8,
    privacy: { unit: 'request' as const, rho: 'unsafe-none' as const, assumedColluders: 0, deltaInverse: 1_000_000 },
    sendDelayMs: 0,
    durationMs: 1000,
  };
  const { key } = fleet.announce(plan, now);
  for (const router of fleet.routers)
    router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(3), now));
  runCommittee(coordinator, fleet.members, now + 1000);
  return { fleet, key, events };
}

const again = (event: CoordinatorEvent): CoordinatorEvent => decodeEntry(encodeEntry(event, 7)) as CoordinatorEvent;

describe('journal entries', () => {
  const { fleet, key, events } = history();

  it('round-trips every event type that a round produces', () => {
    expect(new Set(events.map(({ type }) => type))).toEqual(
      new Set([
        'epoch-started',
        'seat-taken',
        'epoch-proposed',
        'epoch-signed',
        'round-announced',
        'contribution-accepted',
        'round-closed',
        'report-received',
        'round-proposed',
        'vote-received',
        'answer-received',
        'round-published',
      ]),
    );
    // A contribution's event may carry extra decoded data, which is not stored.
    for (const event of events) expect(event).toMatchObject(again(event));
  });

  it('assigns a round key to round events only', () => {
    for (const event of events)
      expect(getRoundKey(event)).toBe(/^(epoch|seat|fleet)/.test(event.type) ? undefined : key);
  });

  it('rebuilds the same round on replay', () => {
    const state = emptyCoordinator(fleet.view);
    for (const event of events) evolveCoordinator(state, again(event));
    expect(state.rounds.get(key)?.phase).toBe('published');
    expect(state.rounds.get(key)?.result).toEqual(fleet.coordinator.state.rounds.get(key)?.result);
  });

  it('stores a contribution once, as the bytes received', () => {
    const event = events.find(({ type }) => type === 'contribution-accepted') as Extract<
      CoordinatorEvent,
      { type: 'contribution-accepted' }
    >;
    const entry = encodeEntry(event, 7);
    expect(entry.contribution).toEqual({ router: event.router, bytes: event.bytes });
    expect(entry.body).toHaveLength(0);
  });

  it('rejects corrupt entries', () => {
    const [started, other] = [encodeEntry(events[0], 7), encodeEntry(events[1], 8)];
    expect(() => decodeEntry({ ...started, body: other.body })).toThrow('contains a different event type');
    expect(() => decodeEntry({ id: 1, type: 'contribution-accepted', roundKey: key, body: new Uint8Array(0) })).toThrow(
      'has no bytes',
    );
  });
});
