import { randomBytes } from 'node:crypto';
import { coordinatorRole } from '@secagg/protocol/internal/core/coordinator/role';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type ClusterPlan } from '../cluster-config';
import { withAdaptiveMinimum } from './adaptive-minimum';
import { withTargetCost } from './round-cost';
import { withOverrides } from './clusters';
import { nextDue } from '../schedule/next-round';

const INTERVAL_MS = 6 * 3_600_000;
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
    privacy: { unit: 'request', rho: 0.005, assumedColluders: 0, deltaInverse: 1_000_000 },
    sendDelayMs: 0,
    durationMs: 1000,
  };
  const { state } = fleet.coordinator;
  let nowMs = START;
  /** Runs a round in which the given number of routers contribute. */
  const runRound = (routers: number, isCommitteeLate = false) => {
    nowMs += 3_600_000;
    const { key, config } = fleet.announce(withTargetCost(state, withAdaptiveMinimum(state, plan), nowMs), nowMs);
    const open = fleet.coordinator.open(key);
    for (const router of fleet.routers.slice(0, routers)) {
      const bytes = router.build(router.check(open, nowMs), accumulate(config.layout, []).vector, nowMs);
      router.send(fleet.coordinator, key, bytes);
    }
    if (isCommitteeLate) for (const delayMs of [1000, 12_000]) fleet.coordinator.tick(nowMs + delayMs);
    for (const delayMs of isCommitteeLate ? [21_000] : [1000, 21_000])
      runCommittee(fleet.coordinator, fleet.members, nowMs + delayMs);
    return state.rounds.get(key)?.phase;
  };
  const getMinimum = (of = plan) => withAdaptiveMinimum(state, of).minParticipantsPerGroup;
  /** Returns the time from the last announcement to the next one. */
  const getDelayMs = (waiting = { now: 0, atAnnouncement: 0 }, of = plan) => {
    const trigger = { kind: 'interval', everyMs: INTERVAL_MS, maxSkippedIntervals: 7, spreadBudget: true } as const;
    return nextDue(state, of, trigger, { lastMs: nowMs, waiting, nowMs: nowMs + 21_000 }).atMs - nowMs;
  };
  return { fleet, state, plan, runRound, getMinimum, getDelayMs };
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

  it('follows the roster if four are revoked', () => {
    const { state, getMinimum } = context;
    const serials = [...state.view.certificates.values()].slice(-4).map(({ serial }) => serial);
    state.view = { ...state.view, revoked: new Set(serials) };
    expect(getMinimum()).toBe(4);
  });

  it('retries an abort within a minute, at the observed size', () => {
    expect([context.runRound(7), context.getMinimum()]).toEqual(['aborted', 5]);
    expect(context.getDelayMs()).toBeLessThan(60_000);
    expect(context.runRound(7)).toBe('published');
    expect(context.getDelayMs()).toBeGreaterThan(60_000);
  });

  it('starts no second retry while the first is in progress', () => {
    context.runRound(7);
    context.fleet.announce(withTargetCost(context.state, context.plan, START + 7_300_000), START + 7_300_000);
    expect(context.getDelayMs()).toBeGreaterThan(60_000);
  });

  it('retries below the configured minimum only after routers return', () => {
    expect([context.runRound(1), context.getMinimum()]).toEqual(['aborted', 2]);
    expect(context.getDelayMs({ now: 1, atAnnouncement: 1 })).toBeGreaterThan(60_000);
    expect(context.getDelayMs({ now: 10, atAnnouncement: 10 })).toBeGreaterThan(60_000);
    expect(context.getDelayMs({ now: 10, atAnnouncement: 1 })).toBeLessThan(60_000);
  });

  it('retries once if the committee reports too late', () => {
    expect([context.runRound(10, true), context.getMinimum()]).toEqual(['aborted', 8]);
    expect(context.getDelayMs()).toBeLessThan(60_000);
    context.runRound(10, true);
    expect(context.getDelayMs()).toBeGreaterThan(60_000);
  });

  it('does not retry a plan with a fixed minimum', () => {
    context.runRound(7);
    expect(context.getDelayMs(undefined, { ...context.plan, adaptiveMinimum: false })).toBeGreaterThan(60_000);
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
      { ...plan, minParticipantsPerGroup: 9 },
      withOverrides(plan, { min_participants_per_group: 3 }),
    ];
    expect(plans.map(getMinimum)).toEqual([2, 9, 3]);
  });
});
