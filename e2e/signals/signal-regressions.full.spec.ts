/**
 * A model degrades in a fleet whose routers send only precomputed signals. Each change is more than 20 standard errors,
 * and no assertion depends on the absence of false alarms for the healthy model.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type FleetRegressions, type PublishedSignal } from '@secagg/client';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { forwardRequest, TestProxy } from '@secagg/fixtures/proxy';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

jest.setTimeout(600_000);

const WAIT_MS = 180_000;
const [HEALTHY, DEGRADED, RECOVERED] = [0.8, 0.5, 0.95];
const METRIC = /^secure_agg_model_regressions\{.*model="large",measure="success"\} 1$/m;
const SENTENCE = 'model_regressed: A model has become worse\n    - the success rate of large fell by';

const ids = Array.from({ length: 6 }, (_, i) => `router-${i}`);
const OFFLINE = ids[5];
const KILLED = ids[0];
const fleet = new Fleet(ids);
const coordinatorConfig = fleet.directory.at('parties/coordinator/coordinator.json');
let origin: string;
let reportPath: string;
let round = 0;

const get = async <T>(url: string) => (await (await fleet.fetch(url)).json()) as T;
const getReport = (url: string) => get<FleetRegressions>(url + (url === origin ? reportPath : '/v1/regressions'));
const hasMetric = async (url: string) =>
  METRIC.test(await (url === origin ? fleet.scrapeCoordinator() : (await fleet.fetch(`${url}/metrics`)).text()));
const listNodes = () => [...fleet.nodes.values()].map(({ url }) => url);
const listServices = () => [origin, ...listNodes()];
const select = (url: string): string[] =>
  url === origin ? [url] : fleet.selectNode([...fleet.nodes.keys()][listNodes().indexOf(url)]);
const isLarge = ({ model }: { model: string }) => model === 'large';
const enrol = (names: readonly string[]) =>
  fleet.enrol(names, '--signal-cluster-hash production_cluster_EU --signal-periods-disjoint');
const startNode = async (id: string) => (await fleet.startNode(id)).url;

async function runRound(successRate: number): Promise<void> {
  await fleet.waitForNodes();
  round += 1;
  const counts = JSON.stringify({ 'large:chat': [4000 * successRate, 4000], 'small:chat': [2800, 4000] });
  const router = join(__dirname, '../support/gap371_router.py');
  const env = { ...process.env, NODE_TOKENS: [...fleet.nodes.keys()].map((id) => fleet.readNodeToken(id)).join() };
  await promisify(execFile)('python3', [router, listNodes().join(), String(round), counts], { env });
  await fleet.runRound();
  for (const url of listServices())
    await eventually(`${url} has round ${round}`, async () => (await getReport(url)).rounds.includes(round), WAIT_MS);
}

beforeAll(async () => {
  // The Python routers do not follow the test's clock, and the test reads the report without a key.
  const options = '--input signals --models large,small --tasks chat --requests-per-pair 4000 --readers anyone';
  await fleet.initialise({ options, hasPeriods: false });
  reportPath = `/v1/clusters/${fleet.cluster}/regressions`;
  ({ url: origin } = await fleet.startCoordinator({}, findShippedProgram));
  await enrol(ids);
  await fleet.startNode(KILLED, {}, findShippedProgram);
  await fleet.startNodes();
});

afterAll(() => fleet.close());

describe('before the first round', () => {
  it('has nothing to audit', async () => {
    expect((await secagg('audit', '--regressions')).err).toContain('there is nothing to audit yet');
  });

  it.each([
    ['--round=1', 'omit the round'],
    ['fleet', 'needs a coordinator URL'],
  ])('rejects audit --regressions %s', async (argument, message) => {
    expect((await secagg('audit', '--regressions', argument)).err).toContain(message);
  });

  it('retains the transcripts of 120 daily rounds', () => {
    expect(JSON.parse(readFileSync(coordinatorConfig, 'utf8'))).toHaveProperty(
      'transcriptRetentionMs',
      120 * 86_400_000,
    );
  });
});

it('reports an incomplete baseline after six rounds', async () => {
  while (round < 6) await runRound(HEALTHY);
  for (const url of listServices())
    expect((await secagg('status', ...select(url))).out).toContain('baseline is incomplete');
});

describe('when a model has degraded', () => {
  let report: FleetRegressions;

  beforeAll(async () => {
    await fleet.stopNode(OFFLINE);
    while (round < 8) await runRound(DEGRADED);
    report = await getReport(origin);
  });

  it('names the model, the start and the change on every service', async () => {
    expect(report.regressions.filter(isLarge)).toMatchObject([
      { measure: 'success', start: { round: 7 }, change: { value: expect.closeTo(DEGRADED - HEALTHY, 1) } },
    ]);
    for (const { url, client } of fleet.nodes.values()) {
      expect(await client.regressions()).toEqual(report);
      expect((await get<PublishedSignal>(`${url}/v1/signal`)).privacy.epsilon).toBeLessThanOrEqual(0.5);
    }
  });

  it('shows it in the status and the metric, but stays ready', async () => {
    for (const url of listServices()) {
      expect(await secagg('status', ...select(url))).toMatchObject({
        status: 2,
        out: expect.stringContaining(SENTENCE),
      });
      expect(await hasMetric(url)).toBe(true);
    }
    for (const url of listServices()) expect((await fetch(`${url}/readyz`)).status).toBe(200);
  });

  it('gives the same report on a node that was offline', async () => {
    const url = await startNode(OFFLINE);
    await eventually('the node has caught up', async () => (await getReport(url)).rounds?.length === round, WAIT_MS);
    expect(await getReport(url)).toEqual(report);
  });

  it('retains the report after kill -9', async () => {
    await Promise.all([fleet.coordinator?.stop(), fleet.stopNode(KILLED)]);
    const url = await startNode(KILLED);
    expect((await secagg('status', ...select(url))).out).toContain(SENTENCE);
    expect(await getReport(url)).toEqual(report);
    await fleet.startCoordinator();
    expect(await getReport(origin)).toEqual(report);
  });

  it('recomputes the same report from the transcripts', async () => {
    const audit = await fleet.operate('audit --regressions');
    // Only the services add the hint about a change of members.
    const regressions = report.regressions.map((regression) => ({ ...regression, members_changed: undefined }));
    expect({ ...(audit.report as object), rounds: audit.rounds, unavailable_rounds: [] }).toEqual({
      ...report,
      regressions,
    });
  });

  it.each([
    ['hides the regression', '/regressions', 'the transcripts show'],
    ['has deleted early transcripts', '/rounds/3/transcript', 'up to round 3 have expired'],
  ])('fails the audit if the coordinator %s', async (_, path, message) => {
    const proxy = await TestProxy.start(async (request) => {
      if (!request.path.endsWith(path)) return forwardRequest(request, origin);
      if (request.path !== reportPath) return forwardRequest({ ...request, path: '/v1/absent' }, origin);
      const body = Buffer.from(JSON.stringify({ ...report, regressions: [] }));
      return { status: 200, headers: { 'content-type': 'application/json' }, body };
    });
    const result = await secagg('audit', proxy.origin, '--regressions').finally(() => proxy.stop());
    expect(result).toMatchObject({ status: 1, err: expect.stringContaining(message) });
  });
});

it('ends the regression everywhere after the model recovers', async () => {
  await runRound(RECOVERED);
  for (const url of listServices()) {
    expect((await getReport(url)).ended.filter(isLarge)).toMatchObject([{ reason: 'recovered', end: { round } }]);
    expect((await secagg('status', ...select(url))).out).not.toContain(SENTENCE);
    expect(await hasMetric(url)).toBe(false);
  }
});

it('lists the rounds that a new member cannot verify', async () => {
  await enrol(['newcomer']);
  const url = await startNode('newcomer');
  const listsAll = async () => (await getReport(url)).unavailable_rounds?.length === round;
  await eventually('the node lists every earlier round', listsAll, WAIT_MS);
  expect(await getReport(url)).toMatchObject({ rounds: [], baseline: { complete: false } });
  const hasNote = async () => (await secagg('status', ...select(url))).out.includes('lacks 9 rounds from 1 to 9');
  await eventually('the status has a note', hasNote, WAIT_MS);
});
