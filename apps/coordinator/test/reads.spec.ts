/** Tests that reading a missing resource returns 404 and does not count as an aggregation failure. */
import { findSchemaProblems } from '@secagg/fixtures/api/schema-problems';
import { documentedOperations, listOperations } from '@secagg/fixtures/operations';
import { freePort } from '@secagg/test-support/ports';
import { SCRAPE_HEADERS } from '@secagg/test-support/monitor-token';
import { request } from 'undici';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';

interface Described {
  readonly paths: Record<string, { get?: { parameters: { name: string; in: string; required: boolean }[] } }>;
}

/** For each parameter, a value that this coordinator does not know. */
const UNKNOWN: Readonly<Record<string, string>> = {
  cluster: 'ffffffffffffffff',
  round: '7',
  id: 'none',
  file: 'none.js',
  member: '0',
  from: '0',
  router: 'router-0',
  pair: 'none:none',
};

describe('read requests', () => {
  const fleet = new CoordinatorFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  const authorization = `Bearer ${fleet.writeLogin('reader', 'viewer')}`;
  let running: TestCoordinator;
  let monitorPort: number;
  beforeAll(async () => {
    monitorPort = await freePort();
    const config = fleet.config({ autoEpochs: false, loginsFile: fleet.at('logins'), monitorPort });
    running = await TestCoordinator.start(fleet, config);
  });
  afterAll(() => running.stop());

  const get = async (path: string) => {
    const { statusCode, body } = await request(`${running.origin}${path}`, { headers: { authorization } });
    return { status: statusCode, text: await body.text() };
  };
  const getErrorCode = ({ text }: { text: string }) => (JSON.parse(text) as { code: string }).code;
  const counted = async () =>
    (await get('/metrics')).text
      .split('\n')
      .filter((line) => /^(secure_agg_failures_total|federation_(failed|malformed))/.test(line));

  it('serves exactly the operations listed in docs/design/protocol.md', async () => {
    const described = JSON.parse((await get('/openapi.json')).text) as Parameters<typeof listOperations>[0];
    expect(listOperations(described)).toEqual(documentedOperations('Coordinator'));
  });

  it('gives client generators a type for everything except formats defined elsewhere', async () => {
    expect(findSchemaProblems(JSON.parse((await get('/openapi.json')).text))).toEqual([
      'get-openapi 200: has no fields',
    ]);
  });

  it('responds with 404 for unknown resources without counting a failure', async () => {
    const { paths } = JSON.parse((await get('/openapi.json')).text) as Described;
    const before = await counted();
    const asked: string[] = [];
    for (const [template, { get: read }] of Object.entries(paths)) {
      if (!read || !template.includes('{')) continue;
      const query = read.parameters
        .filter(({ in: where, required }) => where === 'query' && required)
        .map(({ name }) => `${name}=${UNKNOWN[name]}`);
      const path = `${template.replace(/\{(\w+)\}/g, (_, name: string) => UNKNOWN[name])}?${query.join('&')}`;
      const answer = await get(path);
      expect([path, answer.status]).toEqual([path, 404]);
      expect(['not_found', 'no_round']).toContain(getErrorCode(answer));
      asked.push(path);
    }
    expect(asked.length).toBeGreaterThanOrEqual(12);
    for (const path of ['/v1/epochs/current', '/v1/freshness', '/nowhere', `/v1/clusters/${fleet.cluster}/signal`])
      expect((await get(path)).status).toBe(404);
    expect(await counted()).toEqual(before);
  });

  it('serves only monitoring endpoints on the monitor port', async () => {
    const fetchStatus = async (path: string) => {
      const url = `http://127.0.0.1:${monitorPort}${path}`;
      const { statusCode, body } = await request(url, { headers: { host: 'pod-7.example', ...SCRAPE_HEADERS } });
      await body.dump();
      return statusCode;
    };
    for (const path of ['/metrics', '/healthz', '/readyz/store'])
      expect([path, await fetchStatus(path)]).toEqual([path, 200]);
    for (const path of ['/v1/overview', '/v1/fleet', '/v1/session', '/dashboard/', '/openapi.json'])
      expect([path, await fetchStatus(path)]).toEqual([path, 404]);
  });

  it('responds with 204 if a known cluster has no open round', async () => {
    expect((await get(`/v1/clusters/${fleet.cluster}/rounds/open?router=router-0&wait_ms=0`)).status).toBe(204);
  });

  it('counts a malformed request as a failure', async () => {
    expect((await get('/v1/clusters/XYZ/signal')).status).toBe(422);
    expect(await counted()).toContain('secure_agg_failures_total{reason="validation_error"} 1');
  });
});
