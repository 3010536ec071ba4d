import { execFile } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Browser, type BrowserContext } from 'playwright-core';
import { CLI, ComparingNode } from '@secagg/testbed/comparing-node';
import { createQuestion, MOCK_KEY, startMockGateway } from '@secagg/test-support/mock-gateway';
import { eventually } from '@secagg/test-support/wait';
import { findChromium, findPageProblems, launchBrowser, openPage, openWindow } from './support/browser';

const chromium = findChromium();
let browser: Browser | undefined;
let context: BrowserContext;

beforeAll(async () => {
  if (!chromium) return;
  browser = await launchBrowser(chromium);
  context = await openWindow(browser);
});
afterAll(() => browser?.close());

(chromium ? it : it.skip)("shows the recommendation as the node's first panel", async () => {
  const gateway = await startMockGateway();
  const node = await ComparingNode.start(gateway.url, '--candidates', 'worse,better,unknown');
  try {
    // Until the node has its first priors, the page would log their status 503 as a console error.
    await eventually('the first priors', async () => (await node.request('/v1/priors')).ok);
    const { page, complaints } = await openPage(context, `${node.url}/dashboard/`);
    await page.getByLabel('Your token').fill(node.token);
    await page.keyboard.press('Enter');
    const panel = page.locator('main > .panel').first();
    await panel.getByText('There is too little evidence so far.').waitFor();
    await node.sendLogs(1000);
    await panel.getByText('Switch from usual to better.').waitFor();
    expect(await panel.locator('svg .recommended text').textContent()).toBe('better');
    expect(await panel.textContent()).toMatch(/Tests have cost \$.*consistent bias/);
    expect(await panel.locator('table').textContent()).toMatch(/better.*75% less.*s vs .*unknownNot tested/);
    expect([...(await findPageProblems(page, 'recommendation')), ...complaints]).toEqual([]);
    await page.close();
  } finally {
    await node.process.kill();
    gateway.close();
  }
});

(chromium ? it : it.skip)('filters the report of secagg compare by outcome', async () => {
  const gateway = await startMockGateway();
  try {
    gateway.override = ({ body }) =>
      body.model === 'worse' && body.messages[0].content === createQuestion(0) ? { status: 500 } : undefined;
    const file = join(mkdtempSync(join(tmpdir(), 'report-')), 'prompts.csv');
    writeFileSync(file, ['prompt', ...Array.from({ length: 10 }, (_, i) => createQuestion(i))].join('\n'));
    const options = `--gateway ${gateway.url} --default usual --candidates worse,better,unknown --judge judge --max-usd 1`;
    const env = { ...process.env, SECAGG_GATEWAY_KEY: MOCK_KEY };
    await promisify(execFile)(process.execPath, [CLI, 'compare', file, ...options.split(' ')], { env });
    const { page } = await openPage(context, `file://${file}.comparison/report.html`);
    expect(await page.locator('table').textContent()).toMatch(/Errors: status 500.*unknownNot tested/);
    expect(await page.locator('summary:visible').count()).toBe(20);
    expect(await findPageProblems(page, 'report')).toEqual([]);
    await page.getByLabel('Loss (2)').check();
    expect(await page.locator('h3:visible, summary:visible strong').allTextContents()).toEqual([
      'worse',
      'Loss',
      'Loss',
    ]);
  } finally {
    gateway.close();
  }
});
