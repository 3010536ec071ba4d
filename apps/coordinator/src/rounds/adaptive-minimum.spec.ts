import { randomBytes } from 'node:crypto';
import { coordinatorRole, LocalFleet, runCommittee } from '@secagg/protocol';
import { accumulate, decodeCanonical, defaultFields, encodeCanonical, getAdaptiveMinimum } from '@secagg/schema';
import { type ClusterPlan } from '../cluster-config';
import { withAdaptiveMinimum } from './adaptive-minimum';
import { withCost } from './budget';
import { withOverrides } from './clusters';

const START = Date.UTC(2026, 0, 1);

function setUp() {
  const fleet = new LocalFleet({
    routers: 10,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: START,
  });
  fleet.startEpoch(START);
  const plan: ClusterPlan = {
    cluster: fleet.cluster,
    keys: ['m:t'],
    fields: defaultFields(),
    maxRequestsPerRouter: 1000,
    minParticipantsPerGroup: 2,
    adaptiveMinimum: true,
    maxParticipants: 20,
    groups: 1,
    privacy: { unit: 'request', rho: 0.005, assumedColluders: 0, deltaInverse: 1_000_000 },
    sendDelayMs: 0,
    durationMs: 1000,
  };
  const { state } = fleet.coordinator;
  let nowMs = START;
  /** Runs a round in which the given number of routers contribute. */
  const runRound = (routers: number) => {
    nowMs += 3_600_000;
    const { key, config } = fleet.announce(withCost(state, withAdaptiveMinimum(state, plan), nowMs), nowMs);
    const open = fleet.coordinator.open(key);
    for (const router of fleet.routers.slice(0, routers)) {
      const bytes = router.build(router.check(open, nowMs), accumulate(config.layout, []).vector, nowMs);
      router.send(fleet.coordinator, key, bytes);
    }
    for (const delayMs of [1000, 21_000]) runCommittee(fleet.coordinator, fleet.members, nowMs + delayMs);
    return state.rounds.get(key)?.phase;
  };
  const getMinimum = (of = plan) => withAdaptiveMinimum(state, of).minParticipantsPerGroup;
  return { fleet, state, plan, runRound, getMinimum };
}

it.each([
  [7, 5],
  [40, 36],
  [1000, 900],
])('lets %i participants lead to a minimum of %i', (participants, minimum) => {
  expect(getAdaptiveMinimum(participants)).toBe(minimum);
});

it('uses the configured minimum for the first round', () => {
  expect(setUp().getMinimum()).toBe(2);
});

describe('after a round with ten routers', () => {
  let context: ReturnType<typeof setUp>;
  beforeEach(() => {
    context = setUp();
    context.runRound(10);
  });

  it('publishes a round in which two are absent', () => {
    expect([context.getMinimum(), context.runRound(8)]).toEqual([8, 'published']);
  });

  it('aborts only one round if the fleet shrinks', () => {
    const { runRound } = context;
    expect([runRound(4), runRound(4), runRound(4)]).toEqual(['aborted', 'published', 'published']);
  });

  it('restores the minimum from a snapshot', () => {
    const { fleet, state, getMinimum } = context;
    const role = coordinatorRole(fleet.authority.publicKey);
    const snapshot = encodeCanonical(role.snapshot(state));
    state.pastRounds.clear();
    role.restore(decodeCanonical(snapshot), state);
    expect(getMinimum()).toBe(8);
  });

  it('does not adapt other plans or an explicit minimum', () => {
    const { plan, getMinimum } = context;
    const plans = [
      { ...plan, adaptiveMinimum: undefined },
      { ...plan, groups: 2 },
      { ...plan, minParticipantsPerGroup: 9 },
      withOverrides(plan, { min_participants_per_group: 3 }),
    ];
    expect(plans.map(getMinimum)).toEqual([2, 2, 9, 3]);
  });
});
