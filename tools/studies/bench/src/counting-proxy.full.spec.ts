import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { listen } from '@secagg/test-support/ports';
import { CountingProxy } from './counting-proxy';

const BUDGET = '/v1/clusters/a/budget';
const FREQUENT = '/v1/clusters/a/rounds?wait_ms=1';

const formatRequest = (path: string): string => `GET ${path} HTTP/1.1\r\n\r\n`;
const getPort = (url: string): number => Number(new URL(url).port);

it.each([
  ['before', [BUDGET, FREQUENT], [FREQUENT]],
  ['within', [FREQUENT], [BUDGET, FREQUENT]],
])('counts an hourly poll %s the window 24 times a day', async (_, before, within) => {
  const server = createServer((socket) => socket.on('data', () => socket.write('x')));
  const proxy = new CountingProxy(getPort(await listen(server)));
  const node = connect(getPort(await listen(proxy.server)), '127.0.0.1');
  const poll = async (path: string): Promise<void> => {
    node.write(formatRequest(path));
    await once(node, 'data');
  };
  try {
    for (const path of before) await poll(path);
    proxy.startWindow();
    for (const path of within) await poll(path);
    expect(proxy.estimateDailyBytes('downloaded', MINUTE_MS)).toBe(24 + 1440);
    expect(proxy.estimateDailyBytes('uploaded', MINUTE_MS)).toBe(
      24 * formatRequest(BUDGET).length + 1440 * formatRequest(FREQUENT).length,
    );
  } finally {
    node.end();
    await Promise.all([proxy.server, server].map((listener) => once(listener.close(), 'close')));
  }
});
