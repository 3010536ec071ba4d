/**
 * Stops one fleet in several ways, checks that its members and its operator see the same state, and follows each
 * remedy. The tests are consecutive steps.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type Browser, type BrowserContext } from 'playwright-core';
import { type Overview, type RouterNodeStatus } from '@secagg/client';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, HELD_SLOT, HeldRound } from '@secagg/testbed/held-round';
import { fetchWithToken, findNodeToken } from '@secagg/testbed/node-token';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { formatPageLink } from '../../apps/cli/src/node/page-link';
import { json, secagg } from '../../apps/cli/test/support/secagg';
import { findChromium, launchBrowser, openWindow } from '../dashboard/support/browser';
import { Services } from '../support/services';
import { Fleet } from '../support/fleet';
import { initFleet, maintain } from '../support/membership';

jest.setTimeout(400_000);

const HOUR_MS = 3_600_000;
const WAIT_MS = 180_000;
const NODES = ['berlin', 'lagos', 'lima', 'osaka'];
const RESTORED = NODES.slice(2);
/** Short polls let the coordinator see every node soon after the clock has advanced. */
const SETTINGS = { ...HELD_SLOT, SECAGG_POLL_WAIT_MS: '2000', SECAGG_RETRY_MAX_MS: '1000' };

const fleet = new Fleet();
const services = new Map<string, Services>();
const urls: Record<string, string> = {};
let clock: ShiftedClock;
let browser: Browser | undefined;
let context: BrowserContext | undefined;
let lastRound = 0;
let token: string;

const locate = (name: string, file: string): string => fleet.at('homes', name, name, file);

async function start(name: string): Promise<void> {
  const embedded = new Services();
  services.set(name, embedded);
  urls[name] = await (name === 'coordinator'
    ? embedded.start(name, fleet.directory.at('parties/coordinator/coordinator.json'))
    : embedded.start('router-node', locate(name, 'router-node.json'), SETTINGS));
}

async function restore(name: string, dataDir: string, ...options: string[]): Promise<void> {
  await services.get(name)?.close();
  rmSync(dataDir, { recursive: true });
  await json('restore', fleet.at(`${name}.backup`), dataDir, ...options);
  await start(name);
}

/** Runs a command without arguments in the directory where the member ran `join`. */
async function runAsMember(name: string, line: string): ReturnType<typeof secagg> {
  const cwd = jest.spyOn(process, 'cwd').mockReturnValue(fleet.at('homes', name));
  return secagg(...line.split(' ')).finally(() => cwd.mockRestore());
}

async function runAsOperator(line: string): ReturnType<typeof secagg> {
  process.env.SECAGG_FLEET_DIR = fleet.directory.path;
  return secagg(...line.split(' ')).finally(() => delete process.env.SECAGG_FLEET_DIR);
}

const readOverview = (): Promise<Overview> =>
  withCoordinator(fleet.url, { directory: fleet.directory }, (client) => client.overview());
const callNode = (name: string, path: string, init?: RequestInit): Promise<Response> =>
  fetchWithToken(locate(name, '.'), urls[name] + path, init);
const createLink = (): string => formatPageLink(urls.berlin, findNodeToken(locate('berlin', '.')));
const readNode = async (path: string): Promise<string> => (await callNode('berlin', path)).text();
const readStatus = async (): Promise<RouterNodeStatus> => JSON.parse(await readNode('/v1/status')) as RouterNodeStatus;

async function report(name: string, model: string, length: number): Promise<void> {
  const body = JSON.stringify(Array.from({ length }, () => ({ model, success: true, latency_s: 1 })));
  const headers = { 'content-type': 'application/json' };
  expect((await callNode(name, '/v1/observations', { method: 'POST', headers, body })).ok).toBe(true);
}

const waitForFleet = (): Promise<void> =>
  eventually(
    'every node and a full committee',
    async () => {
      const { clusters, epoch } = await readOverview();
      const answering = epoch?.members.filter(({ answers }) => answers).length;
      return clusters[0].waiting === NODES.length && clusters[0].next !== null && answering === NODES.length;
    },
    WAIT_MS,
  );

/** Reports traffic, skips to the next scheduled round, and returns its final phase. */
async function runRound(contributors: readonly string[]): Promise<string> {
  await waitForFleet();
  clock.advance(HOUR_MS);
  await waitForFleet();
  for (const name of NODES) await report(name, 'm', 600);
  const [{ cluster, next }] = (await readOverview()).clusters;
  clock.advanceTo(Math.max(Date.parse(String(next)), clock.nowMs + 6 * HOUR_MS));
  return withCoordinator(fleet.url, { directory: fleet.directory }, async (client) => {
    const round = await HeldRound.waitForAnnouncement(clock, client, cluster, lastRound);
    lastRound = round.number;
    return (await round.finish(contributors.map((name) => ({ url: urls[name], directory: locate(name, '.') })))).phase;
  });
}

async function expectPage(
  url: string,
  verdict: string,
  screenshot: string,
  table = 'Models across the fleet',
): Promise<void> {
  if (!context) return;
  const page = await context.newPage();
  await page.goto(url);
  await page.getByRole('status').getByText(verdict).waitFor({ timeout: WAIT_MS });
  await page.getByRole('group', { name: table }).waitFor({ timeout: WAIT_MS });
  const { SCREENSHOTS } = process.env;
  if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/${screenshot}.png`, fullPage: true });
  await page.close();
}

/** Checks both statuses, and the metrics on which the member's and the operator's alerts depend. */
async function expectStopped(isStopped: boolean): Promise<void> {
  const exitStatus = isStopped ? 2 : 0;
  let outputs: Awaited<ReturnType<typeof secagg>>[] = [];
  const agree = async (): Promise<boolean> => {
    outputs = [await runAsMember('berlin', 'status'), await runAsOperator('status')];
    return outputs.every(({ status }) => status === exitStatus);
  };
  await eventually('both statuses', agree).catch(() => undefined);
  expect(outputs).toEqual(outputs.map((output) => ({ ...output, status: exitStatus })));
  expect(outputs[0].out.includes('result_overdue')).toBe(isStopped);
  expect(await readNode('/metrics')).toMatch(new RegExp(`^router_result_overdue{.*} ${Number(isStopped)}$`, 'm'));
  const headers = { authorization: `Bearer ${token}` };
  const metrics = await (await fetch(`${fleet.url}/metrics`, { headers })).text();
  expect(/^federation_results_blocked{.*} (\d)$/m.exec(metrics)?.[1]).toBe(String(Number(isStopped)));
}

beforeAll(async () => {
  const chromium = findChromium();
  browser = chromium === undefined ? undefined : await launchBrowser(chromium);
  context = browser && (await openWindow(browser));
  clock = ShiftedClock.install();
  await initFleet(fleet, `--owners several --nodes ${NODES.join()},pune --min-participants 3 --assumed-colluders 0`);
  const file = fleet.directory.at('parties/coordinator/coordinator.json');
  const config = JSON.parse(readFileSync(file, 'utf8')) as { clusters: object[] };
  const clusters = config.clusters.map((plan) => ({ ...plan, durationMs: HELD_ROUND_MS }));
  const loginsFile = fleet.at('logins');
  ({ token } = (await json('login', 'add', 'prometheus', '--file', loginsFile)) as { token: string });
  writeFileSync(file, JSON.stringify({ ...config, clusters, loginsFile }));
  await start('coordinator');
  for (const name of NODES) {
    const invitation = fleet.directory.at('invitations', `${name}.txt`);
    await fleet.json(`join ${fleet.url} @${invitation} --port ${await freePort()}`, `homes/${name}/${name}`);
  }
  await maintain(fleet);
  await start('berlin');
  await eventually('the admission', async () => Boolean((await readStatus()).certificate));
});
afterAll(async () => {
  await browser?.close();
  for (const embedded of [...services.values()].reverse()) await embedded.close();
  await fleet.close();
  clock.uninstall();
});

it('points a new member to round result', async () => {
  for (const text of [(await runAsMember('berlin', 'status')).out, await readNode('/v1/signal')])
    expect(text).toContain('`secagg round result`');
  expect((await readStatus()).results).toMatchObject({ last: null, is_overdue: false });
  await report('berlin', 'm', 10);
  await expectPage(createLink(), 'This node', 'member-new', 'Your own values');
});

// The Date header, which doctor checks, does not follow the test's clock, so this test precedes the first skip.
it('runs doctor without arguments', async () =>
  expect(await runAsMember('berlin', 'doctor')).toEqual({
    status: 0,
    out: expect.stringContaining('berlin is on the roster'),
    err: '',
  }));

it('reports a fleet that never forms, and an expired invitation', async () => {
  clock.advance(73 * HOUR_MS);
  await maintain(fleet);
  await expectStopped(true);
  for (const line of ['status', 'routers list'])
    expect((await runAsOperator(line)).out).toMatch(/pune did not join.*secagg routers revoke pune/);
  await fleet.json('routers revoke pune');
  expect((await runAsOperator('status')).out).not.toContain('pune');
});

it('is well after the first result, even with a model of its own', async () => {
  for (const name of NODES.slice(1)) await start(name);
  expect(await runRound(NODES)).toBe('published');
  await report('berlin', 'acme-finetune', 1);
  await expectStopped(false);
  expect(await readNode('/metrics')).toMatch(/^router_names_mismatched 0$/m);
  await expectPage(createLink(), 'This node is participating', 'member-healthy');
  await eventually('the next poll of the schedule', async () => Boolean((await readStatus()).results?.next_at));
});

it.each([
  ['status', /^results +The last result is from round 1, .* ago\)\. The next round is due at /m],
  ['names', /acme-finetune/],
  ['budget show', /"id": "berlin"/],
  ['round result --table', /^Round 1, verified: 4 routers/],
  ['audit', /^VERIFIED/],
])('runs %s without arguments', async (line, output) =>
  expect(await runAsMember('berlin', line)).toMatchObject({ status: 0, out: expect.stringMatching(output) }),
);

it('reports an overdue result after two nodes have stopped', async () => {
  for (const name of RESTORED) {
    await json('backup', locate(name, 'data'), fleet.at(`${name}.backup`));
    await services.get(name)?.close();
  }
  clock.advance(53 * HOUR_MS);
  await maintain(fleet);
  await expectStopped(true);
  expect((await runAsMember('berlin', 'status')).out).toMatch(/2\.2 days ago[^]*New regressions are unknown/);
  await expectPage(createLink(), "The fleet's result is overdue", 'member-stopped');
  expect((await fetch(`${urls.berlin}/readyz`)).status).toBe(200);
  const { link } = JSON.parse((await runAsOperator('login link --json')).out) as { link: string };
  await expectPage(link, 'Rounds cannot run', 'operator-stopped');
});

it('names the restored nodes that decline every round', async () => {
  for (const name of RESTORED) await restore(name, locate(name, 'data'));
  expect(await runRound(NODES.slice(0, 2))).toBe('aborted');
  // The coordinator pages only after a grace period.
  clock.advance(HOUR_MS);
  await waitForFleet();
  await expectStopped(true);
  expect((await runAsOperator('status')).out).toMatch(/no contribution from lima, osaka[^]*\n +secagg status\n/);
  expect((await runAsMember('lima', 'status')).out).toMatch(/budget_exhausted[^]*--assume-spent-rho/);
  const seenByMember = await runAsMember('berlin', `status ${fleet.url}`);
  expect(seenByMember.out).toMatch(/fewer routers contributed than the round required(, and \d declined it)?$/m);
});

it('recovers once they bound their spending, even with a restored coordinator', async () => {
  const dataDir = fleet.directory.at('parties/coordinator/data');
  await json('backup', dataDir, fleet.at('coordinator.backup'));
  // Restart the coordinator last, because it would immediately retry the round with the nodes' earlier marks.
  await services.get('coordinator')?.close();
  for (const name of RESTORED) await restore(name, locate(name, 'data'), '--assume-spent-rho', '0');
  await restore('coordinator', dataDir);
  // The restored nodes have lost their seats in the active epoch.
  await waitForFleet();
  expect(await runAsOperator('epoch start')).toMatchObject({ status: 0 });
  expect(await runRound(NODES)).toBe('published');
  // The restored nodes moved the start of the period, so the others have lost the requests of the aborted round.
  await eventually('the loss', async () => (await runAsMember('berlin', 'status')).out.includes('requests_lost'));
  expect((await runAsMember('berlin', 'status')).out).toMatch(
    /degraded[^]*requests_lost[^]*^Last period: .*\nThis period: /m,
  );
  expect(lastRound).toBeGreaterThan(4096);
  expect((await runAsMember('berlin', 'status')).out).toMatch(new RegExp(`jump from \\d to ${lastRound}.*restored`));
  expect(await runRound(NODES)).toBe('published');
  await expectStopped(false);
  const rounds = [1, lastRound - 1, lastRound];
  expect(JSON.parse(await readNode('/v1/regressions'))).toMatchObject({ rounds, missing_rounds: 0 });
});

it('names the budget mode before the node exhausts its budget', async () => {
  const signed = await fleet.json('fleet policy --cluster default --budget-protects event --every-s 300');
  await fleet.json('fleet publish');
  await fleet.json('routers invite quito --preapprove');
  const joined = await fleet.json(`join ${fleet.url} @${fleet.directory.at('invitations/quito.txt')}`, 'quito');
  for (const { warnings } of [signed, joined]) expect(String(warnings)).toContain('budgetProtects');
  const namesSetting = async (): Promise<boolean> =>
    (await runAsMember('berlin', 'status')).out.includes('budgetProtects');
  // A node fetches the fleet's documents when it starts.
  await services.get('berlin')?.close();
  await start('berlin');
  await eventually('the warning', namesSetting);
});
