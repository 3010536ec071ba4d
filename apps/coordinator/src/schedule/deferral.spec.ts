import { randomBytes } from 'node:crypto';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { clusterLedger } from '@secagg/protocol/internal/core/coordinator/ledger';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { coordinatorRole } from '@secagg/protocol/internal/core/coordinator/role';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type ClusterPolicy } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type ClusterPlan } from '../cluster-config';
import { type Interval, nextDue, type Deferral, findDeferral } from './next-round';

const start = Date.UTC(2026, 0, 1);
const HOUR = 3_600_000;
const hourly: Interval = { kind: 'interval', everyMs: HOUR, maxSkippedIntervals: 3, spreadBudget: true };

const MINUTE = 60_000;

/** The outcome that a simulated round should have. */
type Scenario = 'useful' | 'idle' | 'nobody' | 'committee away';

function setUp(privacy: Partial<ClusterPlan['privacy']> = {}, policy: Partial<ClusterPolicy> = {}) {
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: start,
    cluster: { unsafe_no_noise: true, ...policy },
    limits: { unsafeNoNoise: true },
  });
  fleet.startEpoch(start);
  const plan: ClusterPlan = {
    cluster: fleet.cluster,
    keys: ['m:t'],
    fields: defaultFields(),
    maxRequestsPerRouter: 1000,
    minParticipantsPerGroup: 2,
    maxParticipants: 8,
    privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1_000_000, ...privacy },
    sendDelayMs: 0,
    durationMs: 1000,
  };
  const { state } = fleet.coordinator;
  let lastMs = 0;
  /** Runs one round to completion. */
  const round = (story: Scenario, atMs: number): void => {
    lastMs = start + atMs;
    const { rho } = plan.privacy;
    const { key, config } = fleet.announce({ ...plan, privacy: { ...plan.privacy, rho: rho as number } }, lastMs);
    const open = fleet.coordinator.open(key);
    const requests = story === 'useful' ? 900 : 0;
    const seen = Array.from({ length: requests }, () => ({ model: 'm', task: 't', success: true, latency_s: 1 }));
    for (const router of story === 'nobody' ? [] : fleet.routers) {
      const bytes = router.build(router.check(open, lastMs), accumulate(config.layout, seen).vector, lastMs);
      router.send(fleet.coordinator, key, bytes);
    }
    if (story === 'committee away') fleet.coordinator.tick(lastMs + 1000 + 61_000);
    if (story === 'committee away') fleet.coordinator.tick(lastMs + 1000 + 200_000);
    else runCommittee(fleet.coordinator, fleet.members, lastMs + 1000);
    // If there are too few reports, members are asked to abort only after a delay.
    if (story === 'nobody') runCommittee(fleet.coordinator, fleet.members, lastMs + 1000 + 20_000);
    fleet.forget(key);
  };
  const found = (
    interval: Interval = hourly,
    waiting: { now: number; atAnnouncement: number | undefined } = { now: 0, atAnnouncement: 0 },
    nowMs = lastMs + HOUR,
  ): Deferral | undefined => findDeferral(state, plan, interval, { lastMs, waiting, nowMs });
  const hours = (interval?: Interval): number => ((found(interval)?.untilMs ?? lastMs + HOUR) - lastMs) / HOUR;
  return { fleet, state, plan, round, found, hours };
}

it('defers nothing before the first round or after a usable one', () => {
  const { round, found } = setUp();
  expect(found()).toBeUndefined();
  round('useful', 0);
  expect(found()).toBeUndefined();
});

it.each<[Scenario, Deferral['reason']]>([
  ['idle', 'all_withheld'],
  ['nobody', 'too_few_routers'],
  ['committee away', 'no_decision'],
])('backs off exponentially after %s rounds until one is usable', (story, reason) => {
  const { round, found, hours } = setUp();
  round('useful', 0);
  const spacings = Array.from({ length: 5 }, (_, i) => {
    round(story, (i + 1) * 10 * HOUR);
    expect(found()?.reason).toBe(reason);
    return hours();
  });
  expect(spacings).toEqual([2, 4, 4, 4, 4]);
  expect(hours({ ...hourly, maxSkippedIntervals: 20 })).toBe(21);
  expect(hours({ ...hourly, maxSkippedIntervals: 1 })).toBe(2);
  expect(hours({ ...hourly, maxSkippedIntervals: 0 })).toBe(1);
  round('useful', 60 * HOUR);
  expect(found()).toBeUndefined();
});

describe('with daily rounds', () => {
  const daily = { ...hourly, everyMs: 24 * HOUR };

  function listDelays(periodHours: number, why: 'no_decision' | 'too_few_routers'): number[] {
    const layout = createSignedLayout();
    const { state, plan } = setUp({}, { periods: { min_ms: periodHours * HOUR }, layout, privacy_units: ['request'] });
    const situation = { lastMs: start, waiting: { now: 0, atAnnouncement: 0 }, nowMs: start + MINUTE };
    return [1, 2, 3].map((fruitless) => {
      const past = { ...pastRounds(state, plan.cluster), awaitsFirstResult: undefined, fruitless, why };
      state.pastRounds.set(plan.cluster, past);
      return (nextDue(state, plan, daily, situation).atMs - start) / HOUR;
    });
  }

  it.each(['no_decision', 'too_few_routers'] as const)('waits at most a day after rounds with %s', (why) =>
    expect(listDelays(6, why)).toEqual([12, 24, 24]),
  );

  it('backs off in days if the signed period is a day', () =>
    expect(listDelays(24, 'no_decision')).toEqual([48, 96, 96]));
});

it('caps the delay after any number of unproductive rounds', () => {
  const { state, plan, hours } = setUp();
  state.pastRounds.set(plan.cluster, {
    ...pastRounds(state, plan.cluster),
    ended: 5000,
    fruitless: 5000,
    why: 'all_withheld',
  });
  expect(hours({ ...hourly, maxSkippedIntervals: 1000 })).toBe(1001);
});

it('stops early rounds after spending a tenth of the budget', () => {
  const rho = epsilonToRho(1, 1e-6);
  const policy = { budget_rho_units: rhoToBudgetUnits(epsilonToRho(8, 1e-6)), budget_window_days: 30 };
  const { round, state, plan } = setUp({ rho }, policy);
  const about = (lastMs: number) => ({ lastMs, waiting: { now: 4, atAnnouncement: 4 }, nowMs: lastMs + MINUTE });
  let atMs = start;
  let spent: number;
  for (let rounds = 1; ; rounds++) {
    round('idle', atMs - start);
    const { settled } = clusterLedger(state, plan.cluster);
    spent = [...settled.values()].reduce((sum, { units }) => sum + units, 0) / policy.budget_rho_units;
    const due = nextDue(state, plan, { ...hourly, everyMs: 30 * 24 * HOUR }, about(atMs));
    if (due.atMs - atMs >= 24 * HOUR) break;
    expect(due).toEqual({ atMs: atMs + 5 * MINUTE * 2 ** (rounds - 1) });
    expect(spent).toBeLessThan(0.1);
    atMs = due.atMs;
  }
  expect(spent).toBeGreaterThanOrEqual(0.1);
  expect(spent).toBeLessThan(0.13);
});

it('retries only if enough new routers are waiting', () => {
  const { round, found } = setUp();
  round('nobody', 0);
  expect(found(hourly, { now: 1, atAnnouncement: 0 })?.detail).toContain('2 needed, 1 waiting');
  expect(found(hourly, { now: 2, atAnnouncement: 1 })).toBeUndefined();
  expect(found(hourly, { now: 2, atAnnouncement: undefined })).toBeUndefined();
  expect(found(hourly, { now: 4, atAnnouncement: 2 })?.reason).toBe('too_few_routers');
});

it('ignores waiting routers if the last result was fully withheld', () => {
  const { round, found } = setUp();
  round('idle', 0);
  expect(found(hourly, { now: 4, atAnnouncement: 0 })?.reason).toBe('all_withheld');
});

it('defers only if the counts are too small for the noise', () => {
  const rho = epsilonToRho(0.05, 1e-6);
  const noisy = setUp({ rho });
  noisy.round('idle', 0);
  expect(noisy.found()?.reason).toBe('all_withheld');
  noisy.round('useful', 10 * HOUR);
  expect(noisy.found()).toBeUndefined();
});

it('restores the backoff from a snapshot and replayed events', () => {
  const { fleet, state, round, found } = setUp();
  const events: Parameters<typeof fleet.coordinator.onEvent>[0][] = [];
  fleet.coordinator.onEvent = (event) => void events.push(event);
  round('useful', 0);
  round('idle', HOUR);
  round('idle', 3 * HOUR);
  const before = pastRounds(state, fleet.cluster);
  expect(before).toMatchObject({ announced: 3, ended: 3, fruitless: 2, why: 'all_withheld' });
  expect(before.announcedAtMs).toBe(start + 3 * HOUR);
  const role = coordinatorRole(fleet.authority.publicKey);
  const snapshot = encodeCanonical(role.snapshot(state));
  state.pastRounds.clear();
  role.restore(decodeCanonical(snapshot), state);
  fleet.coordinator.commit({ events: [...events], reply: undefined });
  expect(pastRounds(state, fleet.cluster)).toEqual(before);
  expect(found()?.intervals).toBe(3);
});

describe('when the budget cannot cover one round per interval', () => {
  const cost = epsilonToRho(0.5, 1e-6);
  const policy = { budget_rho_units: rhoToBudgetUnits(epsilonToRho(8, 1e-6)), budget_window_days: 30 };

  /** Returns the hours between consecutive rounds over the given number of days. */
  function spacings(days: number, interval = hourly): number[] {
    const { found, round, plan } = setUp({ rho: cost }, policy);
    const all: number[] = [];
    for (let at = 0; at < days * 24 * HOUR;) {
      round('useful', at);
      const due = (found(interval)?.untilMs ?? start + at + HOUR) - start;
      expect(due).toBeGreaterThan(at);
      all.push((due - at) / HOUR);
      at = due;
    }
    expect(plan.privacy.rho).toBe(cost);
    return all;
  }

  it('spreads rounds over the window', () => {
    const { found, round } = setUp({ rho: cost }, policy);
    round('useful', 0);
    expect(found()).toMatchObject({ reason: 'budget', detail: expect.stringMatching(/covers \d+ more rounds/) });
    const hours = spacings(6);
    // Four routers contribute and the minimum is two, so each round costs about half of the planned amount.
    for (const each of hours) expect(each).toBeGreaterThan(1.5);
    for (const each of hours) expect(each).toBeLessThan(5);
  });

  it("estimates the remaining rounds from the last round's cost", () => {
    const { found, round, state, fleet } = setUp({ rho: cost }, policy);
    round('useful', 0);
    const [{ units }] = clusterLedger(state, fleet.cluster).settled.values();
    // The final round must fit its full worst-case charge.
    const left = policy.budget_rho_units - units;
    const fits = Array.from({ length: 1000 }, (_, i) => i).filter((i) => i * units + rhoToBudgetUnits(cost) <= left);
    expect(units).toBeLessThan(0.6 * rhoToBudgetUnits(cost));
    expect(found()?.detail).toContain(`covers ${fits.length} more rounds`);
  });

  it('keeps the interval if spreadBudget is false', () => {
    expect(spacings(0.5, { ...hourly, spreadBudget: false })).toEqual(Array.from({ length: 12 }, () => 1));
  });

  it.each<[string, Partial<ClusterPlan['privacy']>, Partial<ClusterPolicy>, Interval]>([
    ['a schedule that fits', { rho: cost }, policy, { ...hourly, everyMs: 6 * HOUR }],
    ['a lifetime budget', { rho: cost }, { ...policy, budget_window_days: 0 }, hourly],
    [
      'a per-request budget',
      { rho: cost },
      { ...policy, budget_protects: 'event', privacy_units: ['request'] },
      hourly,
    ],
    ['no noise', {}, policy, hourly],
  ])('defers nothing with %s', (_, privacy, terms, interval) => {
    const { round, found } = setUp(privacy, terms);
    round('useful', 0);
    expect(found(interval)).toBeUndefined();
  });

  it('defers nothing for an infeasible plan', () => {
    const { found, plan, state } = setUp({ rho: cost }, policy);
    const broken = { ...plan, privacy: { ...plan.privacy, assumedColluders: 2 } };
    const about = { lastMs: start, waiting: { now: 0, atAnnouncement: 0 }, nowMs: start + HOUR };
    expect(findDeferral(state, broken, hourly, about)).toBeUndefined();
    expect(found()).toBeUndefined();
  });
});

describe('a cluster that watches models', () => {
  const watch = { models: ['a', 'b'] };

  it('stays on its schedule after rounds without a usable result', () => {
    const { round, state, plan } = setUp();
    for (const [i, story] of (['idle', 'idle', 'useful', 'idle', 'idle', 'nobody'] as const).entries()) {
      round(story, i * HOUR);
      const lastMs = start + i * HOUR;
      const situation = { lastMs, nowMs: lastMs + MINUTE, waiting: { now: 0, atAnnouncement: 0 } };
      expect(nextDue(state, { ...plan, watch }, hourly, situation)).toEqual({ atMs: lastMs + HOUR });
    }
  });
});
