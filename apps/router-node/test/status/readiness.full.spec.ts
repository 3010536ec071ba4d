/**
 * Tests what `/readyz`, the status, the log and the metric report for a node that is not ready, over real HTTP and TLS.
 */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type Server } from 'node:net';
import { createClusterHash } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { freePort, getPort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { makeCertificate } from '../support/certificates';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet, type NodeFleetOptions } from '../support/fleet';
import { type Launch, TestNode } from '../support/test-node';

const terms: NodeFleetOptions = { routers: 3, committee: { size: 1, threshold: 1 } };
const fleets: NodeFleet[] = [];
const doubles: CoordinatorDouble[] = [];
const servers: Server[] = [];
const nodes: TestNode[] = [];

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
  await Promise.all(doubles.splice(0).map((double) => double.close()));
  for (const server of servers.splice(0)) server.close();
  for (const fleet of fleets.splice(0)) fleet.remove();
});

function createFleet(options: Partial<NodeFleetOptions> = {}): NodeFleet {
  const fleet = new NodeFleet({ ...terms, ...options });
  fleets.push(fleet);
  return fleet;
}
async function startCoordinator(fleet: NodeFleet): Promise<CoordinatorDouble> {
  const double = new CoordinatorDouble(fleet);
  doubles.push(double);
  await double.listen();
  return double;
}
async function start(
  fleet: NodeFleet,
  port: number,
  overrides: Record<string, string> = {},
  id = 'router-1',
  launch: Launch = 'start',
): Promise<TestNode> {
  const node = await TestNode[launch](fleet.environment(id, port, overrides));
  nodes.push(node);
  return node;
}
async function listen(server: Server): Promise<number> {
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return getPort(server);
}

interface ReadinessReport {
  readonly status: number;
  readonly reasons: string[];
  readonly detail: string;
}
async function readiness(node: TestNode, path = '/readyz'): Promise<ReadinessReport> {
  const reply = await fetch(`http://127.0.0.1:${node.port}${path}`);
  const body = (await reply.json()) as { reasons?: { reason: string; action: string }[]; detail?: string };
  for (const { action } of body.reasons ?? []) expect(body.detail).toContain(action);
  return {
    status: reply.status,
    reasons: (body.reasons ?? []).map(({ reason }) => reason),
    detail: body.detail ?? '',
  };
}
async function metric(node: TestNode): Promise<string[]> {
  const text = await scrapeMetrics(node.url);
  return [...text.matchAll(/^secure_agg_not_ready\{reason="(\w+)"\} 1$/gm)].map(([, reason]) => reason);
}
const lines = (node: TestNode, msg: string) => node.log.filter((line) => line.msg === msg);

/**
 * Asserts that the node reports exactly these reasons everywhere, logs them only once, and still accepts observations.
 */
async function expectNotReady(node: TestNode, ...reasons: string[]): Promise<ReadinessReport> {
  const wanted = [...reasons].sort().join();
  let report: ReadinessReport | undefined;
  await eventually(wanted, async () => {
    report = await readiness(node);
    return [...report.reasons].sort().join() === wanted;
  });
  expect(report?.status).toBe(503);
  expect((await node.client.status()).not_ready?.map(({ reason }) => reason).sort()).toEqual([...reasons].sort());
  expect((await metric(node)).sort()).toEqual([...reasons].sort());
  const findLogLines = () => lines(node, 'not ready').filter((line) => String(line.reasons) === wanted);
  await eventually('the line', () => findLogLines().length > 0);
  expect(findLogLines()).toHaveLength(1);
  expect(await readiness(node, '/readyz/store')).toMatchObject({ status: 200 });
  return report as ReadinessReport;
}
const isReady = (node: TestNode) => eventually('ready', async () => (await readiness(node)).status === 200);

it('is ready once it has documents, a certificate and coordinator contact', async () => {
  const fleet = createFleet();
  const node = await start(fleet, (await startCoordinator(fleet)).port);
  await isReady(node);
  expect(await metric(node)).toEqual([]);
  expect((await node.client.status()).not_ready).toEqual([]);
  expect(lines(node, 'ready again').length).toBeLessThanOrEqual(1);
});

describe('readiness based on fleet documents', () => {
  it('reports a configured cluster that is not in the policy', async () => {
    const fleet = createFleet();
    const coordinator = await startCoordinator(fleet);
    const wrong = createClusterHash('another', 'salt-of-another-one');
    const node = await start(fleet, coordinator.port, { SECAGG_CLUSTER: wrong });
    const { detail } = await expectNotReady(node, 'cluster_unknown');
    expect(detail).toContain(`has no cluster ${wrong}`);
    expect(detail).toContain('SECAGG_CLUSTER');
  });

  it('reports a missing roster entry or a mismatched key', async () => {
    const fleet = createFleet();
    const coordinator = await startCoordinator(fleet);
    const key = `${fleet.folder}/router-1.key`;
    const stranger = await start(fleet, coordinator.port, {
      SECAGG_ID: 'router-9',
      SECAGG_IDENTITY_KEY_FILE: key,
    });
    expect((await expectNotReady(stranger, 'not_on_roster')).detail).toContain('router-9 is not on the roster');
    await stranger.stop();
    await expectNotReady(
      await start(fleet, coordinator.port, { SECAGG_IDENTITY_KEY_FILE: key }, 'router-2'),
      'key_mismatch',
    );
  });

  it('reports a revoked certificate', async () => {
    const fleet = createFleet();
    const coordinator = await startCoordinator(fleet);
    const node = await start(fleet, coordinator.port);
    await isReady(node);
    await node.client.putFleet(fleet.sign([3]));
    await node.client.putFreshness(fleet.freshness);
    await expectNotReady(node, 'certificate_revoked');
  });

  it('reports non-membership and members that are missing from the roster', async () => {
    const fleet = createFleet({ cluster: { members: ['router-0', 'router-2', 'router-7'] as never } });
    const coordinator = await startCoordinator(fleet);
    const { detail } = await expectNotReady(await start(fleet, coordinator.port), 'members_unknown', 'not_a_member');
    expect(detail).toContain('not on the roster: router-7');
    await expectNotReady(await start(fleet, coordinator.port, {}, 'router-2'), 'members_unknown');
  });

  it('reports a committee candidate without a store key', async () => {
    const fleet = createFleet();
    const coordinator = await startCoordinator(fleet);
    const node = await start(fleet, coordinator.port, { SECAGG_STORE_KEY_FILE: '' }, 'router-0');
    expect((await expectNotReady(node, 'store_key_missing')).detail).toContain('SECAGG_STORE_KEY_FILE');
  });

  it('reports withheld documents as stale', async () => {
    const fleet = createFleet({ freshness: { max_age_ms: 1000, grace_ms: 0 } });
    const old = fleet.freshness;
    await new Promise((resolve) => setTimeout(resolve, 1100));
    const coordinator = await startCoordinator(Object.assign(fleet, { freshness: fleet.statement() }));
    fleet.freshness = old;
    await expectNotReady(await start(fleet, coordinator.port), 'documents_stale');
  });
});

describe('readiness based on the coordinator', () => {
  it('reports unreachability immediately at start-up, but later only if sustained', async () => {
    const fleet = createFleet();
    const coordinator = await startCoordinator(fleet);
    const { port } = coordinator;
    await coordinator.hangUp();
    const node = await start(fleet, port, { SECAGG_RETRY_MAX_MS: '400' });
    await expectNotReady(node, 'fleet_unknown', 'coordinator_unreachable');
    await coordinator.listen(port);
    await isReady(node);
    await eventually('the line', () => lines(node, 'ready again').length === 1);
    // The node may also have logged a state in which only some of its documents had arrived.
    const startupLines = lines(node, 'not ready').length;

    // A single failed poll does not affect readiness.
    let failed = 0;
    coordinator.intercept = (request, response) => {
      if (failed > 0 || !request.url?.includes('/rounds/open')) return false;
      failed += 1;
      response.destroy();
      return true;
    };
    await eventually('a failed poll', () => failed === 1);
    await new Promise((resolve) => setTimeout(resolve, 1500));
    expect(await readiness(node)).toMatchObject({ status: 200 });

    await coordinator.hangUp();
    await expectNotReady(node, 'coordinator_unreachable');
    await coordinator.listen(port);
    await isReady(node);
    expect(lines(node, 'not ready')).toHaveLength(startupLines + 1);
  });

  it.each([
    ["rejects a member's polls", '/v1/committee/work', 403, 'unknown_party', 'coordinator_refuses'],
    ['is overloaded', '/rounds/open', 503, 'unavailable', 'coordinator_unavailable'],
  ])('reports a coordinator that %s', async (_what, path, status, code, reason) => {
    const fleet = createFleet();
    const coordinator = await startCoordinator(fleet);
    coordinator.intercept = (request, response) => {
      if (!request.url?.includes(path)) return false;
      response
        .writeHead(status, { 'content-type': 'application/problem+json' })
        .end(JSON.stringify({ code, detail: 'as the test wants it' }));
      return true;
    };
    const node = await start(fleet, coordinator.port, {}, 'router-0');
    expect((await expectNotReady(node, reason)).detail).toContain('as the test wants it');
    // The node keeps polling, because the error was unsigned.
    coordinator.intercept = () => false;
    await isReady(node);
  });

  const page: RequestListener = (_request, response) => {
    response.writeHead(200, { 'content-type': 'text/html' }).end('<html>hello</html>');
  };
  const missing: RequestListener = (_request, response) => void response.writeHead(404).end('nothing here');
  const login: RequestListener = (_request, response) => void response.writeHead(401).end();
  it.each([
    ['another service', page, 'coordinator_not_secagg'],
    ['a service that returns 404', missing, 'coordinator_not_secagg'],
    ['a proxy that requires credentials', login, 'coordinator_refuses'],
  ])('reports a URL that points to %s', async (_what, listener, reason) => {
    const fleet = createFleet();
    const port = await listen(createServer(listener));
    await expectNotReady(await start(fleet, port), 'fleet_unknown', reason);
  });

  it('reports a URL that points to a router-node', async () => {
    const fleet = createFleet();
    const other = await start(fleet, await freePort(), {}, 'router-2');
    await expectNotReady(await start(fleet, other.port as number), 'fleet_unknown', 'coordinator_not_secagg');
  });

  it('reports a policy from a later release', async () => {
    const fleet = createFleet();
    const { policy, roster } = fleet.documents;
    const later = { ...policy, body: encodeCanonical({ ...(decodeCanonical(policy.body) as object), of_later: true }) };
    const port = await listen(
      createServer((_request, response) =>
        response
          .writeHead(200, { 'content-type': 'application/cbor' })
          .end(fleetDocumentsMessage.encode({ policy: later, roster })),
      ),
    );
    const { detail } = await expectNotReady(await start(fleet, port), 'fleet_unknown', 'coordinator_other_release');
    expect(detail).toContain('of_later');
  });

  it('reports a coordinator of another fleet', async () => {
    const fleet = createFleet();
    const { port } = await startCoordinator(createFleet());
    await expectNotReady(await start(fleet, port), 'fleet_unknown', 'coordinator_other_fleet');
  });

  it("reports a coordinator whose documents are older than the node's", async () => {
    const fleet = createFleet();
    const coordinator = await startCoordinator(fleet);
    const { documents, freshness } = fleet;
    const node = await start(fleet, coordinator.port);
    await isReady(node);
    await node.client.putFleet(fleet.sign());
    await node.client.putFreshness(fleet.freshness);
    await node.stop();
    Object.assign(fleet, { documents, freshness });
    await expectNotReady(await start(fleet, coordinator.port), 'coordinator_outdated');
  });
});

describe('TLS', () => {
  const tls = async (fleet: NodeFleet, name: string, validity?: [string, string]) => {
    const made = makeCertificate(fleet.folder, name, validity);
    const coordinator = await startCoordinator(fleet);
    const forward: RequestListener = (request, response) => coordinator.answerTo(request, response);
    return { ...made, port: await listen(createTlsServer(made, forward)) };
  };
  const at = (port: number) => ({ SECAGG_COORDINATOR_URL: `https://127.0.0.1:${port}` });

  it('accepts a certificate from a configured authority', async () => {
    const fleet = createFleet();
    const { port, file } = await tls(fleet, 'IP:127.0.0.1');
    await isReady(await start(fleet, port, { ...at(port), SECAGG_COORDINATOR_CA_FILE: file }));
  });

  it('reports an untrusted self-signed certificate', async () => {
    const fleet = createFleet();
    const { port } = await tls(fleet, 'IP:127.0.0.1');
    const { detail } = await expectNotReady(
      await start(fleet, port, at(port)),
      'fleet_unknown',
      'coordinator_certificate',
    );
    expect(detail).toContain('SECAGG_COORDINATOR_CA_FILE');
  });

  it('reports an expired certificate or one for another name', async () => {
    const fleet = createFleet();
    const old = await tls(fleet, 'IP:127.0.0.1', ['20200101000000Z', '20200102000000Z']);
    const trusting = { ...at(old.port), SECAGG_COORDINATOR_CA_FILE: old.file };
    // Use a separate process, because inside Jest a TLS error fails `instanceof Error` and loses its message.
    const node = await start(fleet, old.port, trusting, 'router-1', 'spawn');
    const { detail } = await expectNotReady(node, 'fleet_unknown', 'coordinator_certificate');
    expect(detail).toContain('expired');
    const elsewhere = await tls(fleet, 'DNS:elsewhere.example');
    const named = { ...at(elsewhere.port), SECAGG_COORDINATOR_CA_FILE: elsewhere.file };
    await expectNotReady(
      await start(fleet, elsewhere.port, named, 'router-2'),
      'fleet_unknown',
      'coordinator_certificate',
    );
  });

  it('reports a server that does not use TLS', async () => {
    const fleet = createFleet();
    const { port } = await startCoordinator(fleet);
    await expectNotReady(await start(fleet, port, at(port)), 'fleet_unknown', 'coordinator_tls');
  });
});
