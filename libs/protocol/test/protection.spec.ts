/**
 * A router's ledger enforces the stricter of the policy and the router's own limits (docs/design/protocol.md,
 * "Privacy cost and ledger").
 */
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { type ClusterPolicy } from '@secagg/schema';
import {
  breaksPromise,
  clusterBudget,
  effectiveBudget,
  protectionStatement,
  type RouterLimits,
} from '../src/core/round/budget';
import { worstCaseUnits } from '../src/core/round/privacy';
import { contribute } from '../src/core/router/contribute';
import { evolveRouter, routerRole } from '../src/core/router/role';
import { type RouterState } from '../src/core/router/state';
import { catchCode, now, plan, quietFleet, random, Scenario } from './support/scenario';

const limits: Parameters<typeof effectiveBudget>[0] = {
  privacyUnit: 'request',
  maxRoundRhoUnits: 70,
  budget: { units: 500, window: { days: 7 } },
};
const policy = { max_round_rho_units: 60, budget_rho_units: 400, budget_window_days: 30 } as ClusterPolicy;

describe("a router's effective budget", () => {
  it('uses `window` protection unless both policy and router select `event`', () => {
    const window = { units: 400, window: { days: 30 }, protects: 'window' };
    expect(effectiveBudget(limits, policy)).toEqual(window);
    expect(effectiveBudget({ ...limits, budgetProtects: 'event' }, policy)).toEqual(window);
    expect(effectiveBudget({ ...limits, budgetProtects: 'event' }, { ...policy, budget_protects: 'window' })).toEqual(
      window,
    );
    expect(effectiveBudget(limits, { ...policy, budget_protects: 'event' })).toEqual(window);
  });

  it('is the smallest round limit or budget under `event` protection', () => {
    const event = (own: Partial<RouterLimits>, theirs: Partial<ClusterPolicy>) =>
      effectiveBudget(
        { ...limits, budgetProtects: 'event', ...own },
        { ...policy, budget_protects: 'event', ...theirs },
      );
    expect(event({}, {})).toEqual({ units: 60, window: { days: 30 }, protects: 'event' });
    expect(event({ maxRoundRhoUnits: 50 }, { budget_window_days: 0 })).toEqual({
      units: 50,
      window: 'lifetime',
      protects: 'event',
    });
    expect(event({}, { budget_rho_units: 10 }).units).toBe(10);
    expect(event({ budget: { units: 5, window: 'lifetime' } }, {})).toMatchObject({ units: 5, window: 'lifetime' });
  });

  it('always uses `window` protection for unit `router`', () =>
    expect(
      effectiveBudget(
        { ...limits, privacyUnit: 'router', budgetProtects: 'event' },
        { ...policy, budget_protects: 'event' },
      ),
    ).toEqual({ units: 400, window: { days: 30 }, protects: 'window' }));

  it('follows the policy alone for planning', () => {
    expect(clusterBudget(policy)).toEqual({ units: 400, window: { days: 30 }, protects: 'window' });
    expect(clusterBudget({ ...policy, budget_window_days: 0, budget_protects: 'event' })).toEqual({
      units: 60,
      window: 'lifetime',
      protects: 'event',
    });
  });

  it('is described in one sentence', () => {
    const statements = [
      protectionStatement(clusterBudget(policy), 'request'),
      protectionStatement(clusterBudget(policy), 'router'),
      protectionStatement({ window: 'lifetime' }, 'request'),
      protectionStatement({ window: { days: 30 }, protects: 'event' }, 'request'),
    ];
    expect(statements[0]).toContain('at most one per round');
    expect(statements[0]).toContain('any 30 days');
    expect(statements[1]).toContain('Everything that a router sends');
    expect(statements[2]).not.toContain('days');
    expect(statements[3]).toContain('Any single request');
    expect(statements[3]).toMatch(/one user.*a window budget/);
    for (const statement of statements) expect(statement.match(/\.( |$)/g)).toHaveLength(1);
  });
});

it('voids the guarantee after a noiseless round, for the window or permanently', () => {
  const exact = { round: 7, atMs: now };
  const sliding = clusterBudget(policy);
  expect(breaksPromise(exact, sliding, now + 30 * DAY_MS)).toBe(exact);
  expect(breaksPromise(exact, sliding, now + 31 * DAY_MS)).toBeUndefined();
  for (const budget of [
    { ...sliding, protects: 'event' as const },
    { ...sliding, window: 'lifetime' as const },
  ])
    expect(breaksPromise(exact, budget, now + 1000 * DAY_MS)).toBe(exact);
  expect(protectionStatement(sliding, 'request', exact)).toContain('round 7 had no noise');
});

const noisy = { ...plan.privacy, rho: 0.1, assumedColluders: 0 };
const units = 2 ** 40 / 8;

/** Creates a fleet whose budget covers one round of rho 0.1 per window. */
const makeFleet = (protects: { policy?: 'event'; router?: 'event' }) =>
  quietFleet(1, 1, 3, {
    cluster: {
      privacy_units: ['request'],
      max_round_rho_units: units,
      budget_rho_units: units,
      budget_window_days: 30,
      budget_protects: protects.policy,
    },
    limits: { budgetProtects: protects.router, budget: { units: 2 ** 50, window: { days: 30 } } },
  });

describe('consecutive rounds', () => {
  it.each([
    [{}, 'budget_exhausted'],
    [{ policy: 'event' as const }, 'budget_exhausted'],
    [{ router: 'event' as const }, 'budget_exhausted'],
    [{ policy: 'event' as const, router: 'event' as const }, undefined],
  ])('enforces the budget under protection %j', (protects, second) => {
    const fleet = makeFleet(protects);
    const [router] = fleet.routers;
    const answer = (atMs: number): void => {
      // Clear the coordinator's ledger, so that only the router enforces the budget.
      fleet.coordinator.state.ledgers.clear();
      new Scenario(fleet, { privacy: noisy }, atMs).contribute([router]);
    };
    answer(now);
    for (let round = 2; round <= 20; round++) expect(catchCode(() => answer(now + round))).toBe(second);
    const { ledger } = router.state;
    const { spentUnits, requestUnits } = ledgerBalance(
      ledger,
      effectiveBudget(router.limits, fleet.view.policy.clusters[0]),
      now,
    );
    expect(unitsToRho(requestUnits)).toBeCloseTo(0.1, 6);
    expect(spentUnits / requestUnits).toBe(second === undefined ? 20 : 1);
  });

  it('are announced without limit only if the policy selects `event`', () => {
    const announce = (protects: { policy?: 'event' }) => {
      const fleet = makeFleet(protects);
      new Scenario(fleet, { privacy: noisy });
      return catchCode(() => new Scenario(fleet, { privacy: noisy }));
    };
    expect(announce({})).toBe('budget_exhausted');
    expect(announce({ policy: 'event' })).toBeUndefined();
  });

  it('include a previously charged request only up to the limit', () => {
    const fleet = makeFleet({ policy: 'event', router: 'event' });
    const [router] = fleet.routers;
    const { key, round } = new Scenario(fleet, { privacy: noisy });
    const cost = worstCaseUnits(round.verified.config);
    const checked = router.check(fleet.coordinator.open(key), now);
    const vector = new Float64Array(round.verified.dimension);
    const before = router.state.ledger;
    expect(catchCode(() => router.build(checked, vector, now, units - cost + 1))).toBe('budget_exhausted');
    expect(router.state.ledger).toBe(before);
    router.build(checked, vector, now, units - cost);
    expect([...router.state.ledger.open.values()]).toMatchObject([{ units: cost, carriedUnits: units - cost }]);
  });
});

it('assigns an end date to charges from an earlier release', () => {
  const fleet = makeFleet({});
  const [router] = fleet.routers;
  const scenario = new Scenario(fleet, { privacy: noisy });
  const round = router.check(fleet.coordinator.open(scenario.key), now);
  const { events } = contribute(router.state, router, round, new Float64Array(scenario.dimension), random, now);
  const endDays = ({ ledger }: RouterState) => [...ledger.open.values()].map(({ endDay }) => endDay);

  // From the journal, the end date is derived from the epoch.
  for (const event of events) {
    if (event.type === 'contribution-prepared') delete (event.charge as { endMs?: number }).endMs;
    evolveRouter(router.state, event);
  }
  expect(endDays(router.state)).toEqual([Math.floor(round.epoch.body.not_after_ms / DAY_MS) + 1]);

  // A snapshot may no longer contain the epoch, so the longest lifetime is assumed.
  const role = routerRole(fleet.authority.publicKey);
  const stored = role.snapshot(router.state) as { ledger: { open: [string, { endDay?: number }][] } };
  for (const [, charge] of stored.ledger.open) delete charge.endDay;
  expect(endDays(role.restore(stored, undefined))).toEqual([now / DAY_MS + 368]);
});
