import { randomBytes } from 'node:crypto';
import { createTasks } from '@secagg/fixtures/tasks';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { coordinatorRole } from '@secagg/protocol/internal/core/coordinator/role';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { memoryJournal } from '../../test/support/memory-journal';
import { cluster } from '../cluster-config';
import { WaitingRouters } from '../fleet/waiting-routers';
import { type RuntimeState } from '../state/runtime-state';
import { scheduleWarnings } from '../planning/plan-problems';
import { RoundTriggers } from './start-rounds';

const START_MS = Date.UTC(2026, 0, 1);

/** Plans two rounds of three seconds for four nodes, of which one is absent. */
function setUp(trigger: object) {
  const fleet = new LocalFleet({
    routers: 3,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: START_MS,
    cluster: { budget_window_days: 0 },
    limits: { privacyUnit: 'router' },
  });
  fleet.startEpoch(START_MS);
  const { coordinator } = fleet;
  const { state, context } = coordinator;
  const configured = cluster.parse({
    cluster: fleet.cluster,
    vector: { length: 2, l2Bound: 1 },
    minParticipantsPerGroup: 3,
    maxParticipants: 4,
    privacy: { epsilon: 1 },
    sendDelayMs: 0,
    durationMs: 3000,
    maxRounds: 2,
    trigger,
  });
  let nowMs = START_MS;
  const runtime = { journal: memoryJournal(state), tasks: createTasks(), context, now: () => nowMs } as RuntimeState;
  const waiting = new WaitingRouters();
  waiting.enter(fleet.cluster, 'router-0');
  const createTriggers = () => new RoundTriggers(runtime, [configured], waiting, () => undefined);
  let triggers = createTriggers();
  return {
    fleet,
    configured,
    /** Runs the triggers at the given time, lets the nodes contribute to a new round, and returns the latest round. */
    check: async (atMs: number, routers = fleet.routers): Promise<number> => {
      nowMs = START_MS + atMs;
      const before = pastRounds(state, fleet.cluster).announced;
      coordinator.tick(nowMs);
      triggers.check();
      await new Promise((resolve) => setImmediate(resolve));
      const { announced } = pastRounds(state, fleet.cluster);
      const key = roundKey(fleet.cluster, announced);
      for (const router of announced > before ? routers : [])
        router.send(
          coordinator,
          key,
          router.build(router.check(coordinator.open(key), nowMs), new Float64Array(2), nowMs),
        );
      return announced;
    },
    finish: (atMs: number) => runCommittee(coordinator, fleet.members, START_MS + atMs),
    restart: (atMs: number): void => {
      nowMs = START_MS + atMs;
      triggers = createTriggers();
    },
  };
}

describe.each([
  { kind: 'interval', everyMs: 1000, maxSkippedIntervals: 0 },
  { kind: 'waiting', routers: 1, atMostEveryMs: 1000 },
])('with the trigger $kind and an absent node', (trigger) => {
  it('counts the interval from the publication of the previous result', async () => {
    const { check, finish } = setUp(trigger);
    expect([await check(0), await check(3000), await check(4500)]).toEqual([1, 1, 1]);
    finish(5000);
    expect([await check(5999), await check(6000)]).toEqual([1, 2]);
  });

  it('continues if a decided round cannot be opened', async () => {
    const { check, fleet } = setUp(trigger);
    await check(0);
    await check(3000);
    const round = fleet.coordinator.state.rounds.get(roundKey(fleet.cluster, 1));
    for (let step = 0; step < 5 && !round?.decision; step++) {
      fleet.members[0].work(fleet.coordinator, START_MS + 3000);
      await check(3000);
    }
    expect(round?.phase).toBe('answering');
    expect([await check(600_000), await check(604_000)]).toEqual([1, 2]);
  });

  it('gives nodes one interval to reconnect after a restart', async () => {
    const { check, finish, restart } = setUp(trigger);
    await check(0);
    finish(3000);
    restart(20_000);
    expect([await check(20_999), await check(21_000)]).toEqual([1, 2]);
  });

  it('stops after the planned results, not counting an aborted round', async () => {
    const { check, finish } = setUp(trigger);
    const rounds = [await check(0, [])];
    for (const atMs of [10_000, 20_000, 30_000, 40_000]) {
      finish(atMs - 5000);
      rounds.push(await check(atMs));
    }
    expect(rounds).toEqual([1, 2, 3, 3, 3]);
  });

  it('counts a result once if its event is applied again', async () => {
    const { check, finish, fleet } = setUp(trigger);
    await check(0);
    finish(3000);
    const event = { type: 'round-published', key: roundKey(fleet.cluster, 1), sums: [] } as const;
    coordinatorRole(fleet.view.authorityKey).evolve(fleet.coordinator.state, event);
    expect(await check(4000)).toBe(2);
  });

  it('warns about a lifetime budget only if the schedule outlasts it', () => {
    const { fleet, configured } = setUp(trigger);
    const unlimited = { ...configured, plan: { ...configured.plan, maxRounds: undefined } };
    expect(scheduleWarnings(fleet.coordinator.state, configured)).toEqual([]);
    expect(scheduleWarnings(fleet.coordinator.state, unlimited)).toEqual([expect.stringContaining('lifetime')]);
  });
});
