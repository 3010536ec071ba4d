/** Runs a real fleet of six with twenty models for a simulated month, and checks both pages' histories and captions. */
import { type Browser, type BrowserContext, type Page } from 'playwright-core';
import { type MeasureHistory, type PairHistory } from '@secagg/coordinator-api/history/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { findChromium, findPageProblems, launchBrowser, openWindow } from './support/browser';
import { ModelFleet, type PairTraffic, type Service, SERVICES } from './support/model-fleet';
import { expectText } from './support/page-actions';

const chromium = findChromium();
jest.setTimeout(3_600_000);

const ROUNDS = 120;
const CHANGED_AFTER = 60;
/** The last router is then replaced by one that sends `mixed` many long prompts, which often fail. */
const REPLACED_AFTER = 96;
/** The models are ordered by their traffic. */
const NAMES: Record<number, string> = { 2: 'steady', 3: 'mixed', 5: 'cheaper', 8: 'slower', 19: 'quiet' };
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
    ...(model === 'mixed' && router === 5 && round > REPLACED_AFTER && { requests: 2000, success: 0.8, latencyS: 24 }),
  }));

(chromium ? describe : describe.skip)('after a month', () => {
  const fleet = new ModelFleet(ROUTER_LOADS.map((_, i) => `router-${i}`));
  let browser: Browser;
  let context: BrowserContext;
  let changedAtMs: number;
  let replacedAtMs: number;

  beforeAll(async () => {
    await fleet.startWith(MODELS, ['chat']);
    for (let round = 1; round <= ROUNDS; round++) {
      await fleet.publish((router) => listTraffic(round, router));
      if (round === CHANGED_AFTER) changedAtMs = Date.now() + 3_600_000;
      if (round === REPLACED_AFTER - 1) await fleet.admit('newcomer');
      if (round === REPLACED_AFTER) await fleet.replace(5, 'newcomer');
      if (round === REPLACED_AFTER + 1) replacedAtMs = Date.now();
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
    const { page, complaints } = await fleet.openDashboard(context, service, `?models="${model}"`);
    const response = page.waitForResponse((reply) => reply.url().includes(`/signal/history?pair=${model}%3A`));
    await page.getByRole('button', { name: model }).click();
    const history = (await (await response).json()) as PairHistory;
    await expectText(page, 'The history reaches back to');
    expect([await findPageProblems(page, `month-${service}-${model}`), complaints]).toEqual([[], []]);
    await page.close();
    return history;
  }

  /** Returns the captions of a model's charts by their titles, without the units. */
  async function readCaptions(page: Page, model: string): Promise<Record<string, string>> {
    await page.getByRole('button', { name: model, exact: true }).click();
    await expectText(page, 'The history reaches back to');
    const captions: Record<string, string> = {};
    for (const figure of await page.locator('figure:has([role=img][aria-label^=History])').all()) {
      const [title] = (await figure.locator('figcaption').innerText()).split(/ \(|,/);
      captions[title] = (await figure.locator('small').innerText()).replaceAll('\u00a0', ' ');
    }
    return captions;
  }

  /** Returns a pattern for the days within one day of a time. */
  function matchDays(timeMs: number): string {
    const format = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });
    return `(?:${[-1, 0, 1].map((days) => format.format(timeMs + days * DAY_MS)).join('|')})`;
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

    describe('in the captions', () => {
      const captions: Record<string, Record<string, string>> = {};
      let findings: string;
      beforeAll(async () => {
        const { page } = await fleet.openDashboard(context, service);
        await expectText(page, 'Cost and speed have no alarm.');
        for (const model of MODELS) captions[model] = await readCaptions(page, model);
        findings = (await page.locator('.finding').allTextContents()).join('\n');
        await page.close();
      });

      it.each([
        ['cheaper', 'USD/1M tokens', 'Fell', 0.5],
        ['slower', 'Median latency', 'Rose', 2],
        ['slower', 'Tokens/s', 'Fell', 0.5],
      ])('dates the change of %s in %s', (model, title, verb, ratio) => {
        const pattern = `^${verb} from ([\\d.]+)\\*? to ([\\d.]+)\\*? around ${matchDays(changedAtMs + DAY_MS / 4)}\\.( About .* not yet confirmed\\.)?$`;
        expect(captions[model][title]).toMatch(new RegExp(pattern));
        const [, before, after] = new RegExp(pattern).exec(captions[model][title]) ?? [];
        expect(Math.abs(Math.log(Number(after) / Number(before) / ratio))).toBeLessThan(0.25);
      });

      it.each(['Success', 'Median latency'])('names the replacement as a possible cause in %s', (title) =>
        expect(captions.mixed[title]).toMatch(
          new RegExp(
            `members may be the cause: 1 member began and 1 stopped contributing on ${matchDays(replacedAtMs)}`,
          ),
        ),
      );

      it('names the replacement in the alarm', () =>
        expect(findings).toMatch(
          /success rate of mixed fell .* the members may be the cause, because 1 member began and 1 stopped/,
        ));

      it('states no conclusion about the requests, and omits the mean latency', () => {
        for (const model of MODELS) {
          expect(captions[model]['Requests per round']).toBe("The mean of each day's rounds.");
          expect(captions[model]).not.toHaveProperty('Mean latency');
        }
      });

      it('gives the level of every unchanged measure', () => {
        const latencies = ['Median latency', 'p95', 'Tokens/s'];
        const changed: Record<string, string[]> = {
          cheaper: ['USD/1M tokens'],
          slower: latencies,
          mixed: ['Success', ...latencies],
        };
        const others = MODELS.flatMap((model) =>
          Object.entries(captions[model])
            .filter(([title]) => title !== 'Requests per round' && !changed[model]?.includes(title))
            .map(([title, caption]) => ({ model, title, caption })),
        );
        expect(others.length).toBeGreaterThan(90);
        // The noise is really random, so the report can raise a false alarm, and one row can claim a change.
        const steady = /^About [\d.]+[%*]?, with no clear change\.|^About \S+ until|^At least|^An (earlier )?alarm/;
        const claims = others.filter(({ caption }) => !steady.test(caption));
        expect(claims.filter(({ model }) => model !== claims[0].model)).toEqual([]);
      });
    });

    it('marks only the replacement, for every pair alike', async () => {
      const { members } = await readHistory(service, 'mixed');
      expect(members).toEqual({ changes: [{ time: expect.any(String), began: 1, stopped: 1 }], unknown: [] });
      expect(Math.abs(Date.parse(members!.changes[0].time) - replacedAtMs)).toBeLessThan(DAY_MS / 8);
      expect((await readHistory(service, 'model-1')).members).toEqual(members);
    });

    it("combines the quietest model's rounds", async () =>
      expect((await readHistory(service, 'quiet')).measures.success_rate?.step).toBe('day'));
  });
});
