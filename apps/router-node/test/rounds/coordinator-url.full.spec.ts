/** Tests coordinator URLs with a path prefix or credentials, behind a proxy, or invalid. */
import { createServer } from 'node:http';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort, getPort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let node: TestNode | undefined;

beforeEach(() => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
});
afterEach(async () => {
  await node?.stop('SIGKILL');
  node = undefined;
  fleet.remove();
});

it("uses the URL's prefix and credentials without exposing the credentials", async () => {
  const coordinator = new CoordinatorDouble(fleet);
  const asked: string[] = [];
  coordinator.intercept = (request, response) => {
    asked.push(`${request.url?.split('?')[0]} ${request.headers.authorization}`);
    if (request.url?.startsWith('/gw/secagg/')) {
      request.url = request.url.slice('/gw/secagg'.length);
      return false;
    }
    response.writeHead(404).end();
    return true;
  };
  await coordinator.listen();
  try {
    node = await TestNode.spawn(
      fleet.environment('router-0', coordinator.port, {
        SECAGG_COORDINATOR_URL: `http://alice:hunter2@127.0.0.1:${coordinator.port}/gw/secagg/`,
        SECAGG_LOG_LEVEL: 'trace',
      }),
    );
    const { client } = node;
    await eventually('it knows the fleet', async () => (await client.status()).fleet === 'test-fleet');
    await eventually('it waits for rounds', () => asked.some((line) => line.includes('/round')));
    expect(asked.filter((line) => !/^\/gw\/secagg\/v1\/\S+ Basic YWxpY2U6aHVudGVyMg==$/.test(line))).toEqual([]);
    const shown = JSON.stringify([node.log, node.stderr, await client.status()]);
    expect(shown).toContain(`http://127.0.0.1:${coordinator.port}/gw/secagg`);
    expect(shown).not.toMatch(/hunter2|YWxpY2U6aHVudGVyMg/);
  } finally {
    await coordinator.close();
  }
});

it('connects through HTTPS_PROXY in the production build', async () => {
  const asked: (string | undefined)[] = [];
  const proxy = createServer().on('connect', ({ url }, socket) => {
    asked.push(url);
    socket.destroy();
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  const built = new ServiceProcess({
    name: 'router-node',
    script: findShippedProgram('router-node'),
    environment: fleet.environment('router-0', await freePort(), {
      SECAGG_COORDINATOR_URL: 'https://coordinator.invalid',
      HTTPS_PROXY: `http://127.0.0.1:${getPort(proxy)}`,
    }),
  });
  try {
    await built.url;
    await eventually('a CONNECT request', () => asked.length > 0);
    expect(asked[0]).toBe('coordinator.invalid:443');
  } finally {
    await built.kill();
    proxy.close();
  }
});

it.each([
  ['a query', 'https://alice:hunter2@gw.example/secagg?x=1', 'query'],
  ['a fragment', 'https://alice:hunter2@gw.example/secagg#x', 'fragment'],
  ['an unsupported scheme', 'ftp://alice:hunter2@gw.example', 'http'],
  ['an unencoded password', 'https://alice:hunter2%@gw.example', 'percent-encoded'],
  ['no host', 'https://', 'must be a URL'],
])('rejects a URL with %s and gives the reason', async (_name, url, reason) => {
  node = await TestNode.spawn(fleet.environment('router-0', await freePort(), { SECAGG_COORDINATOR_URL: url }));
  await node.untilEnded();
  expect(node.exit?.code).toBe(78);
  const stderr = node.stderr.join('');
  expect(stderr).toMatch(new RegExp(`^router-node: coordinatorUrl \\(SECAGG_COORDINATOR_URL\\): .*${reason}.*\n$`));
  expect(stderr).not.toContain('hunter2');
});
