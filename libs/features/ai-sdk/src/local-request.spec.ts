import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { LOCAL_HOSTS, REMOTE_HOSTS } from '@secagg/test-support/hosts';
import { mustBypassProxy } from './local-request';
import { NodeConnection } from './node-connection';
import { type RoutedModelOptions } from './options';

const node = createServer((request, response) => {
  response.statusCode = request.headers.authorization === 'Bearer right' ? 200 : 401;
  void json(request).then((received) => response.end(JSON.stringify({ received })));
});

function rank(token: string): Promise<unknown> {
  const url = `http://127.0.0.1:${(node.address() as AddressInfo).port}`;
  return new NodeConnection({ node: url, token } as RoutedModelOptions).post('/v1/rank', '"café"', 60_000);
}

beforeAll(() => once(node.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void node.close());

describe('when HTTP_PROXY is set', () => {
  beforeEach(() => void jest.replaceProperty(process, 'env', { HTTP_PROXY: 'http://proxy.invalid' }));
  afterEach(() => void jest.restoreAllMocks());

  it.each(LOCAL_HOSTS)('bypasses the proxy for %s', (host) => expect(mustBypassProxy(`http://${host}`)).toBe(true));

  it.each(REMOTE_HOSTS)('leaves %s to fetch', (host) => expect(mustBypassProxy(`http://${host}`)).toBe(false));

  it('reaches a local node without fetch', async () => {
    const fetch = jest.spyOn(globalThis, 'fetch');
    expect(await rank('right')).toEqual({ received: 'café' });
    expect(fetch).not.toHaveBeenCalled();
  });

  it("reports a local node's error status", () => expect(rank('wrong')).rejects.toMatchObject({ status: 401 }));
});
