/** Shows the coordinator's page in a real browser, with canned or failing responses for states that are hard to reach. */
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { type Browser, type BrowserContext, type Page } from 'playwright-core';
import { Fleet } from '../support/fleet';
import {
  findChromium,
  findPageProblems,
  launchBrowser,
  NARROW_PHONE,
  type OpenedPage,
  openPage,
  openWindow,
} from './support/browser';
import { expectText, readRoundFacts, toggleDetails } from './support/page-actions';
import { simulateHalvedPrice, simulateUnevenFleet } from './support/reports';
import { halvedPriceHistory, roundOfEarlierRelease, stubResponses, troubledCoordinator } from './support/responses';
import { ROUTERS, setUpDashboards } from './support/setup';

const chromium = findChromium();

(chromium ? describe : describe.skip)("the coordinator's page", () => {
  let fleet: Fleet;
  let browser: Browser;
  let context: BrowserContext;

  beforeAll(async () => {
    fleet = new Fleet(ROUTERS, 'north');
    await setUpDashboards(fleet, {});
    await fleet.startCoordinator();
    browser = await launchBrowser(chromium as string);
    context = await openWindow(browser);
  });
  afterAll(async () => {
    await browser?.close();
    await fleet?.close();
  });

  async function open(responses: Readonly<Record<string, unknown>>, query = ''): Promise<OpenedPage> {
    await context.unrouteAll();
    await stubResponses(context, responses);
    return openPage(context, `${fleet.url}/dashboard/${query}`);
  }

  describe('if a request fails', () => {
    const CLAIMS = /No rounds yet|No active committee|No finished rounds|No trends yet|No round has/;
    async function openFailing(path: RegExp): Promise<Page> {
      const { page } = await open(troubledCoordinator);
      await page.route(path, (route) => route.abort());
      await page.reload();
      return page;
    }

    it('claims nothing about the fleet without its overview', async () => {
      const page = await openFailing(/\/v1\/overview/);
      await expectText(page, "Could not load the fleet's status");
      expect(await page.locator('main').textContent()).not.toMatch(CLAIMS);
      expect(await findPageProblems(page, 'coordinator-unloaded', NARROW_PHONE)).toEqual([]);
      await page.close();
    });

    it('claims nothing about the rounds without their list', async () => {
      const page = await openFailing(/\/rounds\?/);
      await toggleDetails(page);
      await page.locator('.panel.history').getByText('Could not load this panel').waitFor();
      expect(await page.locator('main').textContent()).not.toMatch(CLAIMS);
      await page.close();
    });
  });

  it('does not call a round of an earlier release unverified', async () => {
    const responses = { ...troubledCoordinator, '/rounds/12/details': roundOfEarlierRelease };
    const { page } = await open(responses, '?round=12');
    expect(await readRoundFacts(page)).toMatchObject({ Outcome: 'Published', Verified: 'not recorded' });
    expect(await findPageProblems(page, 'round-not-recorded', NARROW_PHONE)).toEqual([]);
    await page.close();
  });

  it('marks a halved price, and explains a dash', async () => {
    const { page } = await open({
      ...troubledCoordinator,
      ...(await simulateHalvedPrice(troubledCoordinator['/signal'])),
    });
    await page.getByRole('row', { name: /^cheaper.*fell to 2\.\d/ }).waitFor();
    await page.getByRole('button', { name: 'unscored', exact: true }).click();
    await expectText(page, 'No value for Quality.');
    expect(await findPageProblems(page, 'halved-price', NARROW_PHONE)).toEqual([]);
    await page.close();
  });

  describe('with twelve models and thirty rounds', () => {
    let page: Page;
    const listModels = (): Promise<string[]> =>
      page.getByRole('button', { name: `, ${DEFAULT_TASKS[0]}` }).allTextContents();
    beforeAll(async () => {
      const responses = { ...troubledCoordinator, ...(await simulateUnevenFleet(troubledCoordinator['/signal'])) };
      ({ page } = await open(responses));
      await page.locator('.models').getByText('28 rounds combined').waitFor();
    });
    afterAll(() => page.close());

    it('groups the models by task, with the busiest task first', async () => {
      expect(await page.locator('.models .group th').allTextContents()).toEqual(DEFAULT_TASKS);
      expect(await listModels()).toHaveLength(12);
    });

    it("shows a selected pair's history and distribution", async () => {
      await page.getByRole('button', { name: `atlas-pro, ${DEFAULT_TASKS[1]}` }).click();
      for (const name of ['History of Success (%)', '% near 16 s']) await page.getByRole('img', { name }).waitFor();
      await expectText(page, `The charts show only the task ${DEFAULT_TASKS[1]}.`);
      expect(await findPageProblems(page, 'models', NARROW_PHONE)).toEqual([]);
    });

    it('words the limits of detection as a capability', async () => {
      const text = await page.locator('.model-details').textContent();
      expect(text).toMatch(/can detect .*[\d.]+ points?/);
      expect(text).not.toMatch(/an alarm reports/i);
    });

    it('reports the first day of a halved price as unconfirmed', async () => {
      await page.route(`**/signal/history?pair=atlas-pro%3A${DEFAULT_TASKS[0]}`, (route) =>
        route.fulfill({ json: halvedPriceHistory }),
      );
      await page.getByRole('button', { name: `atlas-pro, ${DEFAULT_TASKS[0]}` }).click();
      await expectText(page, 'The latest value, 2.0, differs, but the change is not yet confirmed.');
      expect(await findPageProblems(page, 'unconfirmed', NARROW_PHONE)).toEqual([]);
    });

    it('sorts by a column in both directions', async () => {
      await page.getByRole('button', { name: 'Median' }).click();
      expect((await listModels())[0]).toMatch(/open-3b|flash/);
      await page.getByRole('button', { name: 'Median' }).click();
      expect((await listModels())[0]).toBe('atlas-reasoning');
    });

    it('shows the last day or the last round', async () => {
      await page.getByLabel('Period of the table').selectOption('Last day');
      await expectText(page, '4 rounds combined');
      await page.getByLabel('Period of the table').selectOption('Last round');
      await page
        .locator('.models')
        .getByRole('row', { name: /^meridian-large.*at least/ })
        .first()
        .waitFor();
    });

    it('hides a column without data', async () => {
      expect(await page.getByRole('columnheader', { name: 'Net win rate' }).count()).toBe(0);
    });

    it('shows success, latency and the chosen column on a phone', async () => {
      await page.setViewportSize({ width: 390, height: 800 });
      await page.getByLabel('Column', { exact: true }).selectOption('Quality');
      const titles = await page.locator('.models thead th:visible').allTextContents();
      const columns = ['Success (%)', 'Quality', 'Median latency (s)'];
      expect(titles).toEqual(['Model', ...columns]);
      expect(await page.locator('.models').getByText('Margins and ranges are').isVisible()).toBe(false);
    });
  });
});
