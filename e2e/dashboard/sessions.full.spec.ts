/** Tests logouts and login links in a real browser, on the pages of a coordinator and of a node. */
import { createLoginCode } from '@secagg/host/login-code';
import { type Browser, type BrowserContext, type Page } from 'playwright-core';
import { onTerminal } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { findChromium, findPageProblems, launchBrowser, openPage, openWindow } from './support/browser';
import { ROUTERS, setUpDashboards } from './support/setup';

const chromium = findChromium();
const withBrowser = chromium === undefined ? describe.skip : describe;
const [NODE] = ROUTERS;
const VIEW = '?period=day&models=gpt';

jest.setTimeout(300_000);

withBrowser('sessions', () => {
  let fleet: Fleet;
  let browser: Browser;
  let context: BrowserContext;
  let createCoordinatorLink: () => string;

  beforeAll(async () => {
    fleet = new Fleet(ROUTERS, 'north');
    createCoordinatorLink = await setUpDashboards(fleet, {});
    await fleet.startCoordinator();
    [browser] = await Promise.all([launchBrowser(chromium as string), fleet.startNode(NODE)]);
    context = await openWindow(browser);
  });
  afterEach(async () => {
    for (const page of context.pages().slice(1)) await page.close();
    await context.clearCookies();
  });
  afterAll(async () => {
    await browser?.close();
    await fleet?.close();
  });

  const findLogOut = (page: Page) => page.getByRole('button', { name: 'Log out' });
  const open = async (url: string): Promise<Page> => (await openPage(context, url)).page;

  async function logIn(origin: string, token = fleet.token): Promise<{ page: Page; cookie: string }> {
    const page = await open(`${origin}/dashboard/`);
    await page.getByLabel('Your token').fill(token);
    await page.keyboard.press('Enter');
    await findLogOut(page).waitFor();
    const [{ name, value }] = await context.cookies();
    return { page, cookie: `${name}=${value}` };
  }

  /** Uses a copy of the cookie outside the browser. */
  async function isLoggedIn(origin: string, cookie: string): Promise<boolean> {
    const response = await fetch(`${origin}/v1/session`, { headers: { cookie, connection: 'close' } });
    expect(response.status).toBe(200);
    return ((await response.json()) as { login: unknown }).login !== null;
  }

  describe.each([
    {
      service: 'coordinator',
      getOrigin: () => fleet.url,
      createLink: () => createCoordinatorLink(),
      restart: async () => {
        await fleet.coordinator?.stop();
        await fleet.startCoordinator();
      },
    },
    {
      service: 'node',
      getOrigin: () => fleet.node(NODE).url,
      createLink: () => {
        const code = Buffer.from(createLoginCode(fleet.token, Date.now())).toString('base64url');
        return `${fleet.node(NODE).url}/dashboard/#login=${code}`;
      },
      restart: () => fleet.stopNode(NODE).then(() => fleet.startNode(NODE)),
    },
  ])('of the $service', ({ service, getOrigin, createLink, restart }) => {
    it('retain the view across a login link in a new tab', async () => {
      await (await open(`${getOrigin()}/dashboard/${VIEW}`)).getByLabel('Your token').waitFor();
      const page = await open(createLink());
      await findLogOut(page).waitFor();
      expect(page.url()).toBe(`${getOrigin()}/dashboard/${VIEW}`);
      expect(await page.evaluate('localStorage.length')).toBe(0);
    });

    it('report a failed logout, and finish it once the network returns', async () => {
      const { page, cookie } = await logIn(getOrigin());
      await page.route('**/v1/session', (route) =>
        route.request().method() === 'DELETE' ? route.abort() : route.continue(),
      );
      await findLogOut(page).click();
      await page.getByText('You are not logged out yet').waitFor();
      expect(await findPageProblems(page, `${service}-failed-logout`)).toEqual([]);
      expect(await isLoggedIn(getOrigin(), cookie)).toBe(true);
      await page.unrouteAll();
      await page.getByLabel('Your token').waitFor();
      expect(await isLoggedIn(getOrigin(), cookie)).toBe(false);
    });

    it('end for a copied cookie, also after a restart', async () => {
      const { cookie: other } = await logIn(getOrigin());
      await context.pages()[1].close();
      await context.clearCookies();
      const { page, cookie } = await logIn(getOrigin());
      await findLogOut(page).click();
      await page.getByLabel('Your token').waitFor();
      await restart();
      expect([await isLoggedIn(getOrigin(), cookie), await isLoggedIn(getOrigin(), other)]).toEqual([false, true]);
    });
  });

  it('end when login add reports that it replaced their login', async () => {
    const add = ['login', 'add', 'bob', '--file', fleet.at('logins')];
    const first = await fleet.secagg(...add, '--json');
    expect(first).toMatchObject({ replaced: false });
    const { page } = await logIn(fleet.url, String(first.token));
    expect((await onTerminal(...add)).out).toContain('Replaced the existing login, which revokes its token');
    await page.getByLabel('Your token').waitFor();
  });
});
