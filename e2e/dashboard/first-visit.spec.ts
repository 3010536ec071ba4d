/**
 * Follows the dashboard as a newcomer does after the README's installation, and pastes its commands into a shell. The
 * tests run in order. They only add the options that hold a round.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { checkPackagedPrograms } from '@secagg/fixtures/programs';
import { findFreePorts } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, HELD_ROUND_OPTIONS, sendContributions, waitUntilPrepared } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { Terminal } from '@secagg/testbed/terminal';
import { type Browser, type Locator, type Page } from 'playwright-core';
import { findChromium, findPageProblems, launchBrowser, NARROW_PHONE, openPage } from './support/browser';
import { expectText, readRoundFacts, toggleDetails } from './support/page-actions';

const chromium = findChromium();
const NODES = 6;
const SECAGG = 'SECAGG_FLEET_DIR=trial npx secagg';
jest.setTimeout(600_000);

/** Unpacks the package, and links its command as `npm install` does. */
function installPackage(directory: string): void {
  checkPackagedPrograms();
  const install = ['tools/build/packages/src/install.mjs', directory, 'secagg'];
  execFileSync(process.execPath, install, { cwd: resolve(__dirname, '../..') });
  const main = join(directory, 'node_modules/secagg/dist/tools/cli/main.js');
  chmodSync(main, 0o755);
  mkdirSync(join(directory, 'node_modules/.bin'));
  symlinkSync(main, join(directory, 'node_modules/.bin/secagg'));
}

(chromium ? describe : describe.skip)('in a new local fleet with its own directory', () => {
  const clock = new ShiftedClock();
  const terminals: Terminal[] = [];
  let directory: string;
  let url: string;
  let nodes: { url: string; directory: string }[];
  let browser: Browser;
  let page: Page;

  function paste(command: string): Terminal {
    // npx must find the installed package, and never ask a registry.
    const env = { HOME: directory, npm_config_offline: 'true', ...clock.environment };
    const terminal = new Terminal(['bash', '--norc', '-i'], { cwd: directory, env });
    terminal.type(`${command}; exit\n`);
    terminals.push(terminal);
    return terminal;
  }

  /** Returns the output without its line breaks, which depend on the terminal's width. */
  async function run(command: string): Promise<string> {
    const terminal = paste(command);
    if ((await terminal.exited) !== 0) throw new Error(`${command} failed:\n${terminal.text}`);
    return terminal.text.replace(/\s+/g, ' ');
  }

  const getSteps = (): Locator => page.getByRole('region', { name: 'Next steps' });
  const readVerdict = (): Promise<string | null> => page.locator('.headline .verdict').textContent();

  async function copyCommands(): Promise<string[]> {
    await getSteps().getByText('round start').waitFor();
    return getSteps().locator('.command code').allTextContents();
  }

  async function runRound(command: string, round: number): Promise<void> {
    await Promise.all([run(`${command} ${HELD_ROUND_OPTIONS}`), sendContributions(clock, nodes, round)]);
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-first-visit-'));
    installPackage(directory);
    const port = await findFreePorts(1 + NODES);
    url = `http://127.0.0.1:${port}`;
    const trial = join(directory, 'trial');
    nodes = Array.from({ length: NODES }, (_, i) => ({ url: `http://127.0.0.1:${port + 1 + i}`, directory: trial }));
    const options = `--local --dir trial --models small,large,reasoning --coordinator ${url}`;
    // After Ctrl-C, npx exits before the fleet has stopped. The pipe makes the shell wait for the fleet.
    await paste(`npx secagg fleet up trial ${options} | (trap '' INT; cat)`).waitFor(/is up[^]*Ctrl-C/);
    for (const node of nodes)
      await eventually('the node is ready', async () => (await fetch(`${node.url}/readyz`)).ok, 180_000);
    browser = await launchBrowser(chromium as string);
  });
  afterAll(async () => {
    await browser?.close();
    for (const terminal of terminals) await terminal.close();
    // npx can exit while the services are still closing their stores.
    rmSync(directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 500 });
  });

  it('leads from the root address to a login command that works', async () => {
    ({ page } = await openPage(await browser.newContext(), url));
    const command = await page.getByRole('status').locator('code').textContent();
    const [link] = /http\S+#login=[\w-]+/.exec(await run(command as string)) ?? [];
    await page.goto(link as string);
    await page.getByRole('button', { name: 'Log out' }).waitFor();
  });

  it('shows the traffic and then the round as the next steps', async () => {
    expect(await copyCommands()).toEqual([
      expect.stringMatching(/^node \S+traffic\.mjs --local/),
      expect.stringMatching(`^${SECAGG} round start`),
    ]);
    expect(await readVerdict()).toBe('No usable result yet');
    expect(await page.locator('main').innerText()).not.toContain('needs 7 rounds');
    expect(await findPageProblems(page, 'first-visit', NARROW_PHONE)).toEqual([]);
  });

  it('states the same steps as secagg status', async () => {
    const status = (await run(`${SECAGG} status`)).toLowerCase();
    for (const step of await getSteps().getByRole('listitem').allInnerTexts())
      expect(status).toContain(step.split('.')[0].toLowerCase());
  });

  it('does not present a round without values as good news', async () => {
    await runRound((await copyCommands())[1], 1);
    await expectText(page, 'without any values: no model–task pair had enough requests');
    expect(await readVerdict()).toBe('No usable result yet');
    expect(await run(`${SECAGG} status`)).toContain('round 1 published without any values');
    expect(await findPageProblems(page, 'first-round-empty', NARROW_PHONE)).toEqual([]);
  });

  it('reaches a result with its commands, and then omits them', async () => {
    const [traffic, start] = await copyCommands();
    await run(traffic);
    await runRound(start, 2);
    await expectText(page, 'The fleet is well', 'with 6 routers');
    expect(await getSteps().count()).toBe(0);
  });

  describe('if a published round is opened', () => {
    it('names the members that recomputed it', async () => {
      await page.locator('.headline').getByRole('link', { name: 'Open round 2' }).click();
      await expectText(page, 'yes, recomputed by');
      expect(await readRoundFacts(page)).toMatchObject({
        Outcome: 'Published',
        Contributed: expect.stringMatching(/^6 routers \(\d needed\): router-0, /),
        Missing: 'none',
        Verified: expect.stringMatching(/committee members \(\d needed\): router-\d, router-\d/),
      });
      expect(await findPageProblems(page, 'round-published', NARROW_PHONE)).toEqual([]);
    });

    it('shows an audit command that works', async () => {
      const command = await page.locator('.round-facts .command code').textContent();
      expect(await run(command as string)).toContain('VERIFIED round 2');
    });
  });

  describe('after an aborted round and a later one', () => {
    beforeAll(async () => {
      await run(`${SECAGG} round start ${HELD_ROUND_OPTIONS}`);
      await waitUntilPrepared(nodes, 3);
      clock.advance(HELD_ROUND_MS);
      await run(`${SECAGG} round status --round 3 --wait-s 300`);
      await clock.releaseSlots(NODES);
      await runRound(`${SECAGG} round start --wait`, 4);
    });

    it('does not hide that the last round had no values', async () => {
      await expectText(page, 'The last round published no values', 'Round 2 was published');
    });

    it("opens the aborted round's missing routers from the history", async () => {
      await toggleDetails(page);
      await page.getByRole('region', { name: 'History' }).getByRole('link', { name: 'Open round 3' }).click();
      await page.locator('.round-facts').getByText('Aborted').waitFor();
      expect(await readRoundFacts(page)).toMatchObject({
        Cause: 'fewer routers contributed than the round required',
        Contributed: expect.stringMatching(/^0 routers \(\d needed\)$/),
        Missing: '6 routers: router-0, router-1, router-2, router-3, router-4, router-5',
      });
      expect(await findPageProblems(page, 'round-aborted', NARROW_PHONE)).toEqual([]);
    });

    it('shows the same facts as secagg round status', async () => {
      const { Outcome: _outcome, Ended: _ended, Audit: _audit, ...facts } = await readRoundFacts(page);
      const status = await run(`${SECAGG} round status --round 3`);
      for (const [name, text] of Object.entries(facts)) expect(status).toContain(`${name.toLowerCase()} ${text}`);
      expect(status).toContain('secagg audit --round 3');
    });

    it('restores the round from its link, and closes it', async () => {
      expect(page.url()).toBe(`${url}/dashboard/?round=3`);
      await page.reload();
      await expectText(page, 'Details of round 3');
      await page.getByRole('button', { name: 'Close' }).click();
      await page.getByText('Details of round 3').waitFor({ state: 'detached' });
    });

    it('explains a link to a round that does not exist', async () => {
      await page.goto(`${url}/dashboard/?round=99`);
      await expectText(page, 'This cluster has no round 99');
    });
  });
});
