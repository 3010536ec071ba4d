import { createServer } from 'node:net';
import { freePort, getPort } from './ports';

it('returns a free port below the ephemeral range', async () => {
  const port = await freePort();
  // Linux allocates ephemeral ports from 32768 upwards.
  expect(port).toBeLessThan(32_768);
  const server = createServer();
  await new Promise<void>((listening, failed) => server.once('error', failed).listen(port, '127.0.0.1', listening));
  expect(getPort(server)).toBe(port);
  server.close();
});
