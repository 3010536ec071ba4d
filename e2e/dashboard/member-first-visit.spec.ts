/** Opens the page of a node that has no gateway yet. member-page.full.spec.ts continues from there to a result. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { type Browser, type Page } from 'playwright-core';
import { freePort } from '@secagg/test-support/ports';
import { Fleet } from '../support/fleet';
import { findChromium, findPageProblems, launchBrowser, openPage, openWindow } from './support/browser';

const chromium = findChromium();
const MEMBER = 'router-0';
const MODELS = ['large', 'medium', 'small'];

(chromium ? describe : describe.skip)("a member's page without a gateway", () => {
  const fleet = new Fleet();
  let browser: Browser;
  let page: Page;
  const getConnection = () => page.getByRole('region', { name: 'Connect your gateway' });

  beforeAll(async () => {
    await fleet.initialise({
      options: `--models ${MODELS.join()} --tasks chat,code --every-s 21600`,
      isScheduled: true,
    });
    await fleet.startCoordinator();
    const port = String(await freePort());
    await fleet.enrol([MEMBER], `--port ${port}`);
    await fleet.enrol(fleet.ids.slice(1));
    const { url } = await fleet.startNode(MEMBER, { SECAGG_PORT: port });
    await fleet.waitForNodes();
    browser = await launchBrowser(chromium as string);
    ({ page } = await openPage(await openWindow(browser), url));
    await page.getByLabel('Your token').fill(String(fleet.readNodeToken(MEMBER)));
    await page.keyboard.press('Enter');
    await getConnection().waitFor();
  });
  afterAll(async () => {
    await browser?.close();
    await fleet.close();
  });

  it('is reached from the root address', () => expect(page.url()).toBe(`${fleet.node(MEMBER).url}/dashboard/`));

  it('shows every line of gateway.txt, but not the token', async () => {
    const text = String(await getConnection().textContent());
    const lines = readFileSync(fleet.at(MEMBER, 'gateway.txt'), 'utf8').trim().split(/\n\s*/);
    expect(lines.filter((line) => !text.includes(line))).toEqual([]);
    expect(await page.content()).not.toContain(fleet.readNodeToken(MEMBER));
  });

  it("lists the fleet's models", async () => {
    expect(await page.locator('.model-names li:visible').allTextContents()).toEqual(MODELS);
    expect(await findPageProblems(page, 'member-empty')).toEqual([]);
  });

  it('retains those models after its HTTP example has reported another name', async () => {
    const example = page.locator('.connection .fact', { hasText: 'plain HTTP' }).locator('.command code');
    const script = (await example.allTextContents()).join('\n').replace(`"${MODELS[0]}"`, '"unknown"');
    await promisify(execFile)('sh', ['-ec', script], { env: { PATH: process.env.PATH } });
    await getConnection().getByText('To connect LiteLLM').waitFor({ state: 'detached' });
    expect(await page.locator('.model-names li:visible').allTextContents()).toEqual(MODELS);
  });
});
