/** Evaluates every panel of the Grafana dashboard on a real Prometheus, for each person who may scrape a fleet. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { needsProgram } from '@secagg/test-support/platform';
import { freePort } from '@secagg/test-support/ports';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { Prometheus } from '@secagg/testbed/prometheus';
import { writeMonitorToken } from '@secagg/test-support/monitor-token';
import { MonitoredFleet } from './support/monitored-fleet';
import { MINUTE_MS, panels, rules } from './support/recording';

jest.setTimeout(600_000);

/** Only guards against hangs. */
const WAIT_LIMIT_MS = 120_000;
const MEMBER = 'router-0';
const SCRAPED = { operator: ['coordinator'], member: [MEMBER], both: ['coordinator', MEMBER] };
type Viewer = keyof typeof SCRAPED;

const VIEWERS = Object.keys(SCRAPED) as Viewer[];
const LABELS = { operator: "needs a node's metrics", member: "needs the coordinator's metrics", both: undefined };
/** backups.full.spec.ts evaluates this panel for a coordinator with a timer. */
const BACKUP_PANEL = 'Age of latest backup';
const FAILURE_PANELS = ['Services down', 'Services with a problem', 'Services not ready', 'Alerts'];
const NODE_FAILURE_PANELS = ['Unhealthy models', 'Success or quality below the fleet', 'Slower than the fleet'];

/** Returns the titles of the panels that the viewer can expect to have data, according to the titles of the rows. */
function listOwnPanels(viewer: Viewer): string[] {
  const label = LABELS[viewer];
  let row = '';
  return panels.flatMap(({ type, title }) => {
    if (type === 'row') row = title;
    return type === 'row' || title === BACKUP_PANEL || (label && row.includes(label)) ? [] : title;
  });
}

needsProgram(describe, 'prometheus')('the dashboard of a recommended fleet', () => {
  const servers = new Map<Viewer, Prometheus>();
  let fleet: MonitoredFleet;

  const query = (viewer: Viewer, expr: string) =>
    (servers.get(viewer) as Prometheus).query(expr.replaceAll('$cluster', '.*'));

  /** Omits values that Grafana cannot draw, and the placeholder of a panel that shows names. */
  async function readPanel(viewer: Viewer, title: string): Promise<Record<string, string | number>[]> {
    const targets = panels.find((panel) => panel.title === title)?.targets ?? [];
    const series = (await Promise.all(targets.map(({ expr }) => query(viewer, expr)))).flat();
    return series
      .map(({ metric, value }): Record<string, string | number> => ({ ...metric, value: Number(value[1]) }))
      .filter(({ reason, value }) => Number.isFinite(value) && reason !== 'No data');
  }

  /** A scrape can time out on a busy machine, which briefly removes the service's series. */
  async function expectEventually(read: () => Promise<unknown>, expected: unknown): Promise<void> {
    let actual: unknown;
    const matcher = expect.objectContaining({ actual: expected }) as { asymmetricMatch(other: unknown): boolean };
    await pollUntil(async () => matcher.asymmetricMatch({ actual: (actual = await read()) }), WAIT_LIMIT_MS);
    expect(actual).toEqual(expected);
  }

  async function startPrometheus(viewer: Viewer): Promise<void> {
    mkdirSync(fleet.at(viewer));
    writeFileSync(fleet.at(viewer, 'rules.yml'), rules);
    const jobs = SCRAPED[viewer].map((id) => [`secagg-${id === MEMBER ? 'router-node' : id}`, [fleet.getTarget(id)]]);
    const targets = Object.fromEntries(jobs) as Record<string, string[]>;
    const tokenFiles = Object.fromEntries(Object.keys(targets).map((job) => [job, writeMonitorToken(fleet.root)]));
    servers.set(viewer, await Prometheus.start('prometheus', fleet.at(viewer), await freePort(), targets, tokenFiles));
    const count = async (): Promise<number> => (await query(viewer, 'secure_agg_build_info')).length;
    await expectEventually(count, jobs.length);
  }

  async function routeRequest(): Promise<void> {
    const { client } = fleet.node(MEMBER);
    const prices = { m: { input_usd_per_token: 1e-6, output_usd_per_token: 1e-6 } };
    await eventually('the node to estimate quality', async () => {
      await client.rank({ task: 'chat', candidates: ['m'], default_model: 'm', prices });
      return (await client.rankUsage()).quality !== null;
    });
  }

  beforeAll(async () => {
    fleet = new MonitoredFleet();
    fleet.program = findShippedProgram;
    await fleet.startHealthy();
    for (const viewer of VIEWERS) await startPrometheus(viewer);
    const row = { model: 'm', task: 'chat', success: true, latency_s: 4, quality: 0.8, cost_usd: 0.001 };
    const rows = Array.from({ length: 1000 }, () => ({ ...row, tokens: 500, output_tokens: 200 }));
    await fleet.pass(15);
    for (const id of fleet.ids) await fleet.node(id).client.postObservations(rows);
    fleet.clock.advanceTo(Date.parse((await fleet.client.overview()).clusters[0].next as string));
    await fleet.finishRound(await fleet.waitForRound());
    await routeRequest();
  });
  afterAll(async () => {
    for (const server of servers.values()) await server.stop();
    await fleet.close();
  });

  describe.each(VIEWERS)('for the scrapes of: %s', (viewer) => {
    it('has data in every panel, unless its row names another role', async () => {
      const listEmpty = async (): Promise<string[]> => {
        const empty: string[] = [];
        for (const title of listOwnPanels(viewer)) if ((await readPanel(viewer, title)).length === 0) empty.push(title);
        return empty;
      };
      await expectEventually(listEmpty, []);
    });

    it('opens on health, rounds and budget', () =>
      expect(listOwnPanels(viewer).slice(0, 8)).toEqual(
        panels.flatMap(({ targets, title }) => (targets ? title : [])).slice(0, 8),
      ));

    it('shows 0 in the panels of failures', async () => {
      for (const title of [...FAILURE_PANELS, ...(viewer === 'operator' ? [] : NODE_FAILURE_PANELS)]) {
        const read = async () => ({ title, values: (await readPanel(viewer, title)).map(({ value }) => value) });
        await expectEventually(read, { title, values: [0] });
      }
    });

    it('counts the round and its participants once, under a short hash', async () => {
      const cluster = fleet.cluster.slice(0, 12);
      const readFirst = (title: string) => async () => (await readPanel(viewer, title))[0];
      await expectEventually(readFirst('Participants in latest round'), { cluster, value: 5 });
      // `increase` extrapolates to the edges of its range.
      const published = { cluster, value: expect.closeTo(1, 0) };
      await expectEventually(readFirst('Rounds published and failed per hour'), published);
    });

    it('plots the share of the budget that the status reports', async () => {
      const used = 1 - Number((await fleet.client.overview()).clusters[0].budget_left);
      const read = async () => (await readPanel(viewer, 'Privacy budget used')).map(({ value }) => value);
      await expectEventually(
        read,
        SCRAPED[viewer].map(() => expect.closeTo(used, 4)),
      );
    });

    it('hides the operations that had no request', async () => {
      const series = await readPanel(viewer, 'Requests per second');
      expect(series.filter(({ value }) => value === 0)).toEqual([]);
    });
  });

  describe('after a node has died', () => {
    beforeAll(() => fleet.stopNode(MEMBER));

    it('names it for its owner at the next scrape', () =>
      expectEventually(() => readPanel('member', 'Services down'), [{ instance: fleet.getTarget(MEMBER), value: 1 }]));

    it('counts it for the operator within three minutes', () => {
      fleet.clock.advance(3 * MINUTE_MS);
      const expected = [{ instance: 'nodes not polling', value: 1 }];
      return expectEventually(() => readPanel('operator', 'Services down'), expected);
    });
  });
});
