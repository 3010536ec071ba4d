/** Runs a real fleet of six with twenty models for a simulated month, and checks the histories of both services. */
import { type Browser, type BrowserContext } from 'playwright-core';
import { type MeasureHistory, type PairHistory } from '@secagg/coordinator-api';
import { findChromium, findPageProblems, launchBrowser, openWindow } from './support/browser';
import { ModelFleet, type PairTraffic, type Service, SERVICES } from './support/model-fleet';
import { expectText } from './support/page-actions';

const chromium = findChromium();
jest.setTimeout(3_600_000);

const ROUNDS = 120;
const CHANGED_AFTER = 60;
/** The models are ordered by their traffic. */
const NAMES: Record<number, string> = { 2: 'steady', 5: 'cheaper', 8: 'slower', 19: 'quiet' };
const MODELS = Array.from({ length: 20 }, (_, m) => NAMES[m] ?? `model-${m + 1}`);
/** The relative traffic of the routers, and of the four rounds of a day. */
const ROUTER_LOADS = [3, 1, 1, 0.8, 0.6, 0.6];
const HOUR_LOADS = [0.4, 1, 1.6, 1];

const listTraffic = (round: number, router: number): PairTraffic[] =>
  MODELS.map((model, m) => ({
    model,
    task: 'chat',
    requests: Math.round(450 * 0.93 ** m * ROUTER_LOADS[router] * HOUR_LOADS[round % 4]),
    success: 0.99 - 0.005 * (m % 9),
    quality: 0.95 - 0.04 * (m % 7),
    latencyS: (1 + (m % 6)) * (model === 'slower' && round > CHANGED_AFTER ? 2 : 1),
    usdPerMillion: (1 + (m % 8)) * (model === 'cheaper' && round > CHANGED_AFTER ? 0.5 : 1),
  }));

(chromium ? describe : describe.skip)('after a month', () => {
  const fleet = new ModelFleet(ROUTER_LOADS.map((_, i) => `router-${i}`));
  let browser: Browser;
  let context: BrowserContext;
  let changedAtMs: number;

  beforeAll(async () => {
    await fleet.startWith(MODELS, ['chat']);
    for (let round = 1; round <= ROUNDS; round++) {
      await fleet.publish((router) => listTraffic(round, router));
      if (round === CHANGED_AFTER) changedAtMs = Date.now() + 3_600_000;
      // A maintainer would renew the freshness statement.
      if (round % 4 === 0) await fleet.operate('fleet maintain --once');
    }
    browser = await launchBrowser(chromium as string);
    context = await openWindow(browser);
  });
  afterAll(async () => {
    await browser?.close();
    await fleet.close();
  });

  /** Opens a model's row, and returns the history that the page has received. */
  async function readHistory(service: Service, model: string): Promise<PairHistory> {
    const { page, complaints } = await fleet.openDashboard(context, service, `?models=${model}`);
    const response = page.waitForResponse('**/signal/history?*');
    await page.getByRole('button', { name: model }).click();
    const history = (await (await response).json()) as PairHistory;
    await expectText(page, 'The history reaches back to');
    expect([await findPageProblems(page, `month-${service}-${model}`), complaints]).toEqual([[], []]);
    await page.close();
    return history;
  }

  /** Returns the values before and after the change. A point that spans the change is in neither list. */
  function split({ points }: MeasureHistory): number[][] {
    const halves = [
      points.filter(({ to }) => Date.parse(to) < changedAtMs),
      points.filter(({ from }) => Date.parse(from) > changedAtMs),
    ];
    return halves.map((half) => half.flatMap(({ estimate }) => estimate?.value ?? []).sort((a, b) => a - b));
  }
  const findRatio = ([before, after]: number[][]): number => after[after.length >> 1] / before[before.length >> 1];

  describe.each(SERVICES)("on the %s's page", (service) => {
    it('shows all twenty models', async () => {
      const { page } = await fleet.openDashboard(context, service);
      await page.getByRole('button', { name: 'quiet' }).waitFor();
      expect(await page.locator('.models [aria-expanded]').count()).toBe(MODELS.length);
      expect(await findPageProblems(page, `month-${service}`)).toEqual([]);
      await page.close();
    });

    it('shows every later cost below every earlier one', async () => {
      const [before, after] = split((await readHistory(service, 'cheaper')).measures.cost_efficiency!);
      expect(Math.max(...after)).toBeLessThan(Math.min(...before));
      expect(findRatio([before, after])).toBeCloseTo(0.5, 1);
    });

    it('shows every later median latency above every earlier one', async () => {
      const { measures } = await readHistory(service, 'slower');
      const [before, after] = split(measures.latency_p50!);
      expect(Math.min(...after)).toBeGreaterThan(Math.max(...before));
      expect(1 / findRatio([before, after])).toBeCloseTo(0.5, 1);
      expect(findRatio(split(measures.speed_p50!))).toBeCloseTo(0.5, 1);
    });

    it('shows no change in an unchanged model', async () => {
      const { measures, retained } = await readHistory(service, 'steady');
      expect(retained?.rounds).toBe(ROUNDS);
      for (const quantity of ['success_rate', 'quality_score', 'latency_p50', 'cost_efficiency', 'speed_p50'] as const)
        expect([quantity, findRatio(split(measures[quantity]!))]).toEqual([quantity, expect.closeTo(1, 1)]);
    });

    it("combines the quietest model's rounds", async () =>
      expect((await readHistory(service, 'quiet')).measures.success_rate?.step).toBe('day'));
  });
});
