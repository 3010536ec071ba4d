/** Checks the budget forecast of real services: in the status, in their scrapes and in the shipped alert. */
import { writeFileSync } from 'node:fs';
import { type Budget, rhoToBudgetUnits, rhoToEpsilon } from '@secagg/dp-noise';
import { decideCharge, decideCorrection } from '@secagg/dp-noise/internal/ledger/decide';
import { computeBudgetOutlook } from '@secagg/dp-noise/internal/ledger/outlook';
import { applyLedgerEvent, DAY_MS, emptyLedger } from '@secagg/dp-noise/internal/ledger/state';
import { needsProgram } from '@secagg/test-support/platform';
import { eventually } from '@secagg/test-support/wait';
import { readJson } from '../../apps/cli/src/base/files';
import { MonitoredFleet } from './support/monitored-fleet';

jest.setTimeout(600_000);

const ALERT = 'SecaggBudgetEndsSoon';

needsProgram(describe, 'promtool')('the budget forecast', () => {
  let fleet: MonitoredFleet;

  const readSettings = (id: string) => readJson(fleet.at(id, 'router-node.json')) as Record<string, number>;
  const setBudget = (id: string, budgetRho: number): void =>
    writeFileSync(fleet.at(id, 'router-node.json'), JSON.stringify({ ...readSettings(id), budgetRho }));
  const readGauge = (instance: string) =>
    fleet.read(instance, `secure_agg_privacy_budget_ends_in_seconds{cluster="${fleet.cluster}"}`);
  const waitForGauge = (instance: string) =>
    eventually(`the forecast of ${instance}`, async () => (await readGauge(instance)) !== undefined, 120_000);
  const findWarning = async (id: string) =>
    (await fleet.status(id)).due?.find(({ reason }) => reason === 'budget_ends');

  async function readForecast() {
    const forecast = (await fleet.client.budget(fleet.cluster))?.forecast;
    if (!forecast?.every_ms) throw new Error('the coordinator has no schedule');
    return { ...forecast, every_ms: forecast.every_ms };
  }

  beforeAll(async () => {
    fleet = new MonitoredFleet();
    await fleet.create();
    const { charge_rho: rho } = await readForecast();
    // With daily rounds, these budgets last for one round and for twenty days.
    setBudget('router-0', 1.1 * rho);
    setBudget('router-1', 20 * rho);
    await fleet.addNodes();
    await fleet.waitForCommittee();
    for (const id of ['router-0', 'router-1']) await waitForGauge(id);
    await fleet.record();
    await fleet.pass(20);
  });
  afterAll(() => fleet.close());

  it('raises a ticket only for the budget that ends within seven days', async () => {
    await fleet.recording.expectAlerts([ALERT], 'instance="router-0",severity="ticket"');
    await fleet.recording.expectAlerts([], 'instance!="router-0"');
    expect(await findWarning('router-0')).toMatchObject({ severity: 'note' });
    expect(await findWarning('router-1')).toBeUndefined();
  });

  it('reports a problem once the next round is blocked', async () => {
    fleet.clock.advanceTo(Date.parse((await fleet.client.overview()).clusters[0].next as string));
    await fleet.finishRound(await fleet.waitForRound());
    expect(await findWarning('router-0')).toMatchObject({
      severity: 'broken',
      detail: expect.stringContaining('next round'),
    });
  });

  it("counts the remaining rounds in each node's own ledger", async () => {
    expect((await fleet.status('router-0')).privacy?.remaining_rounds).toBe(0);
    expect((await fleet.status('router-1')).privacy?.remaining_rounds).toBe(19);
  });

  it('is well, and joins the next round, after following the advice', async () => {
    const advised = /budgetRho\D+ to ([\d.e-]+\d)/.exec(JSON.stringify(await findWarning('router-0')));
    setBudget('router-0', Number(advised?.[1]));
    await fleet.stopNode('router-0');
    await fleet.addNodes(['router-0']);
    fleet.clock.advanceTo(Date.parse((await fleet.client.overview()).clusters[0].next as string));
    await fleet.finishRound(await fleet.waitForRound(1));
    expect(await findWarning('router-0')).toBeUndefined();
  });

  it('predicts no end in two windows of the recommended fleet, even without spreading', async () => {
    expect(await readGauge('router-2')).toBeUndefined();
    const { charge_rho: rho, every_ms: everyMs } = await readForecast();
    const { budgetRho, budgetWindowDays: days } = readSettings('router-2');
    const budget: Budget = { units: rhoToBudgetUnits(budgetRho), window: { days } };
    // In the worst case, no round costs less than its charge.
    const units = rhoToBudgetUnits(rho);
    let ledger = emptyLedger();
    for (let round = 1; round * everyMs <= 2 * (days + 1) * DAY_MS; round++) {
      const atMs = fleet.clock.nowMs + round * everyMs;
      const schedule = { everyMs, costUnits: units, nextAtMs: atMs, spreadBudget: false };
      expect(computeBudgetOutlook(ledger, budget, units, atMs - everyMs / 2, undefined, schedule)?.runs_out).toBeNull();
      const key = { cluster: 'a', configHash: 'b', round };
      const charge = decideCharge(ledger, budget, { ...key, units }, atMs);
      if (charge.outcome !== 'charged') throw new Error(`the budget blocks round ${round}`);
      ledger = applyLedgerEvent(ledger, charge.event);
      const correction = decideCorrection(ledger, key, units, atMs);
      if (correction.outcome === 'settled') ledger = applyLedgerEvent(ledger, correction.event);
    }
  });

  describe('with a policy whose budget lasts for a few days', () => {
    async function restartCoordinator(plan: object): Promise<void> {
      await fleet.coordinator?.stop();
      fleet.configure(plan);
      await fleet.addCoordinator();
    }

    it('has no forecast at the coordinator while it spreads the budget', async () => {
      expect(await readGauge('coordinator')).toBeUndefined();
      const [name] = Object.keys(fleet.directory.record().clusters);
      const epsilon = rhoToEpsilon(20 * (await readForecast()).cost_rho, 1e-6);
      await fleet.operate(`fleet policy --cluster ${name} --budget-epsilon ${epsilon}`);
      await fleet.operate('fleet publish');
      expect((await readForecast()).pacing).toBe('spread');
      expect(await readGauge('coordinator')).toBeUndefined();
    });

    it('raises the ticket for the coordinator without spreading', async () => {
      await restartCoordinator({ trigger: { kind: 'interval', everyMs: DAY_MS / 4, spreadBudget: false } });
      expect(await readGauge('coordinator')).toBeLessThan((7 * DAY_MS) / 1000);
      await fleet.record();
      await fleet.pass(20);
      await fleet.recording.expectAlerts([ALERT], `instance="coordinator",alertname="${ALERT}"`);
    });

    it('has no forecast at the coordinator with a decay', async () => {
      await restartCoordinator({ privacy: { allocation: { kind: 'decay', numerator: 1, denominator: 10 } } });
      expect((await readForecast()).pacing).toBe('decay');
      expect(await readGauge('coordinator')).toBeUndefined();
    });
  });
});
