/** Tests `node.vectors` while the coordinator is unreachable. examples/federated-averaging runs complete rounds. */
import { freePort } from '@secagg/test-support/ports';
import { type RouterNode } from '../../src/handle';
import { startRouterNode } from '../../src/service';
import { NodeFleet } from '../support/fleet';
import { findWorkerScript } from '../support/test-node';

let fleet: NodeFleet;
let node: RouterNode;

beforeEach(async () => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  const environment = fleet.environment('router-0', await freePort(), {
    SECAGG_LOG_LEVEL: 'silent',
    SECAGG_PRIVACY_UNIT: 'router',
  });
  node = await startRouterNode({}, { environment, workerScript: findWorkerScript() });
});
afterEach(async () => {
  await node.close();
  fleet.remove();
});

it('returns no result before the first round', async () => {
  expect(await node.vectors.result()).toBeUndefined();
});

it('rejects invalid arguments', async () => {
  await expect(node.vectors.submit([1, NaN])).rejects.toThrow('at index 1, got NaN');
  await expect(node.vectors.result({ waitMs: NaN })).rejects.toThrow('invalid waitMs');
});

it('accepts exampleBound, as the client does', async () => {
  // The published declarations cannot import the client's options, so the type check must catch a missing one.
  await expect(node.vectors.submit([NaN], { exampleBound: 1 })).rejects.toThrow('got NaN');
});

it('fails waiting calls and later calls when the node closes', async () => {
  const waiting = node.vectors.result({ after: 0, waitMs: Infinity }).catch((error: unknown) => error);
  await node.close();
  const closed = { code: 'unavailable', message: 'the node is shutting down' };
  expect(await waiting).toMatchObject(closed);
  await expect(node.vectors.aggregate([1])).rejects.toMatchObject(closed);
});

it('does not parse a JSON vector on the main thread', async () => {
  const body = '[0.25, 0.5, "three"]';
  const parse = jest.spyOn(JSON, 'parse');
  try {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${node.url}/v1/vector`, { method: 'PUT', headers, body });
    expect(await response.text()).toContain('expected a finite number at index 2');
    expect(parse.mock.calls.map(([text]) => text)).not.toContain(body);
  } finally {
    parse.mockRestore();
  }
});
