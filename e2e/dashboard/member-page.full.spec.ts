/**
 * Follows a member of a scheduled, recommended fleet from its empty page to a result, with a real LiteLLM that is set up
 * from the page's lines. The tests are consecutive steps. Set SCREENSHOTS to a directory to save a picture of each state.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { type Browser, type BrowserContext, type Page } from 'playwright-core';
import { type Behaviour, type Provider, startProvider } from '@secagg/mock-services/provider';
import { callLitellm, deployment, type Litellm, litellmProgram, startLitellm } from '@secagg/sandbox/litellm';
import { type RewardObservation } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { secagg } from '../../apps/cli/test/support/secagg';
import { findChromium, findPageProblems, launchBrowser, openPage, openWindow } from './support/browser';
import { ModelFleet } from './support/model-fleet';
import { expectText } from './support/page-actions';

jest.setTimeout(600_000);

const chromium = findChromium();
if (!chromium || !litellmProgram) process.stderr.write("SKIPPED: the member's page needs chromium and LiteLLM\n");

const MEMBER = 'router-0';
const NEWCOMER = 'newcomer';
const MODELS = ['large', 'medium', 'small'];
const CALLS = 5;
const WAIT_MS = 150_000;

const repeat = (length: number, pair: string, changes: (i: number) => object = () => ({})): RewardObservation[] => {
  const [model, task] = pair.split(':');
  return Array.from({ length }, (_, i) => ({ model, task, success: true, latency_s: 1 + (i % 3), ...changes(i) }));
};

/** The member never uses `large:code` or `medium:chat`, and is the only router with scores or with `medium:code`. */
const TRAFFIC = {
  member: [
    ...repeat(1500, 'small:chat', (i) => (i < 3 ? { quality: 0.9 } : {})),
    ...repeat(1500, 'large:chat', (i) => ({ success: i % 2 > 0 })),
    ...repeat(300, 'medium:code'),
    ...repeat(40, 'private:chat'),
  ],
  others: ['small:chat', 'large:chat', 'large:code', 'medium:chat'].flatMap((pair) => repeat(1500, pair)),
};

(chromium && litellmProgram ? describe : describe.skip)("a member's page", () => {
  const fleet = new ModelFleet();
  let browser: Browser;
  let context: BrowserContext;
  let provider: Provider;
  let behaviour: Behaviour;
  let litellm: Litellm | undefined;
  let page: Page;

  /** Opens a node's root address. A skip of the clock ends the session, so each step logs in again. */
  async function open(id = MEMBER, prepare?: () => Promise<unknown>): Promise<void> {
    await page?.close();
    await context.clearCookies();
    ({ page } = await openPage(context, fleet.node(id).url));
    await prepare?.();
    await page.getByLabel('Your token').fill(String(fleet.readNodeToken(id)));
    await page.keyboard.press('Enter');
  }

  function call(kind: 'valid' | 'invalid'): Promise<unknown> {
    behaviour = kind === 'valid' ? 'OK' : 400;
    return callLitellm(
      litellm as Litellm,
      '/v1/chat/completions',
      { model: 'small', messages: [{ role: 'user', content: 'Hello' }] },
      { 'x-litellm-tags': 'task:chat', connection: 'close' },
    );
  }

  const getRegion = (name: string) => page.getByRole('region', { name });
  const fail = (path: RegExp) =>
    page.route(path, (route) => route.fulfill({ status: 500, json: { code: 'internal', detail: 'it failed' } }));

  /** Waits until the page shows every line about requests that `secagg status` prints, and returns those lines. */
  async function expectAccountOfStatus(): Promise<string> {
    const { out } = await secagg('status', ...fleet.selectNode(MEMBER));
    const lines = out.match(/^(Last period|This period|Skipped reports).*/gm) ?? [];
    // The bar's legend divides the current period's sentence, and the other lines are folded.
    const parts = lines.flatMap((line) =>
      line.startsWith('This') ? (line.match(/\d[\d,]* (?:are|were|had) [a-z ]*?(?= and |[.,\d])/g) ?? []) : line,
    );
    for (const part of parts) await getRegion('At a glance').getByText(part).waitFor({ state: 'attached' });
    return lines.join('\n');
  }

  async function listOwnRows(): Promise<string[]> {
    const table = page.getByRole('group', { name: 'Your own values' });
    await table.waitFor();
    return (await table.locator('tbody tr:not(.group) th').allTextContents()).sort();
  }

  beforeAll(async () => {
    await fleet.initialise({
      options: `--models ${MODELS.join()} --tasks chat,code --every-s 21600`,
      isScheduled: true,
    });
    await fleet.startCoordinator();
    const port = String(await freePort());
    await fleet.enrol([MEMBER], `--port ${port}`);
    await fleet.enrol(fleet.ids.slice(1));
    await fleet.startNode(MEMBER, { SECAGG_PORT: port });
    await fleet.startNodes();
    provider = await startProvider(() => behaviour);
    browser = await launchBrowser(chromium as string);
    context = await openWindow(browser);
  });
  afterAll(async () => {
    await browser?.close();
    await litellm?.process.stop();
    provider?.close();
    await fleet.close();
  });

  describe('with LiteLLM', () => {
    beforeAll(async () => {
      await open();
      await getRegion('Connect your gateway').waitFor();
      const [exports, init, yaml] = await page.locator('.connection .command code').allTextContents();
      const folder = fleet.at('litellm');
      mkdirSync(folder);
      process.chdir(folder);
      expect(await secagg(...init.split(' ').slice(1))).toMatchObject({ status: 0 });
      const script = `${exports}; printenv ROUTER_NODE_URL ROUTER_NODE_TOKEN`;
      const [url, token] = (await promisify(execFile)('sh', ['-ec', script])).stdout.split('\n');
      litellm = await startLitellm({
        folder,
        config: {
          model_list: [deployment('small', provider.url)],
          litellm_settings: { callbacks: [/\[(.*)]/.exec(yaml)?.[1]] },
        },
        modules: [],
        environment: { ROUTER_NODE_URL: url, ROUTER_NODE_TOKEN: token },
      });
    });

    it('leads with a rejected token', async () => {
      const file = fleet.at(MEMBER, 'token.key');
      const token = readFileSync(file);
      writeFileSync(file, 'a-token-that-the-gateway-lacks');
      await open();
      await call('invalid');
      await page.locator('main > :first-child').getByText('because its token was wrong or missing').first().waitFor();
      await getRegion('Connect your gateway').waitFor();
      expect(await findPageProblems(page, 'member-token')).toEqual([]);
      writeFileSync(file, token);
    });

    it('explains skipped calls, and no longer leads with the token', async () => {
      await open();
      await call('invalid');
      await expectText(page, "(failed because of the caller's input", 'This period: No accepted requests.');
      expect(await page.locator('main > :first-child').textContent()).not.toContain('rejected');
      expect(await getRegion('Connect your gateway').count()).toBe(0);
      expect(await findPageProblems(page, 'member-skipped')).toEqual([]);
    });

    it("shows the gateway's calls as its own values", async () => {
      for (let i = 0; i < CALLS; i++) await call('valid');
      await expectText(page, `This period: ${CALLS} requests`, `${CALLS} are waiting for the round at`);
      expect(await listOwnRows()).toEqual(['small']);
    });
  });

  it('counts the same waiting requests in both panels and the command', async () => {
    for (const [id, { client }] of fleet.nodes)
      await client.postObservations(TRAFFIC[id === MEMBER ? 'member' : 'others']);
    const account = await expectAccountOfStatus();
    expect(account).toMatch(/3,345 requests. 3,305 are waiting .* and 40 had an unlisted model/);
    await page.getByText('Fleet, rounds and privacy').click();
    expect(await getRegion('Contributions').locator('p.fact').allTextContents()).toEqual([account.split('\n')[0]]);
  });

  describe('after the first scheduled round', () => {
    beforeAll(async () => {
      // A node that joins during a period skips its round.
      await fleet.skipTo(fleet.clock.nowMs + HOUR_MS);
      await fleet.admit(NEWCOMER);
      const { clusters } = await withCoordinator(fleet.url, { directory: fleet.directory }, (client) =>
        client.overview(),
      );
      fleet.clock.advanceTo(Date.parse(String(clusters[0].next)));
      await fleet.finishRound(await fleet.waitForRound(), fleet.ids);
      await eventually(
        'the comparison',
        async () => Boolean((await fleet.status(MEMBER)).below_fleet?.length),
        WAIT_MS,
      );
      await open();
      await page.locator('[data-title="Your success (%)"]').first().waitFor();
    });

    it("shows the same pairs and values as the coordinator's page", async () => {
      const readRows = async (opened: Page): Promise<string[][]> => {
        const table = opened.getByRole('group', { name: 'Models across the fleet' });
        await table.waitFor();
        const cells = ['[aria-expanded]', '[data-title="Requests"]', '[data-title="Success (%)"]'];
        return Promise.all(cells.map((cell) => table.locator(`tbody ${cell}`).allTextContents()));
      };
      const { page: dashboard } = await fleet.openDashboard(context, 'coordinator');
      const rows = await readRows(dashboard);
      await dashboard.close();
      await page.bringToFront();
      expect(rows.map(({ length }) => length)).toEqual([4, 4, 4]);
      expect(await readRows(page)).toEqual(rows);
    });

    it("retains own values that the fleet's table lacks", async () =>
      expect(await listOwnRows()).toEqual(['medium', 'private', 'small']));

    it('shows the absent measure on a phone', async () => {
      await page.setViewportSize({ width: 375, height: 800 });
      const titles = getRegion('Your own values').locator('thead th:visible');
      expect(await titles.allTextContents()).toContain('Quality');
      await page.getByLabel('Your measure').selectOption('Requests');
      await titles.getByText('Requests').waitFor();
      await page.setViewportSize({ width: 1280, height: 900 });
    });

    it('names the encrypted task, and not its published model', async () => {
      await page.getByText(/^Notes/).click();
      await expectText(page, 'did not decrypt medium:code, so');
    });

    it('labels only a task that the member used, and names the rounds', async () => {
      const labelled = page.getByRole('rowheader', { name: /clearly lower overall in the last four rounds/ });
      expect(await labelled.locator('[aria-expanded]').evaluateAll((all) => all.map((one) => one.ariaLabel))).toEqual([
        'large, chat',
      ]);
    });

    it("accounts for the round's requests", async () => {
      expect(await expectAccountOfStatus()).toContain(
        '3,005 were published, 300 are carried to a later round and 40 had',
      );
      await page.getByText('Fleet, rounds and privacy').click();
      await getRegion('Contributions').getByText('3,005 were published').waitFor();
      expect(await findPageProblems(page, 'member-result')).toEqual([]);
    });

    it("shows all own values if the fleet's values fail to load", async () => {
      await open(MEMBER, () => fail(/\/v1\/signal/));
      expect(await listOwnRows()).toEqual(['large', 'medium', 'private', 'small']);
    });

    it('claims nothing if the status fails to load', async () => {
      await open(MEMBER, () => fail(/\/v1\/status/));
      await expectText(page, 'Could not load');
      expect(await page.locator('main').textContent()).toBe(
        "Could not load the node's status: it failed (internal). Retrying …",
      );
    });

    it('claims no empty state if other panels fail to load', async () => {
      await open(MEMBER, () => fail(/\/v1\/(?!status|session)/));
      await page.getByText('Fleet, rounds and privacy').click();
      for (const name of ['Models across the fleet', 'Your own values', 'Privacy ledger'])
        await getRegion(name).getByText('Could not load this panel').waitFor();
      expect(await page.locator('main').textContent()).not.toMatch(/No (rounds?|charges|ledger)|Connect your/);
      expect(await findPageProblems(page, 'member-unloaded')).toEqual([]);
    });
  });

  it('calls no failing model healthy, and claims no routing', async () => {
    const { client, url } = fleet.node('router-1');
    await client.postObservations(repeat(12, 'small:chat', () => ({ success: false })));
    await open('router-1', () =>
      // A breaker stays closed at this rate only after a long history of such failures.
      page.route(/\/v1\/status/, async (route) => {
        const text = await (await fleet.fetch(`${url}/v1/status`)).text();
        const counts = '"recent_calls":40,"recent_failures":22';
        const body = text.replace(/("model":"large"[^}]*)"recent_calls":\d+,"recent_failures":\d+/, `$1${counts}`);
        await route.fulfill({ contentType: 'application/json', body });
      }),
    );
    for (const title of [/^Notes/, 'Model health']) await page.getByText(title).first().click();
    await expectText(page, "The gateway's calls to small are failing because of errors or timeouts.");
    for (const name of ['small Unhealthy', 'large Often fails 22 of 40', 'medium Healthy'])
      await getRegion('Model health').getByRole('row', { name }).waitFor();
    expect(await page.locator('main').textContent()).not.toMatch(/routing/i);
    expect(await findPageProblems(page, 'member-health')).toEqual([]);
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  });

  describe('of a member that has not been in a round', () => {
    beforeAll(async () => {
      await fleet.node(NEWCOMER).client.postObservations(repeat(50, 'large:chat'));
      await eventually('the result', async () => (await fleet.status(NEWCOMER)).signal_round === 1, WAIT_MS);
      await open(NEWCOMER);
    });

    it("shows its own values next to the fleet's", async () => {
      await page.getByRole('button', { name: 'large, chat' }).waitFor();
      expect(await listOwnRows()).toEqual(['large']);
    });

    it('does not call a revoked certificate valid', async () => {
      await page.getByText('Fleet, rounds and privacy').click();
      await getRegion('Certificate').getByText('Valid until').waitFor();
      await fleet.operate(`routers revoke ${NEWCOMER}`);
      await getRegion('Certificate').getByText('Revoked').waitFor();
      expect(await getRegion('Certificate').textContent()).not.toMatch(/valid/i);
      expect(await getRegion('Contributions').textContent()).not.toContain('will join');
      expect(await findPageProblems(page, 'member-revoked')).toEqual([]);
    });
  });

  it("dates the result during the coordinator's outage", async () => {
    await fleet.node(MEMBER).client.postObservations(repeat(10, 'small:chat'));
    await open();
    await expectText(page, '10 are waiting');
    await fleet.coordinator?.stop();
    await getRegion('At a glance')
      .getByText(/The last result is from round 1, .* ago\)/)
      .waitFor();
    expect(await findPageProblems(page, 'member-outage')).toEqual([]);
  });
});
