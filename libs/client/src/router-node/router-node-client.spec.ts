import dns from 'node:dns';
import { createServer } from 'node:http';
import { listen } from '@secagg/test-support/ports';
import { RouterNodeClient } from './router-node-client';

it('stops waiting for a vector result when the client closes', async () => {
  const server = createServer((request, response) => {
    if (request.method !== 'PUT') return void client.close();
    response.end(JSON.stringify({ status: 'queued', after: 0, norm: 1, l2_bound: 1, clipped: false }));
  });
  const client = new RouterNodeClient({ url: await listen(server) });
  try {
    await expect(client.aggregateVector([1], { signal: AbortSignal.timeout(20_000) })).rejects.toMatchObject({
      code: 'unavailable',
      message: 'the router-node client has been closed',
    });
  } finally {
    server.closeAllConnections();
    server.close();
  }
});

it('does not let a ranking wait for a slow name server', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask'] });
  jest.spyOn(dns, 'lookup').mockImplementation(() => undefined);
  const client = new RouterNodeClient({ url: 'http://node.invalid', attempts: 1, environment: {} });
  try {
    const failure = client.rank({ task: 'code', candidates: ['a'] }).catch((error: Error) => error.message);
    await jest.advanceTimersByTimeAsync(10_000);
    expect(await failure).toContain('timed out after 5000 ms while looking up node.invalid');
  } finally {
    await client.close();
    jest.restoreAllMocks();
    jest.useRealTimers();
  }
});
