import { ComparingNode } from '@secagg/testbed/comparing-node';
import { startMockGateway } from '@secagg/testbed/mock-gateway';
import { findChromium, findPageProblems, launchBrowser, openPage } from './support/browser';

const chromium = findChromium();

(chromium ? it : it.skip)("leads the node's page with the recommendation", async () => {
  const gateway = await startMockGateway();
  const [node, browser] = await Promise.all([ComparingNode.start(gateway.url), launchBrowser(chromium!)]);
  try {
    const { page, complaints } = await openPage(await browser.newContext(), `${node.url}/dashboard/`);
    await page.getByLabel('Your token').fill(node.token);
    await page.keyboard.press('Enter');
    const panel = page.locator('main > section').first();
    await panel.getByText('There is too little evidence so far.').waitFor();
    await node.sendLogs(1000);
    await panel.getByText('Switch from usual to better.').waitFor();
    expect(await panel.locator('svg .recommended text').textContent()).toBe('better');
    expect(await panel.textContent()).toMatch(/Tests have cost \$.*consistent bias/);
    expect([...(await findPageProblems(page, 'recommendation')), ...complaints]).toEqual([]);
  } finally {
    await Promise.all([browser.close(), node.process.kill()]);
    gateway.close();
  }
});
