/** Filters the models, follows links and reads histories on both pages of a real fleet. */
import { type Browser, type BrowserContext, type Locator, type Page } from 'playwright-core';
import { eventually } from '@secagg/test-support/wait';
import { findChromium, findPageProblems, launchBrowser, openWindow } from './support/browser';
import { ModelFleet, type PairTraffic, type Service, SERVICES } from './support/model-fleet';
import { expectText } from './support/page-actions';

const chromium = findChromium();
jest.setTimeout(600_000);

/** The last model of the alphabet is the busiest, and `bargain` is by far the cheapest. */
const MODELS = ['atlas-mini', 'atlas-pro', 'bargain', 'cedar', 'delta', 'echo', 'fjord:8b', 'zephyr'];
const ROUNDS = 3;
const QUIET_ROUNDS: Record<string, number> = { 'cedar 2': 0, 'echo 3': 5 };
const MARKUP = '<img src=x onerror=alert(1)>';

/** In the last round, the price of `atlas-pro` halves, and `echo` stays encrypted. `cedar` has no requests in the second. */
const listTraffic = (round: number): PairTraffic[] =>
  MODELS.flatMap((model, m) =>
    (model.startsWith('atlas') ? ['chat', 'code'] : ['chat']).map((task) => ({
      model,
      task,
      requests: QUIET_ROUNDS[`${model} ${round}`] ?? 500 + 60 * m,
      success: 0.95,
      quality: 0.8,
      // The quietest model has the most scores.
      scoredShare: model === 'atlas-mini' ? 1 : undefined,
      latencyS: 1 + m,
      usdPerMillion: { bargain: 0.2, 'atlas-pro': round === ROUNDS ? 4 : 8 }[model] ?? 2 + m,
    })),
  );

(chromium ? describe : describe.skip)('in a fleet with eight models', () => {
  const fleet = new ModelFleet();
  let browser: Browser;
  let context: BrowserContext;
  let page: Page;
  let complaints: string[];

  beforeAll(async () => {
    await fleet.startWith(MODELS, ['chat', 'code']);
    for (let round = 1; round <= ROUNDS; round++) await fleet.publish(() => listTraffic(round));
    browser = await launchBrowser(chromium as string);
    context = await openWindow(browser);
  });
  afterEach(async () => {
    await page.close();
    expect(complaints).toEqual([]);
  });
  afterAll(async () => {
    await browser?.close();
    await fleet.close();
  });

  async function open(service: Service, query = ''): Promise<void> {
    ({ page, complaints } = await fleet.openDashboard(context, service, query));
    await getFilter().waitFor();
  }
  const getFilter = (): Locator => page.getByLabel('Filter by model');
  const getRowButtons = (): Locator => page.locator('.models [aria-expanded]');
  const readQuery = (): Record<string, string> => Object.fromEntries(new URL(page.url()).searchParams);
  const readCells = (name: string): Promise<string[]> =>
    page
      .getByRole('row')
      .filter({ has: page.getByRole('button', { name }) })
      .locator('td:not([data-title^=Your])')
      .allTextContents();
  /** Waits until the table has exactly these rows, in this order. */
  const expectRows = (...labels: string[]): Promise<void> =>
    eventually(`the rows ${labels.join('; ')}`, async () => {
      const shown =
        "[...document.querySelectorAll('.models [aria-expanded]')].map((button) => button.ariaLabel).join()";
      return (await page.evaluate(shown)) === labels.join();
    });

  describe.each(SERVICES)("on the %s's page", (service) => {
    it('filters the table and the plot without changing a value', async () => {
      await open(service);
      const before = await readCells('zephyr, chat');
      await getFilter().pressSequentially('ZEPH, fjord');
      await expectRows('zephyr, chat', 'fjord:8b, chat');
      expect(await readCells('zephyr, chat')).toEqual(before);
      await page.getByRole('img', { name: /^Cost and .* of 2 models/ }).waitFor();
      await page.getByRole('status').getByText('2 of 10 rows match').waitFor();
      await expectText(page, 'Marks compare all models of a task, and the filter hides a marked one.');
      expect(await page.locator('[data-title="USD/1M tokens"] .mark').count()).toBe(0);
      expect(await findPageProblems(page, `${service}-filter`)).toEqual([]);
    });

    it('can be used with only the keyboard', async () => {
      await open(service);
      await getFilter().focus();
      await page.keyboard.type('pro');
      await page.keyboard.press('Tab');
      await page.keyboard.press('End');
      await expectRows('atlas-pro, code');
      expect(readQuery()).toEqual({ models: 'pro', task: 'code' });
      await page.keyboard.press('Tab');
      await page.keyboard.press('Enter');
      await page.getByRole('button', { name: 'zephyr' }).waitFor();
      expect([readQuery(), await page.evaluate('document.activeElement.type')]).toEqual([{}, 'search']);
      await page.getByRole('button', { name: 'delta' }).press('Enter');
      await page.getByRole('img', { name: 'History of Tokens/s' }).waitFor();
    });

    it('restores a view after a reload, and from its link', async () => {
      await open(service);
      await page.getByLabel('Period of the table').selectOption('Last round');
      await getFilter().fill('atlas fjord');
      await page.getByLabel('Filter by task').selectOption('chat');
      await page.getByRole('button', { name: 'Median latency' }).click();
      await page.getByRole('button', { name: 'fjord:8b' }).click();
      const { search } = new URL(page.url());
      expect(search).toBe('?period=round&models=atlas+fjord&task=chat&sort=latency_p50&open=fjord%3A8b%3Achat');
      for (const restore of [() => page.reload(), () => page.close().then(() => open(service, search))]) {
        await restore();
        await expectRows('atlas-mini, chat', 'atlas-pro, chat', 'fjord:8b, chat');
        await expectText(page, '1 round,', 'The history reaches back to');
        expect(await page.getByRole('button', { expanded: true }).allTextContents()).toEqual(['fjord:8b']);
        expect([await getFilter().inputValue(), page.url().endsWith(search)]).toEqual(['atlas fjord', true]);
      }
    });

    it('undoes one change with each press of the back button', async () => {
      await open(service);
      await getFilter().pressSequentially('delta');
      await page.getByRole('button', { name: 'delta' }).click();
      await page.goBack();
      await page.getByRole('button', { name: 'delta', expanded: false }).waitFor();
      await expectRows('delta, chat');
      await page.goBack();
      await page.getByRole('button', { name: 'zephyr' }).waitFor();
      expect(await getFilter().inputValue()).toBe('');
      await page.goForward();
      await expectRows('delta, chat');
    });

    it('shows all rows for an outdated link', async () => {
      await open(service, '?cluster=ab&period=month&task=gone&sort=-price&open=gone:chat&layout=grid');
      await expectText(page, 'The selected task has no rows in this period', `${ROUNDS} rounds combined`);
      await expectText(page, 'The selected model gone has no row', 'No retained round has enough data for a history.');
      expect(await getRowButtons().count()).toBe(10);
      if (service === 'coordinator') await expectText(page, "This fleet lacks the link's cluster");
    });

    it('treats markup in a link as text', async () => {
      await open(
        service,
        `?${new URLSearchParams({ models: MARKUP, task: MARKUP, open: `${MARKUP}:chat` }).toString()}`,
      );
      await expectText(page, 'No model matches the filter', `The selected model ${MARKUP} has no row`);
      expect([await getFilter().inputValue(), await page.locator('img').count()]).toEqual([MARKUP, 0]);
      expect(await findPageProblems(page, `${service}-no-match`)).toEqual([]);
    });

    it('omits a pasted token from the URL', async () => {
      await open(service, '?token=from-another-tool');
      await getFilter().fill('delta 3q2-7wXk9LmZr4TbV8nHc1YsD6fGj0Ua');
      await expectRows('delta, chat');
      expect(page.url()).toMatch(/\/dashboard\/\?models=delta$/);
    });

    it('selects exactly one model with quotation marks, in any case', async () => {
      await open(service, '?models=atlas&task=chat');
      await getFilter().fill('"atlas" "Atlas-Pro"');
      await expectRows('atlas-pro, chat');
      expect(readQuery()).toEqual({ models: '"Atlas-Pro"', task: 'chat' });
    });

    describe('in the history of a halved price', () => {
      const getChart = (): Locator => page.getByRole('img', { name: 'History of USD/1M tokens' });
      const getSlider = (): Locator => page.getByRole('slider', { name: 'USD/1M tokens' });
      async function expectTip(price: number): Promise<void> {
        await eventually(`a tip with about ${price}`, async () => {
          const [text = ''] = await page.getByRole('tooltip').allTextContents();
          const [, value] = /^\d+\s\w+, \d\d:\d\d: ([\d.]+) ± [\d.]+/.exec(text) ?? [];
          return Math.abs(Math.log2(Number(value) / price)) < 0.5;
        });
      }
      beforeEach(async () => {
        await open(service, '?open=atlas-pro:chat');
        await expectText(page, `and covers ${ROUNDS} rounds`);
        await getChart().scrollIntoViewIfNeeded();
      });

      it('shows the point under the pointer', async () => {
        expect(await page.getByRole('img', { name: 'History of' }).count()).toBe(7);
        expect(await findPageProblems(page, `${service}-history`)).toEqual([]);
        await getChart().hover({ position: { x: 60, y: 50 } });
        await expectTip(8);
        await page.mouse.move(0, 0);
        await page.getByRole('tooltip').waitFor({ state: 'detached' });
      });

      it('moves between the points with the keyboard', async () => {
        await getSlider().focus();
        await expectTip(4);
        await page.keyboard.press('Home');
        await expectTip(8);
        expect(await getSlider().getAttribute('aria-valuetext')).toBe(await page.getByRole('tooltip').textContent());
        await page.keyboard.press('Escape');
        await page.getByRole('tooltip').waitFor({ state: 'detached' });
      });

      it('retains the point after a tap', async () => {
        const { x, y } = (await getChart().boundingBox())!;
        const session = await context.newCDPSession(page);
        await session.send('Input.dispatchTouchEvent', { type: 'touchStart', touchPoints: [{ x: x + 60, y: y + 50 }] });
        await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
        await eventually('the focus', async () => (await page.evaluate('document.activeElement.type')) === 'range');
        await expectTip(8);
      });
    });

    it('shows the history of a linked model that the period lacks', async () => {
      await open(service, '?period=round&open=echo:chat');
      await expectText(page, 'The selected model echo has no row for the task chat in this period.');
      await page.getByRole('img', { name: 'History of Success' }).waitFor();
      expect(await findPageProblems(page, `${service}-linked`)).toEqual([]);
      await page.getByRole('button', { name: 'Close' }).click();
      await page.locator('.model-details').waitFor({ state: 'detached' });
    });

    it('scrolls to the row that a link opens', async () => {
      await open(service, '?open=atlas-mini:code');
      const button = page.getByRole('button', { expanded: true });
      await eventually('the row to be in view', async () => ((await button.boundingBox())?.y ?? Infinity) < 360);
    });

    it('shows a gap for a round without the pair', async () => {
      await open(service, '?open=cedar:chat');
      await page.getByRole('slider', { name: 'Requests per round' }).press('ArrowLeft');
      await page.getByRole('tooltip').getByText(': no value').waitFor();
    });

    it('explains a history that fails to load', async () => {
      await open(service);
      await page.route('**/history?pair=delta*', (route) =>
        route.fulfill({ status: 503, json: { detail: 'the store is busy' } }),
      );
      await page.getByRole('button', { name: 'delta' }).click();
      await expectText(page, 'Could not load the history: the store is busy.');
      expect(complaints.splice(0)).toEqual([expect.stringContaining('503')]);
    });
  });

  it("lists a model among the node's own values only if the table lacks it", async () => {
    await open('node', '?period=round');
    const own = page.getByRole('rowheader', { name: 'echo' }).filter({ hasNot: page.getByRole('button') });
    await own.waitFor();
    await page.getByLabel('Period of the table').selectOption('Last week');
    await page.getByRole('button', { name: 'echo' }).waitFor();
    await own.waitFor({ state: 'detached' });
  });

  it('starts the trends with the busiest models, and follows the filter', async () => {
    await open('coordinator', '?sort=name');
    await page.getByText('Trends by task').click();
    const listLines = async (): Promise<string[]> =>
      (await page.locator('.trends .legend li').allTextContents()).map((text) => text.split(' ')[0]);
    await expectText(page, 'The chart shows the 6 busiest of 8 models.');
    expect(await listLines()).toEqual(['atlas-pro', 'bargain', 'delta', 'echo', 'fjord:8b', 'zephyr']);
    await page.getByLabel('Metric').selectOption('Quality');
    await page.getByRole('img', { name: 'Quality by model' }).waitFor();
    expect(await listLines()).not.toContain('atlas-mini');
    await page.getByLabel('Metric').selectOption('Success (%)');
    await page.getByLabel('Models of the trends').fill('mini cedar');
    await expectRows('atlas-mini, chat', 'cedar, chat', 'atlas-mini, code');
    expect(await listLines()).toEqual(['atlas-mini', 'cedar']);
    await page.getByLabel('Filter by task').selectOption('code');
    await page.getByRole('img', { name: 'by model for code' }).waitFor();
    expect(await listLines()).toEqual(['atlas-mini']);
    expect(await findPageProblems(page, 'trends-filter')).toEqual([]);
  });
});
