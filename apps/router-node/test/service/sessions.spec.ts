/** Tests the sessions of the node's page. */
import { freePort } from '@secagg/test-support/ports';
import { startRouterNode } from '../../src/service';
import { NodeFleet } from '../support/fleet';
import { findWorkerScript } from '../support/test-node';

const TOKEN = 'correct-horse-battery';
const fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
let node: Awaited<ReturnType<typeof startRouterNode>>;

beforeAll(async () => {
  const settings = { SECAGG_LOG_LEVEL: 'silent', SECAGG_TOKEN: TOKEN };
  const environment = fleet.environment('router-0', await freePort(), settings);
  node = await startRouterNode({}, { environment, workerScript: findWorkerScript() });
});
afterAll(async () => {
  await node.close();
  fleet.remove();
});

async function send(path: string, init: RequestInit): Promise<Response> {
  const response = await fetch(`http://127.0.0.1:${node.port}${path}`, init);
  await response.arrayBuffer();
  return response;
}

async function logIn(): Promise<string> {
  const headers = { 'content-type': 'application/json' };
  const response = await send('/v1/session', { method: 'POST', headers, body: JSON.stringify({ token: TOKEN }) });
  return response.headers.getSetCookie()[0].split(';')[0];
}

it('keeps a session ended after another session ends', async () => {
  const cookies = [await logIn(), await logIn(), await logIn()];
  for (const cookie of cookies.slice(0, 2)) await send('/v1/session', { method: 'DELETE', headers: { cookie } });
  const responses = await Promise.all(cookies.map((cookie) => send('/v1/status', { headers: { cookie } })));
  expect(responses.map(({ status }) => status)).toEqual([401, 401, 200]);
});
