/** Runs one real round, and compares every display of its result with the CSV, which has the most digits. */
import { type Browser, type BrowserContext, type Page } from 'playwright-core';
import { type PublishedSignal } from '@secagg/client';
import { type RewardObservation } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { findChromium, findPageProblems, launchBrowser, openPage, openWindow } from './support/browser';
import { expectText } from './support/page-actions';
import { finishScheduledRound, ROUTERS, setUpDashboards, startRouter } from './support/setup';

const chromium = findChromium();

/** The columns in the order of the tables. `factor` converts a field or a gauge to the unit of the CSV. */
const COLUMNS = [
  { csv: 'counted_requests', field: 'total_samples', gauge: 'requests', factor: 1 },
  { csv: 'success_percent', field: 'success_rate', gauge: 'success_ratio', factor: 100 },
  { csv: 'quality', field: 'quality_score', gauge: 'quality', factor: 1 },
  { csv: 'latency_p50_s', field: 'latency_p50', gauge: 'latency_median_seconds', factor: 1 },
  { csv: 'latency_p95_s', field: 'latency_p95', gauge: 'latency_p95_seconds', factor: 1 },
  { csv: 'latency_mean_s', field: 'avg_latency', gauge: 'latency_mean_seconds', factor: 1 },
  { csv: 'mean_usd_per_1m_tokens', field: 'cost_efficiency', gauge: 'cost_usd_per_token', factor: 1e6 },
  { csv: 'speed_p50_tokens_per_s', field: 'speed_p50', gauge: 'speed_median_tokens_per_second', factor: 1 },
] as const;
const MEAN_LATENCY = 5;
const COST = 6;
const OWN_SUCCESS = '[data-title="Your success (%)"]';

/**
 * The requests of each router. A sixth of the first model's costs are in cents. The second model reaches the last knot,
 * so its mean latency has no upper bound.
 */
const REQUESTS = { 'atlas-pro': 3000, 'atlas-mini': 400 };
const MODELS = Object.keys(REQUESTS);
const TRAFFIC: RewardObservation[] = Object.entries(REQUESTS).flatMap(([model, length]) =>
  Array.from({ length }, (_, i) => ({
    model,
    task: 'general',
    success: i % 5 > 0,
    quality: 0.7,
    latency_s: (model === MODELS[0] ? 2 : 3000) + (i % 7),
    cost_usd: model === MODELS[0] && i % 6 === 0 ? 0.2 : 0.002,
    tokens: 1000,
    output_tokens: 200,
  })),
);

type Interval = Partial<Record<'value' | 'low' | 'high', number>>;

/** Checks that a cell has the form of the interval, and that each number is correct to its last digit. */
function expectCell(text: string, { value, low = NaN, high = NaN }: Interval): void {
  const isRange = value === undefined && !Number.isNaN(high);
  expect([text.startsWith('at least'), text.startsWith('from')]).toEqual([value === undefined && !isRange, isRange]);
  let expected = isRange ? [low, high] : [low];
  if (value !== undefined) expected = text.includes('±') ? [value, high - value] : [value, low, high];
  const numbers = text.replaceAll(',', '').match(/[\d.]+/g) ?? [];
  expect(numbers).toHaveLength(expected.length);
  numbers.forEach((number, i) => {
    const [, decimals = ''] = number.split('.');
    // An interval without a margin has two significant digits.
    const exponent = decimals || text.includes('±') ? -decimals.length : Math.max(0, number.length - 2);
    expect(Math.abs(Number(number) - expected[i])).toBeLessThan(1.001 * 10 ** exponent);
  });
}

(chromium ? describe : describe.skip)('the displays of one round', () => {
  let fleet: Fleet;
  let browser: Browser;
  let context: BrowserContext;
  let csv: string[][];
  const urls = { coordinator: '', node: '' };

  async function printResult(format: string): Promise<string[]> {
    const options = ['--cluster', fleet.cluster, '--authority', fleet.at('authority.pub'), format];
    const { status, out, err } = await secagg(
      'round',
      'result',
      urls.coordinator,
      '--token-file',
      fleet.at('token'),
      ...options,
    );
    if (status !== 0) throw new Error(err);
    return out.trim().split('\n');
  }

  const get = (url: string): Promise<Response> => fetch(url, { headers: { authorization: `Bearer ${fleet.token}` } });

  function readCsv(model: string): Interval[] {
    const row = csv.find((cells) => cells[3] === `"${model}"`) ?? [];
    return COLUMNS.map((column) => {
      const [value, low, high] = row.slice(csv[0].indexOf(column.csv)).map((cell) => (cell ? Number(cell) : undefined));
      return { value, low, high };
    });
  }

  function expectRow(cells: readonly string[], model: string): void {
    expect(cells).toHaveLength(COLUMNS.length);
    readCsv(model).forEach((interval, i) => expectCell(cells[i], interval));
  }

  async function logIn(url: string, prepare?: (page: Page) => Promise<void>): Promise<Page> {
    await context.clearCookies();
    const { page } = await openPage(context, `${url}/dashboard/`);
    await prepare?.(page);
    await page.getByLabel('Your token').fill(fleet.token);
    await page.keyboard.press('Enter');
    return page;
  }

  beforeAll(async () => {
    fleet = new Fleet(ROUTERS, 'north');
    await setUpDashboards(fleet, { tasks: [], maxRequests: 4000 }, ['general']);
    urls.coordinator = (await fleet.startCoordinator()).url;
    await Promise.all(ROUTERS.slice(0, 3).map((id) => startRouter(fleet, id)));
    await Promise.all([...fleet.nodes.values()].map(({ client }) => client.postObservations(TRAFFIC)));
    // The last router completes the committee, which starts the first round.
    await startRouter(fleet, 'router-3');
    await finishScheduledRound(fleet, 1);
    urls.node = fleet.node('router-0').url;
    await eventually('the node has verified the round', async () => (await get(`${urls.node}/v1/signal`)).ok);
    csv = (await printResult('--csv')).map((line) => line.split(','));
    browser = await launchBrowser(chromium as string);
    context = await openWindow(browser);
  });
  afterAll(async () => {
    await browser?.close();
    await fleet?.close();
  });

  it('has a full interval, a lower bound and a range in the CSV', () => {
    expect(readCsv('atlas-pro')[MEAN_LATENCY].value).toBeCloseTo(5, 0);
    expect(readCsv('atlas-mini')[MEAN_LATENCY]).toEqual({ low: expect.any(Number) });
    expect(readCsv('atlas-pro')[COST]).toEqual({ low: expect.closeTo(2, 0), high: expect.closeTo(40, -1.3) });
  });

  it('prints the same values in the table', async () => {
    const rows = (await printResult('--table')).map((line) => line.trim().split(/ {2,}/));
    for (const model of MODELS) expectRow(rows.find(([key]) => key === `${model}:general`)?.slice(1) ?? [], model);
  });

  it('serves the same values in both signals', async () => {
    for (const url of [`${urls.node}/v1/signal`, `${urls.coordinator}/v1/clusters/${fleet.cluster}/signal`]) {
      const { signal, details, without_latency: others } = (await (await get(url)).json()) as PublishedSignal;
      expect(Object.keys(signal.reward_signals)).toEqual(['atlas-pro:general']);
      for (const model of MODELS) {
        const key = `${model}:general`;
        const served = { ...details[key], ...others?.[key], ...signal.reward_signals[key] };
        readCsv(model).forEach(({ value, low }, i) => {
          const { field, factor } = COLUMNS[i];
          if (value !== undefined) expect(Number(served[field]) * factor).toBeCloseTo(value, 5);
          else if (field.includes('_p')) expect(served[field]).toBeGreaterThan(Number(low));
          else expect(served).not.toHaveProperty(field);
        });
      }
    }
  });

  it('exports the same values as gauges, and none that is withheld', async () => {
    const lines = (await (await get(`${urls.node}/metrics`)).text()).split('\n');
    for (const model of [...MODELS, 'open-70b'])
      readCsv(model).forEach((interval, i) => {
        const { gauge, factor } = COLUMNS[i];
        for (const [estimate, expected] of Object.entries<number | undefined>(interval)) {
          const labels = `model="${model}",task="general",estimate="${estimate}"`;
          const samples = lines
            .filter((line) => line.startsWith(`router_fleet_${gauge}{`) && line.includes(labels))
            .map((line) => factor * Number(line.split(' ')[1]));
          expect(samples).toEqual(expected === undefined ? [] : [expect.closeTo(expected, 5)]);
        }
      });
  });

  it.each(['coordinator', 'node'] as const)("shows the same values on the %s's page", async (service) => {
    const page = await logIn(urls[service]);
    await page.getByLabel('Period of the table').selectOption('Last round');
    for (const model of MODELS) {
      const button = page.getByRole('button', { name: model });
      await button.click();
      const cells = page.getByRole('row').filter({ has: button }).locator(`td:not(${OWN_SUCCESS})`);
      expectRow(await cells.allTextContents(), model);
    }
    await page.getByRole('img', { name: 'Cost and quality of 2 models' }).waitFor();
    // This fleet has only one task.
    expect(await page.locator('.models .group, .heat-map').count()).toBe(0);
    await page.getByRole('button', { name: MODELS[0] }).click();
    await expectText(page, 'The cost is only a range');
    await page.getByRole('columnheader', { name: 'Capped mean (s)' }).waitFor();
    expect(await findPageProblems(page, `${service}-range`)).toEqual([]);
    await page.close();
  });

  describe.each(['coordinator', 'node'] as const)("without a current regression report on the %s's page", (service) => {
    const UNKNOWN = 'Regression alarms are unknown';
    const VERDICT = 'Collecting a baseline';
    const problem = { code: 'unavailable', detail: 'the regression report is not up to date; retry, or check the log' };
    const failReports = async (opened: Page): Promise<void> =>
      void (await opened.route('**/regressions', (route) => route.fulfill({ status: 503, json: problem })));
    let page: Page;
    afterEach(() => page.close());

    it('shows the table if the request fails', async () => {
      page = await logIn(urls[service], failReports);
      await expectText(page, problem.detail);
      expect(await page.getByText(UNKNOWN).count()).toBe(1);
      const button = page.getByRole('button', { name: MODELS[0] });
      await button.waitFor();
      const cells = page.getByRole('row').filter({ has: button }).locator(`td:not(${OWN_SUCCESS})`);
      expectRow(await cells.allTextContents(), MODELS[0]);
      expect(await findPageProblems(page, `${service}-failed-report`)).toEqual([]);
    });

    it('retains the selected row when a slow report arrives', async () => {
      let release = (): void => undefined;
      const released = new Promise<void>((resolve) => (release = resolve));
      page = await logIn(urls[service], async (opened) => {
        await opened.route('**/regressions', (route) => released.then(() => route.continue()));
      });
      await page.getByRole('button', { name: MODELS[0] }).click();
      await expectText(page, UNKNOWN, 'The history reaches back to');
      if (service === 'node') await page.getByRole('group', { name: 'Your values next to' }).waitFor();
      expect(await findPageProblems(page, `${service}-slow-report`)).toEqual([]);
      release();
      await expectText(page, VERDICT);
      expect(await page.getByText(UNKNOWN).count()).toBe(0);
      expect(await page.getByRole('button', { name: MODELS[0], expanded: true }).count()).toBe(1);
    });

    it('withdraws its verdict if a later request fails', async () => {
      page = await logIn(urls[service]);
      await expectText(page, VERDICT);
      await failReports(page);
      // This event makes the page poll immediately.
      await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))");
      await expectText(page, UNKNOWN);
      expect(await page.getByText(VERDICT).count()).toBe(0);
    });
  });

  it("shows the member's own success in every row, from one private route", async () => {
    const requested = new Set<string>();
    const page = await logIn(
      urls.node,
      async (opened) => void opened.on('request', (sent) => requested.add(sent.url())),
    );
    await page.locator(OWN_SUCCESS).first().waitFor();
    expect(await page.locator(OWN_SUCCESS).allTextContents()).toEqual(['80 of 3,000', '80 of 400']);
    const url = `${urls.node}/v1/own-values/success?rounds=1`;
    expect([...requested].filter((sent) => sent.includes('/own-values/'))).toEqual([url]);
    expect((await fetch(url)).status).toBe(401);
    await page.close();
  });

  it("folds routine notes, so that a phone's first screen shows the models", async () => {
    const status = (await (await get(`${urls.node}/v1/status`)).json()) as object;
    const reasons = ['names_unlisted', 'later_attempts', 'dominates_measure', 'below_fleet'];
    const due = reasons.map((reason) => ({ reason, severity: 'note', detail: reason, action: 'check it '.repeat(20) }));
    const page = await logIn(urls.node, async (opened) => {
      await opened.setViewportSize({ width: 390, height: 844 });
      await opened.route(/\/v1\/status/, (route) => route.fulfill({ json: { ...status, due } }));
    });
    const listVisible = () => page.locator('ul.due strong:visible').allTextContents();
    expect((await page.locator(OWN_SUCCESS).first().boundingBox())?.y).toBeLessThan(800);
    expect(await listVisible()).toEqual(['Below fleet']);
    for (const title of ['Privacy: others may read your averages', 'Notes (2)']) await page.getByText(title).click();
    expect(await listVisible()).toEqual(['Below fleet', 'Dominates measure', 'Names unlisted', 'Later attempts']);
    await page.close();
  });

  it.each(['coordinator', 'node'] as const)("states the %s's remaining rounds as budget show does", async (service) => {
    // The budget covers 40 rounds.
    const sentence = 'The budget covers at least 39 more rounds.';
    await eventually(
      'the node knows the plan',
      async () => (await fleet.status('router-0')).privacy?.remaining_rounds !== null,
    );
    const { out } = await secagg('budget', 'show', urls[service], '--token-file', fleet.at('token'), '--json');
    expect(JSON.parse(out)).toMatchObject({ remaining_rounds: 39, summary: expect.arrayContaining([sentence]) });
    const page = await logIn(urls[service]);
    if (service === 'node') await page.getByText('Fleet, rounds and privacy').click();
    expect(
      await page
        .getByRole('region', { name: /^Privacy (budget|ledger)/ })
        .locator('p.fact')
        .textContent(),
    ).toContain(sentence);
    await page.close();
  });

  describe('with the budget mode event', () => {
    const USER_TEXT = 'The models a`b`c and `<b>d</b>';
    const mode = { protects: 'event', protected: `${USER_TEXT} need \`window\`.` };

    it.each([
      ['coordinator', '**/budget', /a requestepsilon 0.4 of 0.5.*epsilon 0.898, not limited/],
      ['node', '**/v1/status', /each request separately.*which is not limited/],
    ] as const)("separates the limit from the total on the %s's page", async (service, path, expected) => {
      const page = await logIn(urls[service], async (opened) => {
        await opened.route(path, async (route) => {
          const real = (await (await get(route.request().url())).json()) as { privacy?: object };
          const epsilon = { budget: 0.5, request: 0.4, spent: 0.898 };
          const changes = service === 'node' ? { privacy: { ...real.privacy, ...mode } } : { ...mode, epsilon };
          await route.fulfill({ json: { ...real, ...changes } });
        });
      });
      if (service === 'node') await page.getByText('Fleet, rounds and privacy').click();
      const panel = page.getByRole('region', { name: /^Privacy (budget|ledger)/ });
      expect(await panel.getByText('The models').textContent()).toContain(`${USER_TEXT} need window.`);
      expect(await panel.locator('code').allTextContents()).toEqual(['window']);
      expect(await panel.textContent()).toMatch(expected);
      await page.unrouteAll({ behavior: 'wait' });
      await page.close();
    });
  });

  it("distinguishes encrypted pairs in a routing node's heat map", async () => {
    const usage = (await (await get(`${urls.node}/v1/rank/usage?period=month`)).json()) as object;
    // Moving one model to another task leaves two empty cells, of which the result lists one as encrypted.
    const page = await logIn(urls.node, async (opened) => {
      await opened.route(/\/v1\/rank\/usage/, (route) => route.fulfill({ json: { ...usage, requests: 1 } }));
      await opened.route(/\/signal|\/v1\/priors/, async (route) => {
        const text = (await (await get(route.request().url())).text())
          .replaceAll('atlas-mini:general', 'atlas-mini:code')
          .replaceAll('"model":"atlas-mini","task":"general"', '"model":"atlas-mini","task":"code"');
        await route.fulfill({
          json: { ...(JSON.parse(text) as object), withheld: [{ key: 'atlas-pro:code', reason: 'few_routers' }] },
        });
      });
    });
    const gaps = page.locator('.heat-map td').filter({ hasText: /no data|not decrypted/ });
    await gaps.getByText('not decrypted').waitFor();
    expect(await gaps.allTextContents()).toEqual(['no data', 'not decrypted']);
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    await page.close();
  });

  it.each(['coordinator', 'node'] as const)(
    "fits a short name on one line of the %s's phone layout",
    async (service) => {
      const page = await logIn(urls[service]);
      if (service === 'node') await page.locator(OWN_SUCCESS).first().waitFor();
      const name = page.getByRole('button', { name: 'atlas-pro' });
      const desktop = await name.boundingBox();
      await page.setViewportSize({ width: 360, height: 800 });
      expect((await name.boundingBox())?.height).toBe(desktop?.height);
      await page.close();
    },
  );

  it('fits all columns on a laptop', async () => {
    const page = await logIn(urls.node);
    await page.getByRole('button', { name: MODELS[0] }).click();
    const models = page.getByRole('group', { name: 'Models across the fleet' });
    const clipped: number[] = [];
    for (const width of [900, 980, 1100, 1200]) {
      await page.setViewportSize({ width, height: 800 });
      if (await models.evaluate((table) => table.scrollWidth > table.clientWidth)) clipped.push(width);
    }
    await page.close();
    expect(clipped).toEqual([]);
  });

  it("marks a lower model, and retains the node's own row of an encrypted model", async () => {
    const status = (await (await get(`${urls.node}/v1/status`)).json()) as object;
    const result = (await (await get(`${urls.node}/v1/signal?rounds=100`)).json()) as PublishedSignal;
    delete result.without_latency;
    Object.assign(result.pooled!, { models: result.pooled?.models?.filter(({ model }) => model !== MODELS[1]) });
    const json = { ...status, below_fleet: [{ model: MODELS[0], measures: ['success_rate'] }] };
    const page = await logIn(urls.node, async (opened) => {
      await opened.route(/\/v1\/status/, (route) => route.fulfill({ json }));
      await opened.route(/\/v1\/signal(\?|$)/, (route) => route.fulfill({ json: result }));
    });
    await page.getByRole('rowheader', { name: new RegExp(`${MODELS[0]}.*your success is clearly lower`) }).waitFor();
    const rows = page.getByRole('group', { name: 'Your own values' }).locator('tbody tr');
    await rows.waitFor();
    expect((await rows.locator('th, td').allTextContents()).slice(0, 3)).toEqual([MODELS[1], '400', '80']);
    await page.close();
  });

  describe('if the gateway is slower, and a note has a long name', () => {
    let page: Page;

    beforeAll(async () => {
      const status = (await (await get(`${urls.node}/v1/status`)).json()) as object;
      const detail = `this gateway's results were clearly lower for ${'m'.repeat(100)}`;
      const due = [{ reason: 'below_fleet', severity: 'note', detail, action: '' }];
      const json = { ...status, due, slower_than_fleet: [{ model: MODELS[1], task: 'general' }] };
      page = await logIn(urls.node, async (opened) => {
        await opened.route(/\/v1\/status/, (route) => route.fulfill({ json }));
      });
      await page.getByRole('button', { name: 'is clearly higher' }).first().click();
      await page.getByText('Its cause can be a slower host, or longer answers.').waitFor();
    });
    afterAll(() => page?.close());

    it('labels only the row of the slower pair', async () => {
      const labelled = page.getByRole('rowheader', { name: 'your latency is clearly higher' });
      expect(await labelled.locator('[aria-expanded]').allTextContents()).toEqual([MODELS[1]]);
    });

    it('fits the width of a phone', async () => {
      await page.setViewportSize({ width: 360, height: 800 });
      await page.evaluate('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))');
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360);
    });
  });

  it("still shows the node's own values after an empty first round", async () => {
    const result = (await (await get(`${urls.node}/v1/signal`)).json()) as PublishedSignal;
    const report = (await (await get(`${urls.node}/v1/regressions`)).json()) as object;
    const empty = { ...result, signal: { ...result.signal, reward_signals: {} }, without_latency: {}, details: {} };
    const page = await logIn(urls.node, async (opened) => {
      await opened.route(/\/v1\/signal/, (route) => route.fulfill({ json: empty }));
      await opened.route(/\/v1\/regressions/, (route) => route.fulfill({ json: { ...report, models: [], pairs: [] } }));
    });
    const names = page.getByRole('group', { name: 'Your own values' }).getByRole('rowheader');
    await names.getByText(MODELS[1]).waitFor();
    expect(await names.allTextContents()).toEqual(MODELS);
    expect(await page.getByRole('region', { name: 'Models across the fleet' }).count()).toBe(1);
    await page.close();
  });
});
