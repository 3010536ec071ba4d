import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { LOCAL_HOSTS, REMOTE_HOSTS } from '@secagg/test-support/hosts';
import { mustBypassProxy } from './local-request';
import { NodeConnection } from './node-connection';
import { type RoutedModelOptions } from './options';

const node = createServer((request, response) => {
  const redirect = /^Bearer (30\d)$/.exec(request.headers.authorization ?? '');
  if (request.url === '/moved') return void response.end('{}');
  if (redirect) return void response.writeHead(Number(redirect[1]), { location: '/moved' }).end();
  response.statusCode = request.headers.authorization === 'Bearer right' ? 200 : 401;
  void json(request).then((received) => response.end(JSON.stringify({ received })));
});

function rank(token: string): Promise<unknown> {
  const url = `http://127.0.0.1:${(node.address() as AddressInfo).port}`;
  return new NodeConnection({ node: url, token } as RoutedModelOptions).post('/v1/rank', '"café"', 60_000);
}

beforeAll(() => once(node.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void node.close());

describe.each([{}, { HTTP_PROXY: 'http://proxy.invalid' }])('with the environment %j', (environment) => {
  beforeEach(() => void jest.replaceProperty(process, 'env', environment));
  afterEach(() => void jest.restoreAllMocks());

  it.each([301, 302, 303, 307, 308])('treats status %i as an error that a retry can overcome', async (status) => {
    const message = expect.stringContaining('redirects are not followed');
    await expect(rank(String(status))).rejects.toMatchObject({ status, message, isInvalidRequest: false });
  });
});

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
