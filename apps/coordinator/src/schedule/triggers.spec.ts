import { randomBytes } from 'node:crypto';
import { createTasks } from '@secagg/fixtures/tasks';
import { Changes } from '@secagg/http/changes';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type SecaggError } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { memoryJournal } from '../../test/support/memory-journal';
import { type Trigger } from '../cluster-config';
import { type RuntimeState } from '../state/runtime-state';
import { WaitingRouters } from '../fleet/waiting-routers';
import { type Interval, type Deferral } from './next-round';
import { createAnnouncementStep, RoundTriggers } from './start-rounds';
import { getActiveDuration } from '../planning/duration';
import { signPairs } from '../../test/support/signed-pairs';

const start = Date.UTC(2026, 0, 1);

const every = (everyMs: number, maxSkippedIntervals = 0): Interval => ({
  kind: 'interval',
  everyMs,
  maxSkippedIntervals,
  spreadBudget: true,
});

function setUp(trigger: Trigger, withEpoch = true) {
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: start,
    ...signPairs({ unsafe_no_noise: true }),
    limits: { unsafeNoNoise: true },
  });
  if (withEpoch) fleet.startEpoch(start);
  const clock = { now: start };
  const { state, context } = fleet.coordinator;
  const journal = memoryJournal(state);
  const runtime = { journal, context, tasks: createTasks(), changes: new Changes(), now: () => clock.now } as Pick<
    RuntimeState,
    'journal' | 'context' | 'tasks' | 'changes' | 'now'
  > as RuntimeState;
  const waiting = new WaitingRouters();
  const refusals: SecaggError[] = [];
  const told: (Deferral['reason'] | undefined)[] = [];
  const configured = {
    cluster: fleet.cluster,
    keys: ['m:t'],
    fields: defaultFields(),
    maxRequestsPerRouter: 10,
    minParticipantsPerGroup: 2,
    maxParticipants: 8,
    privacy: { unit: 'request' as const, rho: 'unsafe-none' as const, assumedColluders: 0, deltaInverse: 1_000_000 },
    sendDelayMs: 0,
    durationMs: 1000,
  };
  // Signed pairs extend a round, so shorten the plan until its rounds last exactly one second.
  const plan = { ...configured, durationMs: 2000 - getActiveDuration(state.view, configured) };
  // A cluster's first round waits for its routers.
  const leaves = trigger.kind === 'interval' ? ['a', 'b'].map((id) => waiting.enter(fleet.cluster, id)) : [];
  journal.onEvent(({ type }) => {
    if (type === 'round-announced') for (const leave of leaves.splice(0)) leave();
  });
  const triggers = new RoundTriggers(
    runtime,
    [{ plan, trigger }],
    waiting,
    (_cluster, problem) => refusals.push(problem),
    (_cluster, found) => told.push(found?.reason),
  );
  /** Advances the clock, closes overdue rounds, runs the triggers, and returns the highest round number. */
  const check = async (atMs: number): Promise<number> => {
    clock.now = start + atMs;
    fleet.coordinator.tick(clock.now);
    triggers.check();
    await new Promise((resolve) => setImmediate(resolve));
    return state.latestRound.get(fleet.cluster) ?? 0;
  };
  const cluster = fleet.cluster;
  /** Announces a round as a forced operator request would. */
  const announce = (atMs: number) => fleet.announce(configured, start + atMs);
  const next = () => triggers.next(fleet.cluster);
  const startElsewhere = () => journal.commit(createAnnouncementStep(runtime, plan));
  const waits = () => [...(next()?.waitsFor ?? [])];
  return {
    fleet,
    plan,
    journal,
    told,
    next,
    waits,
    startElsewhere,
    check,
    announce,
    waiting,
    refusals,
    cluster,
    state,
    withEpoch: () => fleet.startEpoch(start),
  };
}

describe('RoundTriggers', () => {
  it('starts one round per interval, without overlap', async () => {
    const { check } = setUp(every(3000));
    expect(await check(0)).toBe(1);
    expect(await check(2999)).toBe(1);
    expect(await check(3000)).toBe(2);
    const short = setUp(every(100));
    expect(await short.check(0)).toBe(1);
    expect(await short.check(999)).toBe(1);
    expect(await short.check(1000)).toBe(2);
  });

  it("starts no round while an operator's round is open", async () => {
    const { check, announce } = setUp(every(3000));
    announce(0);
    expect(await check(0)).toBe(1);
    expect(await check(500)).toBe(1);
    announce(900);
    // The first round has closed and the second is open until 1900. The interval counts from the second.
    expect(await check(1500)).toBe(2);
    expect(await check(3899)).toBe(2);
    announce(3890);
    expect(await check(4500)).toBe(3);
    expect(await check(6890)).toBe(4);
  });

  it('ignores announcements and failures from when the clock was ahead', async () => {
    const hours = 2 * 3_600_000;
    const { check } = setUp(every(3000));
    expect(await check(hours)).toBe(1);
    expect(await check(0)).toBe(2);
    expect(await check(2999)).toBe(2);
    const refused = setUp(every(3000), false);
    await refused.check(hours);
    expect(refused.refusals).toHaveLength(1);
    refused.withEpoch();
    expect(await refused.check(0)).toBe(1);
  });

  it('starts a rate-limited round when enough routers are waiting', async () => {
    const { check, waiting, cluster } = setUp({ kind: 'waiting', routers: 2, atMostEveryMs: 5000 });
    waiting.enter(cluster, 'router-0');
    waiting.enter(cluster, 'router-0');
    expect(await check(0)).toBe(0);
    const leave = waiting.enter(cluster, 'router-1');
    expect(await check(100)).toBe(1);
    expect(await check(5099)).toBe(1);
    leave();
    expect(await check(5100)).toBe(1);
    waiting.enter(cluster, 'router-2');
    expect(await check(5200)).toBe(2);
  });

  it('never starts a round for a manual trigger', async () => {
    const { check, waiting, cluster } = setUp({ kind: 'manual' });
    waiting.enter(cluster, 'router-0');
    expect(await check(1e9)).toBe(0);
  });

  it('reports a repeated start failure only once', async () => {
    const { check, refusals, cluster, state } = setUp(every(100), false);
    for (let ms = 0; ms < 5000; ms += 100) expect(await check(ms)).toBe(0);
    expect(refusals.map(({ code }) => code)).toEqual(['committee_unavailable']);
    expect(state.rounds.has(roundKey(cluster, 1))).toBe(false);
  });

  it('clears a start failure once the round is started elsewhere', async () => {
    const { check, startElsewhere, waits, withEpoch } = setUp(every(100_000), false);
    await check(0);
    withEpoch();
    expect(waits()).toEqual(['committee']);
    await startElsewhere();
    expect(waits()).toEqual(['contributions']);
    await check(2000);
    expect(waits()).toEqual(['votes', 'interval']);
  });

  it('measures the interval from a round that has left memory', async () => {
    const { check, fleet, journal } = setUp(every(3000));
    expect(await check(0)).toBe(1);
    await check(1500);
    await journal.commit(() => ({
      events: [{ type: 'round-released', key: roundKey(fleet.cluster, 1) }],
      reply: undefined,
    }));
    expect(await check(2999)).toBe(1);
    expect(await check(3000)).toBe(2);
  });

  it('retries within minutes until the first usable result', async () => {
    const minute = 60_000;
    const { check, fleet, next, told, state } = setUp(every(6 * 60 * minute, 3));
    const observed = { model: 'm', task: 'general', success: true, latency_s: 1 };
    const roundAt = async (atMs: number, requests: number): Promise<number> => {
      const before = state.latestRound.get(fleet.cluster) ?? 0;
      if (before > 0) expect(await check(atMs - 1)).toBe(before);
      const round = await check(atMs);
      expect(round).toBe(before + 1);
      const key = roundKey(fleet.cluster, round);
      const open = fleet.coordinator.open(key);
      for (const router of fleet.routers) {
        const checked = router.check(open, start + atMs);
        const { vector } = accumulate(checked.config.layout, Array<typeof observed>(requests).fill(observed));
        router.send(fleet.coordinator, key, router.build(checked, vector, start + atMs));
      }
      runCommittee(fleet.coordinator, fleet.members, start + atMs + 1000);
      return ((next()?.atMs ?? 0) - start - atMs) / minute;
    };
    expect(await roundAt(0, 0)).toBe(5);
    expect(await roundAt(5 * minute, 0)).toBe(10);
    expect(await roundAt(15 * minute, 0)).toBe(20);
    expect(await roundAt(35 * minute, 10)).toBe(360);
    expect(await roundAt(395 * minute, 0)).toBe(720);
    await check(396 * minute);
    expect(told).toEqual(['all_withheld']);
  });

  it('defers rounds without participants until routers arrive', async () => {
    const { check, fleet, told, next, waiting, cluster } = setUp(every(100_000, 3));
    const over = async (atMs: number) => {
      await check(atMs + 1000);
      for (const later of [2000, 20_000]) runCommittee(fleet.coordinator, fleet.members, start + atMs + later);
    };
    expect(await check(0)).toBe(1);
    await over(0);
    expect(await check(100_000)).toBe(1);
    expect(next()).toMatchObject({ atMs: start + 200_000, deferral: { reason: 'too_few_routers', intervals: 1 } });
    expect(await check(199_999)).toBe(1);
    expect(await check(200_000)).toBe(2);
    await over(200_000);
    expect(await check(599_999)).toBe(2);
    expect(told).toEqual(['too_few_routers']);
    waiting.enter(cluster, 'router-0');
    waiting.enter(cluster, 'router-1');
    expect(await check(599_999)).toBe(3);
    await over(599_999);
    // These routers waited but did not contribute, so their presence no longer triggers a round.
    expect(await check(599_999 + 399_999)).toBe(3);
    expect(await check(599_999 + 400_000)).toBe(4);
    expect(told).toEqual(['too_few_routers', undefined, 'too_few_routers']);
  });
});

it('announces no minimum that the nodes would decline', () => {
  const { fleet, plan } = setUp({ kind: 'manual' });
  const { state, context } = fleet.coordinator;
  const announce = (minParticipantsPerGroup: number) => () =>
    createAnnouncementStep({ context, now: () => start }, { ...plan, minParticipantsPerGroup })(state);
  expect(announce(4)).not.toThrow();
  expect(announce(5)).toThrow('a round needs 5 routers, but the cluster has only 4');
});
