/** Tests who can read results on the monitor port of a node that has joined a members-only fleet. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { RouterNodeClient } from '@secagg/client';
import { type Call, defineOperation, restrictResults } from '@secagg/http';
import { createMetrics } from '@secagg/metrics';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { readNodeSettings, writeNodeSettings } from '../../apps/cli/src/node/node-directory';
import { Fleet } from '../support/fleet';
import { deployCoordinator, initFleet, maintain } from '../support/membership';

jest.setTimeout(120_000);

const fleet = new Fleet();
const MODEL_SERIES = /^router_routed_requests_total\{model="/m;
const FOREIGN = { host: 'prometheus.example' };
const GATEWAY_TOKEN = 'the-token-of-the-gateway';
const locateToken = (): string => fleet.at('a', 'monitor.key');
const authorise = (token = readFileSync(locateToken(), 'utf8').trim()) => ({ authorization: `Bearer ${token}` });

/** Starts a node, and routes a request so that its metrics name a model. */
async function startNode(name: string) {
  const port = await freePort();
  const url = await fleet.services.start('router-node', fleet.at(name, 'router-node.json'), {
    SECAGG_PORT: '0',
    SECAGG_MONITOR_HOST: '127.0.0.1',
    SECAGG_MONITOR_PORT: String(port),
    SECAGG_TOKEN_FILE: fleet.at('token'),
  });
  const scrape = async (headers = {}, path = '/metrics') => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ host: '127.0.0.1', port, path, headers, agent: false }, resolve).on('error', reject);
    });
    return { status: response.statusCode, body: await text(response) };
  };
  const client = new RouterNodeClient({ url, token: GATEWAY_TOKEN });
  await eventually('the node has the policy', async () => (await client.status()).privacy !== null);
  await client.rank({ task: 'chat', candidates: ['m'] });
  const listNotes = async () => (await client.status()).due?.filter(({ reason }) => reason === 'monitor_shows_results');
  return { url, scrape, listNotes };
}

let node: Awaited<ReturnType<typeof startNode>>;
beforeAll(async () => {
  await initFleet(fleet, '--nodes a,b,c,d --owners several');
  await deployCoordinator(fleet);
  for (const name of ['a', 'b'])
    await fleet.json(`join ${fleet.url} @${fleet.at(`fleet/invitations/${name}.txt`)}`, name);
  await maintain(fleet);
  writeFileSync(fleet.at('token'), GATEWAY_TOKEN, { mode: 0o600 });
  node = await startNode('a');
});
afterAll(() => fleet.close());

describe('with the settings that join writes', () => {
  it('shows a foreign host the metrics that name no model', async () => {
    const { body } = await node.scrape(FOREIGN);
    expect(body).toMatch(/^# results and estimates are withheld.*^secure_agg_build_info/ms);
    expect(body).not.toContain('model="');
  });

  it('leaves the probes open', async () => {
    expect((await node.scrape(FOREIGN, '/healthz')).status).toBe(200);
  });

  it('shows every series to a holder of the token', async () => {
    expect((await node.scrape({ ...FOREIGN, ...authorise() })).body).toMatch(MODEL_SERIES);
  });

  it('fails a scrape with another token', async () => {
    expect((await node.scrape({ ...FOREIGN, ...authorise(GATEWAY_TOKEN) })).status).toBe(401);
  });

  it('does not accept the token on the main port', async () => {
    expect((await fetch(`${node.url}/v1/observations`, { method: 'POST', headers: authorise() })).status).toBe(401);
  });

  it('has no note in its status', async () => {
    expect(await node.listNotes()).toEqual([]);
  });

  it('serves only local callers once the file is removed', async () => {
    const headers = { ...FOREIGN, ...authorise() };
    rmSync(locateToken());
    expect((await node.scrape(headers)).status).toBe(401);
    expect((await node.scrape()).body).toMatch(MODEL_SERIES);
  });
});

it('shows everything without the setting, and notes that', async () => {
  writeNodeSettings(fleet.at('b'), { ...readNodeSettings(fleet.at('b')), monitorTokenFile: undefined });
  const open = await startNode('b');
  expect((await open.scrape(FOREIGN)).body).toMatch(MODEL_SERIES);
  expect(await open.listNotes()).toMatchObject([{ severity: 'note' }]);
});

it('withholds every metric that has a result or an estimate', async () => {
  const samples = createMetrics({ app: 'router-node' })
    .describe()
    .map(({ name, labels }) => `${name}{${labels.map((label) => `${label}="x"`).join()}} 1`);
  const handle = async () => ({ status: 200, body: samples.join('\n') });
  const operation = defineOperation({ id: 'get-metrics', path: '/metrics', summary: '', replies: {}, handle });
  const { body } = await restrictResults(operation, locateToken(), false, { warn: jest.fn() }).handle({
    headers: {},
  } as Call);
  expect(
    String(body)
      .match(/^\w*(fleet|model|quality|cost|lead|recommend)\w*/gm)
      ?.sort(),
  ).toEqual(['router_fleet_pairs_omitted', 'router_fleet_result_age_seconds']);
});
