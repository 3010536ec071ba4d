/** Reads a real request for consent on a node's page, in another time zone, and in the terminal. */
import { type Browser, type Page } from 'playwright-core';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { findChromium, findPageProblems, launchBrowser, NARROW_PHONE, openPage } from './support/browser';

const chromium = findChromium();
const MEMBER = 'router-0';
const TOKYO_OFFSET_MS = 9 * 3_600_000;

const report = (count: number, model: string) => Array(count).fill({ model, success: true, latency_s: 1 });
const formatMinute = (ms: number): string => new Date(ms).toISOString().slice(0, 16).replace('T', ' ');

(chromium ? describe : describe.skip)('after the policy has become weaker in four terms', () => {
  const fleet = new Fleet();
  let browser: Browser;
  let page: Page;
  const getProblem = () => page.locator('ul.due > li', { hasText: 'Your consent is needed' });

  beforeAll(async () => {
    await fleet.initialise({ options: '--models large,small --every-s 21600', isScheduled: true });
    await fleet.startCoordinator();
    await fleet.enrol();
    const { url } = await fleet.startNode(MEMBER);
    await fleet.waitForNodes();
    await fleet.waitForPolicy([MEMBER]);
    await fleet.operate(`fleet policy --cluster ${fleet.cluster} --max-epoch-hours 200 --min-routers-per-pair 1`);
    await fleet.operate('fleet publish');
    await fleet.waitForPolicy([MEMBER]);
    await fleet.node(MEMBER).client.postObservations([...report(90, 'small'), ...report(10, 'unlisted')]);
    browser = await launchBrowser(chromium as string);
    ({ page } = await openPage(await browser.newContext({ timezoneId: 'Asia/Tokyo' }), url));
    await page.getByLabel('Your token').fill(String(fleet.readNodeToken(MEMBER)));
    await page.keyboard.press('Enter');
    await getProblem().waitFor();
  });
  afterAll(async () => {
    await browser?.close();
    await fleet.close();
  });

  it('lists each term, and shows only the recommended command', async () => {
    expect(await getProblem().locator('.problem-facts li').count()).toBe(5);
    expect(await getProblem().locator('.remedy:visible .command code').allTextContents()).toEqual([
      expect.stringMatching(/^secagg privacy accept \d+$/),
    ]);
    expect(await getProblem().getByText('acceptPolicyVersion').isVisible()).toBe(false);
    expect(await page.locator('main').innerText()).not.toMatch(/\brho\b/i);
    expect(await findPageProblems(page, 'member-consent', NARROW_PHONE)).toEqual([]);
  });

  it('prints the same parts in the terminal', async () => {
    const { out } = await secagg('status', ...fleet.selectNode(MEMBER));
    expect(out).toMatch(
      /Your consent is needed\n( +- .*\n){5} +-> if you accept.*\n +.*secagg privacy accept \d+\n +Other options:\n/,
    );
  });

  it("divides the bar in proportion to the period's requests", async () => {
    await page.getByText('100 requests', { exact: true }).waitFor();
    const [waiting, unlisted] = await page
      .locator('.period > :first-child .period-bar > span')
      .evaluateAll((parts) => parts.map((part) => part.getBoundingClientRect().width));
    expect(waiting / unlisted).toBeCloseTo(9, 0);
    expect(await page.locator('.period-legend li').allTextContents()).toEqual([
      '90 are waiting for your consent',
      '10 had an unlisted model',
    ]);
  });

  it("shows the deadline in the reader's zone, and in UTC on request", async () => {
    const readDeadline = async () => (await fleet.status(MEMBER)).results?.next_at ?? '';
    await eventually('the next round to be known', async () => (await readDeadline()) !== '');
    const deadlineMs = Date.parse(await readDeadline());
    await getProblem()
      .getByText(`${formatMinute(deadlineMs + TOKYO_OFFSET_MS)} GMT+9`)
      .waitFor();
    await page.getByRole('button', { name: 'Show UTC' }).click();
    await getProblem()
      .getByText(`${formatMinute(deadlineMs)} UTC`)
      .waitFor();
    await page.reload();
    await getProblem()
      .getByText(`${formatMinute(deadlineMs)} UTC`)
      .waitFor();
  });
});
