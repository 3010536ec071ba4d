/** Checks that a cancelled or failed request does not disturb the requests that wait for its connection. */
import { createServer, type ServerResponse } from 'node:http';
import { listen } from '@secagg/test-support/ports';
import { until } from '@secagg/test-support/wait';
import { parseServiceUrl } from '../http/service-url';
import { ConnectionPool } from './connection-pool';
import { HostLookup } from './host-lookup';

/** The responses that the server is holding, by path. */
const held = new Map<string, ServerResponse>();
const server = createServer(({ url = '' }, response) => {
  held.set(url, response);
  response.on('close', () => held.delete(url));
});
let url: string;
let pool: ConnectionPool;

beforeAll(async () => void (url = await listen(server)));
afterEach(async () => {
  await pool.destroy();
  server.closeAllConnections();
  held.clear();
});
afterAll(() => void server.close());

/** Resolves to the status or the error. */
const send = (path: string, signal = new AbortController().signal): Promise<unknown> =>
  pool.request({ method: 'GET', path, signal }).then(
    ({ statusCode }) => statusCode,
    (error: unknown) => error,
  );

describe('after a request is cancelled in a full pool', () => {
  let queued: Promise<unknown>;
  beforeEach(async () => {
    pool = new ConnectionPool(parseServiceUrl(url), { connections: 1 });
    const controller = new AbortController();
    void send('/cancelled', controller.signal);
    queued = send('/queued');
    await until(() => held.has('/cancelled'));
    controller.abort();
    await until(() => held.has('/queued'));
  });

  it('still closes every connection', async () => {
    await pool.destroy();
    await until(() => held.size === 0);
    expect(await queued).toMatchObject({ code: 'UND_ERR_DESTROYED' });
  });

  it('does not fail a waiting request with the signal of another', async () => {
    const waiting = send('/waiting');
    const controller = new AbortController();
    void send('/late', controller.signal);
    await Promise.resolve();
    controller.abort();
    held.get('/queued')?.end();
    await until(() => held.has('/waiting'));
    held.get('/waiting')?.end();
    expect([await queued, await waiting]).toEqual([200, 200]);
  });
});

it.each(['ERR_TLS_CERT_ALTNAME_INVALID', 'UND_ERR_SOCKET'])('fails every waiting request with %s', async (code) => {
  const lookup = new HostLookup();
  jest.spyOn(lookup, 'resolve').mockRejectedValue(Object.assign(new Error('failed'), { code }));
  pool = new ConnectionPool(parseServiceUrl(url), { connections: 1, lookup });
  expect(await Promise.all(['/a', '/b', '/c'].map((path) => send(path)))).toMatchObject([{ code }, { code }, { code }]);
});
