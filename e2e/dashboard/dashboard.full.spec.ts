/**
 * Tests the dashboard in a real browser against running services: an empty system, a healthy one after several days,
 * and a failing one. Set SCREENSHOTS to a directory to write the screenshots for docs/reference/monitoring.md there.
 */
import { type Browser, type BrowserContext, type Page } from 'playwright-core';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { eventually } from '@secagg/test-support/wait';
import { makeLargeAttendance, stubResponses, troubledCoordinator } from './support/responses';
import {
  findPageProblems,
  findChromium,
  launchBrowser,
  NARROW_PHONE,
  type OpenedPage,
  openPage,
  openWindow,
} from './support/browser';
import { expectText, readRoundFacts, toggleDetails } from './support/page-actions';
import { finishScheduledRound, ROUND_MS, ROUTERS, setUpDashboards, startRouter } from './support/setup';
import { generateTraffic, reportRareTask, reportScores, routeRequests, simulateOutage } from './support/traffic';
import { Fleet } from '../support/fleet';
import { simulateRegression, simulateUnevenFleet } from './support/reports';

const chromium = findChromium();
const withBrowser = chromium === undefined ? describe.skip : describe;
if (chromium === undefined)
  process.stderr.write('SKIPPED: the dashboard needs chromium (apt-get install chromium, or SECAGG_CHROMIUM)\n');

/** Number of rounds to publish, at one per day. */
const PUBLISHED = 3;
const HOUR_MS = 3_600_000;

withBrowser('the dashboard', () => {
  let browser: Browser;
  let context: BrowserContext;
  let elsewhere: BrowserContext;
  let fleet: Fleet;
  let createLoginLink: () => string;
  let coordinator: OpenedPage;
  let router: OpenedPage;

  beforeAll(async () => {
    fleet = new Fleet(ROUTERS, 'north');
    // Without the measure quality, noise cannot hide the notice that the rounds contain no scores.
    createLoginLink = await setUpDashboards(fleet, { measures: ['success', 'latency', 'cost'] });
    await Promise.all([
      fleet.startCoordinator(),
      launchBrowser(chromium as string).then(async (started) => {
        browser = started;
        context = await browser.newContext();
        elsewhere = await openWindow(browser);
      }),
    ]);
    coordinator = await openPage(context, `${fleet.url}/dashboard`);
  });
  afterAll(async () => {
    await browser?.close();
    await fleet?.close();
  });

  /** Opens a page in a second browser profile that has no session, with canned responses for some paths. */
  const openElsewhere = async (url: string, responses = {}): Promise<OpenedPage> => {
    await Promise.all([elsewhere.clearCookies(), elsewhere.unrouteAll()]);
    await stubResponses(elsewhere, responses);
    return openPage(elsewhere, url);
  };
  const logIn = async (page: Page): Promise<void> => {
    await page.getByLabel('Your token').fill(fleet.token);
    await page.keyboard.press('Enter');
  };
  /** Logs in after the session has expired, which takes one working day. Expects only 401 errors in the console. */
  const logInAgain = async ({ page, complaints }: OpenedPage): Promise<void> => {
    await page.getByLabel('Your token').waitFor();
    await logIn(page);
    await page.getByRole('button', { name: 'Log out' }).waitFor();
    expect(complaints.splice(0).filter((message) => !message.includes('status of 401'))).toEqual([]);
  };

  it('logs in with a valid token', async () => {
    const { page } = coordinator;
    await page.getByLabel('Your token').waitFor();
    expect(await findPageProblems(page, 'login')).toEqual([]);
    await logIn(page);
    await page.getByRole('button', { name: 'Log out' }).waitFor();

    // Injected scripts must not run.
    const isRun = await page.evaluate(`document.head.append(
      Object.assign(document.createElement('script'), { textContent: 'window.isRun = true' })), window.isRun === true`);
    expect(isRun).toBe(false);
    expect(coordinator.complaints.splice(0)).toEqual([expect.stringContaining('Content Security Policy')]);

    // Scripts must not be able to read the session cookie, and the token must not be stored anywhere else.
    const kept = await page.evaluate('document.cookie + JSON.stringify({ ...localStorage, ...sessionStorage })');
    expect(kept).toBe('{}');
    const [cookie] = await context.cookies();
    expect(cookie).toMatchObject({ httpOnly: true, sameSite: 'Strict' });
    expect(cookie.value).not.toContain(fleet.token);
  });

  it('shows the first steps for an empty system', async () => {
    const { page } = coordinator;
    await toggleDetails(page);
    await expectText(
      page,
      'There is no committee, so no round can start (missing: router-0',
      'No rounds yet',
      'No trends yet',
    );
    expect(await findPageProblems(page, 'coordinator-empty')).toEqual([]);

    await startRouter(fleet, 'router-0');
    router = await openPage(context, `${fleet.node('router-0').url}/dashboard/`);
    await logIn(router.page);
    await router.page.getByText('Fleet, rounds and privacy').click();
    expect(await router.page.getByText(/routing/i).count()).toBe(0);
    await expectText(
      router.page,
      'This node has not participated in a round yet.',
      'No charges yet',
      'Connect your gateway',
    );
    expect(await findPageProblems(router.page, 'router-empty')).toEqual([]);
  });

  it('shows the API reference for each service', async () => {
    for (const [name, { page: dashboard }] of Object.entries({ coordinator, router })) {
      const { page, complaints } = await openPage(context, new URL('api.html', dashboard.url()).href);
      await page.getByLabel('Search').fill('put policy');
      await page.getByText('PUT /v1/fleet').click();
      await expectText(page, 'content-type: application/cbor', 'fleet-documents', '204');
      await page.getByLabel('Search').fill('');
      expect(await findPageProblems(page, `${name}-api`)).toEqual([]);
      await page.getByRole('link', { name: 'Dashboard' }).click();
      await page.getByRole('button', { name: 'Log out' }).waitFor();
      expect(complaints).toEqual([]);
      await page.close();
    }
  });

  it('accepts a signed login link only once', async () => {
    const link = createLoginLink();
    const first = await openElsewhere(link);
    await expectText(first.page, 'alice');
    // The signed request must not remain in the browser history.
    expect(first.page.url()).toBe(link.slice(0, link.indexOf('#')));
    expect(first.complaints).toEqual([]);
    await first.page.close();
    const second = await openElsewhere(link);
    await expectText(second.page, 'This link has expired or was already used.');
    await second.page.close();
  });

  describe('with two troubled clusters', () => {
    let page: Page;
    let complaints: string[];
    beforeAll(async () => {
      ({ page, complaints } = await openElsewhere(coordinator.page.url(), troubledCoordinator));
    });
    afterAll(() => page.close());

    it('combines tasks and rounds for a fleet with little traffic', async () => {
      const panel = page.getByRole('region', { name: 'Models across the fleet' });
      await panel.getByText(/all models together is .*% .*3 rounds/).waitFor();
      await panel
        .getByRole('row', { name: /^model-.*%/ })
        .first()
        .waitFor();
      await panel.getByText('All tasks (not ranked)').waitFor();
      expect(await panel.textContent()).toContain('too few requests for the noise: model-');
    });

    it('shows the problems without expanding a section', () =>
      expectText(page, 'The fleet is running but needs attention', '1 router sent an invalid input'));

    it('shows the problems above the models', async () => {
      expect(await page.locator('main > :first-child').textContent()).toContain('sent an invalid input');
    });

    it('hides estimates that are dominated by noise', async () => {
      await toggleDetails(page);
      await page.getByRole('region', { name: 'Trends' }).getByText('open-8b not known yet').waitFor();
    });

    it('shows the required actions for each cluster', async () => {
      await page.getByLabel('Cluster').selectOption('north');
      await expectText(
        page,
        'Sent an invalid input',
        'Excluded until it has a new key',
        'Waiting for approval',
        'secagg routers approve rome-4=3c3c',
        'secagg round start',
      );
      expect(await findPageProblems(page, 'coordinator-due', NARROW_PHONE)).toEqual([]);
      await page.getByLabel('Cluster').selectOption('south');
      await expectText(page, 'rome-1', 'The privacy budget is spent', 'The next round can start on');
      expect(await findPageProblems(page, 'coordinator-second-cluster')).toEqual([]);
      expect(complaints).toEqual([]);
    });
  });

  it('lists only the absent ones of 300 routers, without a click', async () => {
    const routers = makeLargeAttendance();
    const responses = { ...troubledCoordinator, [`/v1/clusters/${routers.cluster}/routers`]: routers };
    const { page } = await openElsewhere(coordinator.page.url(), responses);
    const panel = page.getByRole('region', { name: 'Routers in recent rounds' });
    await panel.getByText('285 of 300').waitFor();
    expect(await panel.locator('tbody tr').count()).toBe(10);
    expect(await panel.locator('tbody tr').first().getByText('Missed').count()).toBe(2);
    expect(await page.getByRole('region', { name: 'Privacy budget' }).isVisible()).toBe(true);
    expect(await findPageProblems(page, 'attendance')).toEqual([]);
    await panel.getByRole('button', { name: 'Show all 30' }).click();
    expect(await panel.locator('tbody tr').count()).toBe(30);
    await page.close();
  });

  it('shows the results and privacy cost of a healthy system', async () => {
    const report = (day: number): Promise<unknown> =>
      Promise.all([...fleet.nodes.values()].map(({ client }) => client.postObservations(generateTraffic(day))));
    await Promise.all(['router-1', 'router-2'].map((id) => startRouter(fleet, id)));
    await report(0);
    // The last router completes the committee, which starts the first round.
    await startRouter(fleet, 'router-3');
    await finishScheduledRound(fleet, 1);
    for (let day = 1; day < PUBLISHED; day++) {
      await report(day);
      fleet.clock.advance(DAY_MS);
      await finishScheduledRound(fleet, day + 1);
    }
    await logInAgain(coordinator);
    await logInAgain(router);
    const { page } = coordinator;
    await toggleDetails(page);
    await expectText(page, 'The fleet is', 'was published', 'not projected to run out', 'open-70b');
    await expectText(
      page,
      'Collecting a baseline',
      '4 of 4',
      `routers are in round ${PUBLISHED}`,
      'Members recompute the result',
      'Connected',
    );
    await page
      .getByRole('region', { name: 'Models across the fleet' })
      .getByText(`${PUBLISHED} rounds combined`)
      .waitFor();
    expect(await findPageProblems(page, 'coordinator', NARROW_PHONE)).toEqual([]);

    await router.page.getByText('Fleet, rounds and privacy').click();
    await expectText(
      router.page,
      'This node is participating in rounds',
      'Included',
      'Corrected to',
      'open-70b',
      'europe',
      'no totals yet',
      'Collecting a baseline',
    );
    const model = router.page.getByRole('button', { name: 'atlas-pro' }).first();
    await model.click();
    await router.page
      .getByRole('group', { name: 'Your values next to' })
      .getByRole('row', { name: /^Success.*to/ })
      .waitFor();
    expect(await router.page.getByText('Models by task').count()).toBe(0);
    expect(await findPageProblems(router.page, 'router')).toEqual([]);
    await model.click();
  });

  it('repaints the chart when the colour scheme changes', async () => {
    const { page } = coordinator;
    const pixels = "document.querySelector('canvas').toDataURL()";
    await page.locator('canvas').first().waitFor();
    const isDark = await page.evaluate("matchMedia('(prefers-color-scheme: dark)').matches");
    const before = await page.evaluate(pixels);
    await page.emulateMedia({ colorScheme: isDark ? 'light' : 'dark' });
    await eventually('the chart has new colours', async () => (await page.evaluate(pixels)) !== before);
  });

  it('leads both pages with a model that became worse', async () => {
    const responses = {
      ...(await simulateUnevenFleet(troubledCoordinator['/signal'])),
      '/regressions': simulateRegression(),
    };
    for (const [name, opened] of Object.entries({ coordinator, router })) {
      const { page } = await openElsewhere(opened.page.url(), responses);
      await logIn(page);
      const panel = page.locator('main .panel').first();
      await panel.getByText('atlas-pro has become worse').waitFor();
      expect(await panel.textContent()).toMatch(/atlas-pro fell by .*95% interval.*can detect a loss of about/);
      await panel.getByRole('button', { name: 'atlas-pro' }).first().click();
      const marked = await panel
        .getByRole('rowheader', { name: 'worse overall' })
        .locator('[aria-expanded]')
        .allTextContents();
      expect(new Set(marked)).toEqual(new Set(['atlas-pro']));
      await panel.getByText('Net win rate (%), worse since').waitFor();
      expect(await findPageProblems(page, `${name}-regression`)).toEqual([]);
      await page.close();
    }
  });

  it('warns that no scores are arriving', async () => {
    await routeRequests(fleet.node('router-1').client, 5);
    const { page } = await openElsewhere(`${fleet.node('router-1').url}/dashboard/`);
    await logIn(page);
    await page.getByText(/^Notes/).click();
    await expectText(page, 'No quality scores have arrived', 'ROUTER_NODE_JUDGE');
    await page.close();
  });

  it('compares routing with the default model', async () => {
    await reportScores(fleet.node('router-0').client);
    for (let hour = 0; hour < 3; hour++) {
      await routeRequests(fleet.node('router-0').client, 150, true);
      fleet.clock.advance(HOUR_MS);
    }
    const { page } = router;
    const panel = page.getByRole('region', { name: 'Compared with your default model, atlas-pro' });
    for (const text of [/^Routing has saved/, /±\s[\d.]+ points/, 'With a ceiling of', 'It covers 450 of 450 requests'])
      await panel.getByText(text).first().waitFor();
    await expectText(page, "The fleet's rounds contain no scores above their noise.");
    await page.getByText('Fleet, rounds and privacy').click();
    // The node treats each jump of the clock as a system sleep, and reconnects.
    await expectText(page, 'This node is participating in rounds');
    expect(await findPageProblems(page, 'router-savings')).toEqual([]);
    expect(await page.evaluate('document.documentElement.scrollHeight')).toBeLessThan(2700);
  });

  it('shows no estimate for a task without requests', async () => {
    await reportRareTask(fleet.node('router-0').client);
    const map = router.page.getByRole('region', { name: 'Models by task' });
    await map.getByLabel('Measure').selectOption('success_rate');
    await map.getByText('poetry').waitFor();
    expect(await map.getByRole('row', { name: 'atlas-pro' }).getByRole('cell').allTextContents()).toEqual([
      expect.stringContaining('±'),
      'no data',
      expect.stringContaining('±'),
    ]);
  });

  it('reports failures and the suggested fixes', async () => {
    const { page } = coordinator;
    await Promise.all([fleet.stopNode('router-2'), fleet.stopNode('router-3')]);
    fleet.clock.advance(DAY_MS);
    await logInAgain(coordinator);
    await toggleDetails(page);
    await expectText(page, '2 of 4 committee members are not responding: router-2, router-3.', 'Rounds cannot run');
    await page.locator('.panel.round').getByText('Collecting').first().waitFor();
    fleet.clock.advance(ROUND_MS);
    await expectText(page, 'Aborting');
    fleet.clock.advance(ROUND_MS);
    await expectText(page, 'the committee did not reach a quorum in time');
    expect(await findPageProblems(page, 'coordinator-failing', NARROW_PHONE)).toEqual([]);
    expect(coordinator.complaints).toEqual([]);

    await page.locator('.panel.round').getByRole('link').click();
    expect(await readRoundFacts(page)).toMatchObject({
      Outcome: 'Undecided',
      Missing: expect.stringContaining('router-2, router-3'),
      'No response': '2 committee members: router-2, router-3',
    });
    // Retention removed the first round from memory days ago.
    await page.getByRole('region', { name: 'History' }).getByRole('link', { name: 'Open round 1' }).click();
    await expectText(page, 'yes, recomputed by 2 committee members');

    await fleet.coordinator?.stop();
    await expectText(page, 'Not responding: showing the last known state');
    await logInAgain(router);
    await expectText(router.page, 'This node cannot participate in rounds');
    expect(await findPageProblems(router.page, 'router-failing')).toEqual([]);
  });

  it('shows an unhealthy model and the latest routing decisions', async () => {
    const model = await simulateOutage(fleet.node('router-0').client);
    await router.page.getByText('Model health and latest decisions').click();
    await expectText(router.page, `Routing is avoiding ${model} because of errors or timeouts.`, 'highest score');
    expect(await findPageProblems(router.page, 'router-outage')).toEqual([]);
  });

  it('returns to the login form after logging out', async () => {
    const { page, complaints } = router;
    expect(complaints).toEqual([]);
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByLabel('Your token').waitFor();
    // A poll may reach the node just after the logout.
    expect(complaints.filter((message) => !message.includes('status of 401'))).toEqual([]);
  });
});
