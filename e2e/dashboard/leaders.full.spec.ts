/** Shows a simulated week of thirty models in a real browser, and checks the marks and the plot. */
import { type Browser, type Page } from 'playwright-core';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';
import { findChromium, findPageProblems, launchBrowser, openPage } from './support/browser';
import { simulateThirtyModels, THIRTY_MODELS } from './support/reports';
import { stubResponses, troubledCoordinator } from './support/responses';
import { ROUTERS, setUpDashboards } from './support/setup';

const chromium = findChromium();

(chromium ? describe : describe.skip)('with thirty models', () => {
  let fleet: Fleet;
  let browser: Browser;
  let page: Page;
  let complaints: string[];

  beforeAll(async () => {
    fleet = new Fleet(ROUTERS, 'north');
    const createLoginLink = await setUpDashboards(fleet, {});
    await fleet.startCoordinator();
    browser = await launchBrowser(chromium as string);
    const context = await browser.newContext();
    await stubResponses(context, {
      ...troubledCoordinator,
      ...(await simulateThirtyModels(troubledCoordinator['/signal'])),
    });
    ({ page, complaints } = await openPage(context, createLoginLink()));
    await page.locator('.task-plot svg').waitFor();
  });
  afterAll(async () => {
    await browser?.close();
    await fleet?.close();
  });

  const listMarked = (title: string, mark: string): Promise<string[]> =>
    page
      .locator('.models tr')
      .filter({ has: page.locator(`[data-title="${title}"] .mark`, { hasText: new RegExp(`^ ${mark}$`) }) })
      .getByRole('button', { name: ', chat' })
      .allTextContents();

  it('explains a mark where the reader selects it', async () => {
    const note = page.getByText(/the lead is shared or uncertain.*different prompts/);
    expect(await note.count()).toBe(0);
    await page.locator('.mark button').first().click();
    await note.waitFor();
    await page.keyboard.press('Escape');
    await note.waitFor({ state: 'detached' });
  });

  it('marks a single leader, and a shared lead, in words', async () => {
    expect(await listMarked('Quality', 'highest')).toEqual([THIRTY_MODELS[1]]);
    expect((await listMarked('Median latency (s)', '≈ lowest')).sort()).toEqual(THIRTY_MODELS.slice(2, 4));
  });

  it('marks neither the requests nor equal success rates', async () => {
    expect(await page.locator('[data-title="Requests"] .mark, [data-title="Success (%)"] .mark').count()).toBe(0);
  });

  it('does not mark the mean latency if there are medians', async () => {
    expect(await page.locator('[data-title="Capped mean (s)"]').count()).toBeGreaterThan(0);
    expect(await page.locator('[data-title="Capped mean (s)"] .mark').count()).toBe(0);
  });

  it('explains that the plot shows the price of a token', async () =>
    expect(await page.locator('.task-plot .note').textContent()).toContain('can cost more per request'));

  it('calls no model the best', async () => {
    expect(await page.locator('.panel.models').textContent()).not.toMatch(/\bbest\b/i);
  });

  it.each([
    [1280, 0],
    [360, 30],
  ])('labels every point without an overlap at %i pixels', async (width, keyEntries) => {
    await page.setViewportSize({ width, height: 800 });
    await eventually('the new layout', async () => (await page.locator('.plot-key li').count()) === keyEntries);
    const boxes: { x: number; y: number; width: number }[] = await page.evaluate(
      `[...document.querySelectorAll('.point text')].map((text) => text.getBBox()).map(({ x, y, width }) => ({ x, y, width }))`,
    );
    expect(boxes).toHaveLength(30);
    for (const a of boxes)
      expect(boxes.filter((b) => a.x < b.x + b.width && b.x < a.x + a.width && Math.abs(a.y - b.y) < 12)).toEqual([a]);
  });

  it('is accessible, and fits both widths', async () => {
    expect(await findPageProblems(page, 'thirty-models')).toEqual([]);
    expect(complaints).toEqual([]);
  });

  it('plots success for a task without scores, and names an omitted model', async () => {
    await page.getByLabel('Task of the plot').selectOption('code');
    await page.getByRole('img', { name: 'Cost and success of 3 models' }).waitFor();
    expect(await page.locator('.task-plot .partial text').allTextContents()).toEqual([THIRTY_MODELS[2]]);
    expect(await page.locator('.task-plot .note').textContent()).toContain(`is unknown: ${THIRTY_MODELS[3]}.`);
  });
});
