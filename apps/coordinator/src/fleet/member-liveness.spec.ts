import { randomBytes } from 'node:crypto';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type FleetPolicy } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { MemberLiveness } from './member-liveness';

const start = Date.UTC(2026, 0, 1);
const MINUTE_MS = 60_000;
const plan = {
  keys: ['m:t'],
  fields: defaultFields(),
  maxRequestsPerRouter: 10,
  minParticipantsPerGroup: 3,
  maxParticipants: 4,
  privacy: { unit: 'request' as const, rho: 0.001, assumedColluders: 1, deltaInverse: 1_000_000 },
  sendDelayMs: 0,
  durationMs: 1000,
};

/**
 * Returns a state with a 2-of-4 committee (quorum 3), in which the first `candidates` of six routers are candidates.
 */
function createState(candidates: number, committee: Partial<FleetPolicy['committee']> = {}): CoordinatorState {
  const fleet = new LocalFleet({
    routers: 6,
    committee: { size: 4, threshold: 2 },
    random: randomBytes,
    nowMs: start,
  });
  fleet.startEpoch(start);
  const { state } = fleet.coordinator;
  const ids = fleet.routers.slice(0, candidates).map(({ identity }) => identity.id);
  const { policy } = state.view;
  const terms = { ...policy.committee, candidates: ids, ...committee };
  return { ...state, view: { ...state.view, policy: { ...policy, committee: terms } } };
}

/** Returns whether the committee counts as lost after these routers have polled once a minute. */
function isLost(state: CoordinatorState, routers: readonly number[], minutes = 5): boolean {
  const liveness = new MemberLiveness(start);
  let lost = liveness.isCommitteeLost(state, start);
  for (let minute = 1; minute <= minutes; minute++) {
    const nowMs = start + minute * MINUTE_MS;
    for (const router of routers) liveness.recordPoll(`router-${router}`, nowMs);
    lost = liveness.isCommitteeLost(state, nowMs);
  }
  return lost;
}

it('marks a committee without spare members as lost if replacements exist', () => {
  const state = createState(6);
  expect(isLost(state, [0, 1, 2, 3, 4, 5])).toBe(false);
  expect(isLost(state, [0, 1, 2, 4, 5])).toBe(true);
  expect(isLost(state, [0, 4, 5])).toBe(true);
  expect(isLost(state, [0, 5])).toBe(false);
  expect(isLost(createState(4), [0, 1, 2])).toBe(false);
});

it('shares a rejected seat with other replicas, until the candidate takes one', () => {
  const fleet = new LocalFleet({ routers: 4, committee: { size: 4, threshold: 2 }, random: randomBytes, nowMs: start });
  const { coordinator } = fleet;
  const [one, other] = [new MemberLiveness(start), new MemberLiveness(start)];
  one.recordPoll('router-0', start);
  one.recordRejectedSeat('router-0', coordinator.commit(startEpoch(coordinator.state, MINUTE_MS, start)).epoch);
  other.merge(one.serialize());
  expect(other.listRejectingCandidates(coordinator.state, start)).toEqual(['router-0']);
  coordinator.commit(startEpoch(coordinator.state, MINUTE_MS, start));
  fleet.members[0].work(coordinator, start);
  expect(other.listRejectingCandidates(coordinator.state, start)).toEqual([]);
});

it('ignores a rejection in an abandoned setup if the committee is full', () => {
  const fleet = new LocalFleet({ routers: 4, committee: { size: 4, threshold: 2 }, random: randomBytes, nowMs: start });
  fleet.startEpoch(start);
  const { state } = fleet.coordinator;
  const liveness = new MemberLiveness(start);
  liveness.recordPoll('router-0', start);
  liveness.recordRejectedSeat('router-0', fleet.coordinator.commit(startEpoch(state, MINUTE_MS, start)).epoch);
  expect(liveness.listRejectingCandidates(state, start)).toEqual(['router-0']);
  const view = { ...state.view, roster: { ...state.view.roster, version: state.view.roster.version + 1 } };
  expect(liveness.listRejectingCandidates({ ...state, view }, start)).toEqual([]);
});

it('reports when a member last polled and whether it is responsive', () => {
  const liveness = new MemberLiveness(start);
  liveness.recordPoll('router-0', start + MINUTE_MS);
  expect(liveness.get('router-0', start + 2 * MINUTE_MS)).toEqual({ lastMs: start + MINUTE_MS, isAnswering: true });
  expect(liveness.get('router-0', start + 9 * MINUTE_MS)).toEqual({ lastMs: start + MINUTE_MS, isAnswering: false });
  // A member that has not polled yet may still be starting.
  expect(liveness.get('router-1', start + MINUTE_MS)).toEqual({});
  expect(liveness.get('router-1', start + 3 * MINUTE_MS)).toEqual({ isAnswering: false });
});

it('counts only replacements that the policy allows to serve together', () => {
  expect(isLost(createState(6, { max_per_organisation: 1 }), [0, 1, 2, 4, 5])).toBe(false);
});

it('waits until every member has had time to poll', () => {
  expect(isLost(createState(6), [0, 1, 2, 4, 5], 2)).toBe(false);
});

it('includes members that poll other replicas', () => {
  const state = createState(6);
  const [one, other] = [new MemberLiveness(start), new MemberLiveness(start)];
  const nowMs = start + 5 * MINUTE_MS;
  for (const member of [0, 1]) one.recordPoll(`router-${member}`, nowMs);
  for (const member of [2, 3, 4, 5]) other.recordPoll(`router-${member}`, nowMs);
  expect(one.getStatistics(state, nowMs).answering).toBe(2);
  one.merge(other.serialize());
  other.merge(one.serialize());
  for (const liveness of [one, other])
    expect(liveness.getStatistics(state, nowMs)).toEqual({ seats: 4, answering: 4, quorum: 3 });
  const later = nowMs + 5 * MINUTE_MS;
  for (const member of [0, 4, 5, 1, 2]) one.recordPoll(`router-${member}`, later);
  expect(one.isCommitteeLost(state, later)).toBe(true);
  one.restartWindow(later);
  expect(one.isCommitteeLost(state, later)).toBe(false);
});

describe('when members poll but send no reports', () => {
  /** Sets up a closed round. The returned `check` lets some members report, then returns the committee's statistics. */
  function setUp() {
    const fleet = new LocalFleet({
      routers: 4,
      committee: { size: 4, threshold: 2 },
      random: randomBytes,
      nowMs: start,
    });
    fleet.startEpoch(start);
    const { state } = fleet.coordinator;
    const liveness = new MemberLiveness(start - 10 * MINUTE_MS);
    const announced = fleet.announce(plan, start);
    const open = fleet.coordinator.open(announced.key);
    for (const router of fleet.routers) {
      const round = router.check(open, start);
      router.send(fleet.coordinator, announced.key, router.build(round, new Float64Array(round.dimension), start));
    }
    fleet.coordinator.tick(start + 1000);
    const check = (seconds: number, reporting: number) => {
      const nowMs = start + 1000 * seconds;
      for (const { identity } of fleet.members) liveness.recordPoll(identity.id, nowMs);
      for (const member of fleet.members.slice(0, reporting)) member.work(fleet.coordinator, nowMs);
      liveness.updateIdleMembers(state, nowMs);
      return { ...liveness.getStatistics(state, nowMs), lost: liveness.isCommitteeLost(state, nowMs) };
    };
    const phase = () => state.rounds.get(announced.key)?.phase;
    const startEpoch = (seconds: number) => fleet.startEpoch(start + 1000 * seconds);
    return { check, phase, startEpoch, tick: (seconds: number) => fleet.coordinator.tick(start + 1000 * seconds) };
  }

  it('marks them idle after 30 seconds and requests a new epoch', () => {
    const { check } = setUp();
    expect(check(5, 2)).toEqual({ seats: 4, answering: 4, quorum: 3, lost: false });
    expect(check(20, 2)).toMatchObject({ answering: 4, lost: false });
    expect(check(40, 2)).toMatchObject({ answering: 2, lost: true });
  });

  it('clears their idle state in the next epoch', () => {
    const { check, startEpoch } = setUp();
    check(5, 2);
    expect(check(40, 2).lost).toBe(true);
    startEpoch(41);
    expect(check(45, 2)).toEqual({ seats: 4, answering: 4, quorum: 3, lost: false });
    expect(check(300, 2)).toMatchObject({ answering: 4, lost: false });
  });

  it('ignores members whose report the round did not need', () => {
    const { check, phase, tick } = setUp();
    check(2, 0);
    // Three members can decide and open the round, so it finishes before the fourth reports.
    for (let second = 3; second < 25 && phase() !== 'published'; second++) {
      check(second, 3);
      tick(second);
    }
    expect(phase()).toBe('published');
    expect(check(86_400, 0)).toMatchObject({ answering: 4, lost: false });
  });

  it('counts them again once they report', () => {
    const { check } = setUp();
    check(5, 2);
    check(40, 2);
    expect(check(41, 4)).toMatchObject({ answering: 4, lost: false });
  });
});
