/** Tests the coordinator's ledger: rounds are planned from the remaining budget, and rejected if they exceed it. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { type SecaggError } from '@secagg/schema';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { contributeAll, fetchBudget, startRequest } from '../support/budget';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { TestCoordinator } from '../support/test-coordinator';
import { operatorRequest } from '../support/parties';

export function testBudget(store: Store): void {
  describe('with a budget allocated over two rounds', () => {
    const fleet = new CoordinatorFleet({
      store,
      routers: 4,
      committee: { size: 1, threshold: 1 },
      policy: { budget_rho_units: 2 ** 38, budget_window_days: 2, min_assumed_colluders: 1 },
    });
    const plan = {
      privacy: { allocation: { kind: 'horizon', rounds: 2 } },
      minParticipantsPerGroup: 3,
    };
    let running: TestCoordinator;

    beforeAll(async () => {
      running = await TestCoordinator.start(fleet, fleet.config({}, plan));
      running.startCommittee(1);
      await running.waitForEpoch();
    });
    afterAll(() => running.stop());

    it('serves the planned catalogue before the first round', async () => {
      const catalogue = await running.client.catalogue(fleet.cluster);
      expect(await running.client.latestRound(fleet.cluster)).toBeUndefined();
      expect(catalogue).toMatchObject({
        cluster: fleet.cluster,
        keys: ['m1:general', 'm1:t1'],
        fields: buildSignedFields(fleet.terms.cluster.layout!),
      });
      expect(await running.client.catalogue('ab'.repeat(16))).toBeUndefined();
    });

    it('states no remaining rounds, because the charge varies', async () => {
      expect(await fetchBudget(running, fleet)).toMatchObject({ remaining_rounds: null });
    });

    it('spreads the budget and rejects a third round with a date', async () => {
      const { client } = running;
      const spent: number[] = [];
      const startedAtMs = Date.now();
      for (const round of [1, 2]) {
        const { rho, next_round_rho } = await fetchBudget(running, fleet);
        expect(next_round_rho).toBeCloseTo(rho.remaining / (3 - round), 9);
        await contributeAll(running, fleet, await client.startRound(fleet.cluster, startRequest(fleet)));
        await client.roundStatus(fleet.cluster, round, { waitMs: 20_000 });
        await until(async () => (await client.signal(fleet.cluster))?.signal.aggregation_round === round);
        // The charge assumes 2 honest routers (the minimum of 3, less 1 colluder) and is corrected to 3 (4 less 1).
        spent.push(((next_round_rho as number) * 2) / 3);
        const after = await fetchBudget(running, fleet);
        expect(after).toMatchObject({ rounds: round, rho: { open: 0 } });
        expect(after.rho.spent / spent.reduce((sum, one) => sum + one, 0)).toBeCloseTo(1, 3);
        expect((await client.signal(fleet.cluster))?.privacy.rho).toBeCloseTo(spent[round - 1], 4);
      }
      const refused = await client
        .startRound(fleet.cluster, startRequest(fleet))
        .catch((error: unknown) => error as SecaggError);
      expect(refused).toMatchObject({ code: 'budget_exhausted' });
      const availableAt = (refused as SecaggError).details.availableAtMs as number;
      // The two dates differ only if the test spans UTC midnight. The first round may then have settled on either day.
      expect([startedAtMs, Date.now()].map((ms) => (Math.floor(ms / DAY_MS) + 3) * DAY_MS)).toContain(availableAt);
      expect((refused as SecaggError).message).toContain(new Date(availableAt).toISOString());

      const { rho, epsilon, refusal } = await fetchBudget(running, fleet);
      expect(refusal).toEqual({ code: 'budget_exhausted', available_at: new Date(availableAt).toISOString() });
      expect(epsilon.spent).toBe(rhoToEpsilon(rho.spent, 1e-6));
      const text = await running.client.readMetrics();
      const gauge = (name: string) => Number(new RegExp(`^${name} (.*)$`, 'm').exec(text)?.[1]);
      const cluster = `\\{cluster="${fleet.cluster}"\\}`;
      expect(gauge(`secure_agg_privacy_budget_spent_epsilon${cluster}`)).toBeCloseTo(epsilon.spent, 9);
      expect(gauge(`secure_agg_privacy_budget_remaining_epsilon${cluster}`)).toBeCloseTo(epsilon.remaining, 9);
      expect(gauge('secure_agg_failures_total\\{reason="budget_exhausted"\\}')).toBe(1);
    });

    it("rejects an operator's round that exceeds the remaining budget", async () => {
      const tooExpensive = startRequest(fleet, { rho_units: 2 ** 38 });
      await expect(running.client.startRound(fleet.cluster, tooExpensive)).rejects.toMatchObject({
        code: 'budget_exhausted',
      });
    });
  });

  describe('budget scope', () => {
    const rho = 0.05;
    const trigger = { kind: 'interval', everyMs: DAY_MS };
    const units = Math.floor(rho * 2 ** 40) + 1;

    /** Starts a coordinator whose policy funds one round per window, and runs that round. */
    async function startedWith(
      policy: object,
    ): Promise<{ running: TestCoordinator; fleet: CoordinatorFleet; logged: () => string }> {
      const fleet = new CoordinatorFleet({
        store,
        routers: 4,
        committee: { size: 1, threshold: 1 },
        policy: { budget_rho_units: units, max_round_rho_units: units, ...policy },
      });
      const lines: string[] = [];
      const logger = pino({ level: 'warn' }, { write: (line: string) => void lines.push(line) });
      const plan = { privacy: { rho }, trigger };
      const running = await TestCoordinator.start(fleet, fleet.config({}, plan), { logger });
      running.startCommittee(1);
      await contributeAll(running, fleet, await running.client.waitForFirstRound());
      await running.client.roundStatus(fleet.cluster, 1, { waitMs: 20_000 });
      return { running, fleet, logged: () => lines.join('') };
    }

    it('applies the budget to the window by default', async () => {
      const { running, fleet, logged } = await startedWith({});
      try {
        expect(logged()).toContain('does not fit the fleet policy');
        const { protects, protected: what, warnings, rho: figures, refusal } = await fetchBudget(running, fleet);
        expect(protects).toBe('window');
        expect(what).toContain('at most one per round');
        expect(warnings).toEqual([expect.stringMatching(/does not fit .* budget covers/)]);
        expect(logged()).toMatch(/does not fit .* budget covers/);
        // Four routers contributed, and the noise was planned for the minimum of three.
        expect(figures.request).toBeCloseTo((3 * rho) / 4, 4);
        expect(figures.spent).toBe(figures.request);
        // The remaining budget is less than the plan's fixed cost for a round.
        expect(refusal).toMatchObject({ code: 'budget_exhausted', available_at: expect.any(String) as string });
        await expect(
          running.client.startRound(
            fleet.cluster,
            operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster, force: true }),
          ),
        ).rejects.toMatchObject({ code: 'budget_exhausted' });
      } finally {
        await running.stop();
      }
    });

    it('applies the budget to single requests under `event`', async () => {
      const { running, fleet, logged } = await startedWith({ budget_protects: 'event' });
      try {
        expect(logged()).not.toContain('does not fit');
        for (let round = 2; round <= 4; round++) {
          await contributeAll(running, fleet, await running.client.startRound(fleet.cluster, startRequest(fleet)));
          await running.client.roundStatus(fleet.cluster, round, { waitMs: 20_000 });
        }
        const {
          protects,
          protected: what,
          warnings,
          rho: figures,
          refusal,
          rounds,
        } = await fetchBudget(running, fleet);
        expect({ protects, warnings, refusal, rounds }).toEqual({
          protects: 'event',
          warnings: [],
          refusal: null,
          rounds: 4,
        });
        expect(what).toContain('Any single request');
        expect(figures.spent / figures.request).toBeCloseTo(4, 3);
        expect(figures.spent).toBeGreaterThan(figures.budget);
        expect(figures.remaining).toBe(figures.budget);
        const metrics = await running.client.readMetrics();
        expect(metrics).toMatch(/^secure_agg_privacy_protects\{cluster="[0-9a-f]+",protection="event"\} 1$/m);
        expect(metrics).toMatch(/^secure_agg_privacy_request_epsilon\{cluster="[0-9a-f]+"\} [1-9.]\d*/m);
      } finally {
        await running.stop();
      }
    });
  });
}
