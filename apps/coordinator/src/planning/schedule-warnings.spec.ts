import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type ClusterPolicy } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type ClusterPlan, type Trigger } from '../cluster-config';
import { configSchema } from '../config';
import { scheduleWarnings } from './plan-problems';
import { signPairs } from '../../test/support/signed-pairs';

const rho = (epsilon: number) => epsilonToRho(epsilon, 1e-6);
const every = (everyMs: number): Trigger => ({ kind: 'interval', everyMs, maxSkippedIntervals: 3, spreadBudget: true });
const hourly = every(3_600_000);
const half: ClusterPlan['privacy'] = { unit: 'request', rho: rho(0.5), assumedColluders: 1, deltaInverse: 1_000_000 };

/** Returns the schedule warnings under a policy with a budget of epsilon 8 per 30 days. */
function warnings(
  privacy: Partial<ClusterPlan['privacy']>,
  {
    trigger = hourly,
    policy = {},
    least = 4,
  }: { trigger?: Trigger; policy?: Partial<ClusterPolicy>; least?: number } = {},
): string[] {
  const { coordinator, cluster } = new LocalFleet({
    routers: 5,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: Date.UTC(2026, 0, 1),
    ...signPairs({ budget_rho_units: rhoToBudgetUnits(rho(8)), ...policy }),
  });
  const plan: ClusterPlan = {
    cluster,
    keys: ['m:a', 'm:b'],
    fields: defaultFields(),
    maxRequestsPerRouter: 100,
    minParticipantsPerGroup: least,
    maxParticipants: 100,
    privacy: { ...half, ...privacy },
    sendDelayMs: 0,
    durationMs: 1000,
  };
  return scheduleWarnings(coordinator.state, { plan, trigger });
}

it('warns if the budget cannot cover the schedule, and suggests alternatives', () => {
  const [text, ...others] = warnings({});
  expect(text).toContain('the budget covers 158 of 744 rounds');
  expect(text).toContain('`event`');
  expect(others).toEqual([]);
  expect(warnings({ rho: { kind: 'fixed', units: rhoToBudgetUnits(rho(0.5)) } })).toEqual([text]);
});

it.each<[string, Parameters<typeof warnings>]>([
  ['manual rounds', [{}, { trigger: { kind: 'manual' } }]],
  ['a longer interval', [{}, { trigger: every(5 * 3_600_000) }]],
  ['a smaller epsilon', [{ rho: rho(0.2) }]],
  ['rounds without noise', [{ rho: 'unsafe-none' }]],
  ['a horizon that covers the window', [{ rho: { kind: 'horizon', rounds: 744 } }]],
  ['a decay allocation', [{ rho: { kind: 'decay', numerator: 1, denominator: 100 } }]],
  ['a per-request budget', [{}, { policy: { budget_protects: 'event' } }]],
])('gives no warning for %s', (_, args) => expect(warnings(...args)).toEqual([]));

it('warns if a waiting trigger could exceed the budget', () =>
  expect(warnings({}, { trigger: { kind: 'waiting', routers: 4, atMostEveryMs: 0 } })).toEqual([
    expect.stringMatching(/^at the highest rate that the trigger allows: .* covers 158 of/),
  ]));

it('warns if a horizon is shorter than the window', () => {
  expect(warnings({ rho: { kind: 'horizon', rounds: 743 } })).toEqual([
    'the `horizon` allocation covers 743 rounds, but the schedule has 744 per window; ' +
      'rounds will be rejected 31 days after the first',
  ]);
  expect(warnings({ rho: { kind: 'horizon', rounds: 48 } }, { policy: { budget_window_days: 0 } })).toEqual([
    expect.stringContaining('an unlimited number; rounds will be rejected 2 days after the first'),
  ]);
});

it('warns about an allocation under a per-request budget', () =>
  expect(warnings({ rho: { kind: 'horizon', rounds: 744 } }, { policy: { budget_protects: 'event' } })).toEqual([
    expect.stringContaining('the `horizon` allocation has nothing to spread'),
  ]));

it('warns if there are too few routers or no honest ones', () => {
  expect(warnings({ rho: rho(0.2) }, { least: 6 })).toEqual([
    'a round needs 6 routers, but the cluster has only 5, so no round can produce a result',
  ]);
  expect(warnings({ rho: rho(0.2) }, { least: 2, policy: { members: ['router-0', 'stranger'] as never } })).toEqual([
    'a round needs 2 routers, but the cluster has only 1, so no round can produce a result',
  ]);
  expect(warnings({ assumedColluders: 4 })).toEqual([expect.stringContaining('cannot plan a round')]);
});

it('warns if one round costs more than the whole budget', () =>
  expect(warnings({ rho: rho(9) })).toEqual([
    expect.stringMatching(/rounds cost epsilon 8 .* instead of the planned epsilon 9/),
    expect.stringContaining('the budget covers 1 of 744 rounds'),
  ]));

it('gives no warning for the example in the set-up guide', () => {
  const text = readFileSync(join(__dirname, '../../../../docs/reference/fleet.md'), 'utf8');
  // The example's policy has the default budget.
  expect(text).toMatch(/fleet init demo --cluster eu --models \S+ \\\n +--candidates \S+\n/);
  const sample = /^ {4}\{\n {6}"dataDir"[^]*?^ {4}\}$/m.exec(text)?.[0] ?? '';
  const cluster = 'ab'.repeat(32);
  const [{ plan, trigger }] = configSchema.parse(JSON.parse(sample.replace('<hash>', cluster))).clusters;
  expect(trigger.kind).toBe('interval');
  expect(warnings(plan.privacy, { trigger, least: plan.minParticipantsPerGroup })).toEqual([]);
});
