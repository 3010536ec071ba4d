import crypto from 'node:crypto';
import { createServer } from 'node:net';
import { claimUnreachableUrl, findFreePorts, freePort, getPort } from './ports';

it('returns a free port below the ephemeral range', async () => {
  const port = await freePort();
  // Linux allocates ephemeral ports from 32768 upwards.
  expect(port).toBeLessThan(32_768);
  const server = createServer();
  await new Promise<void>((listening, failed) => server.once('error', failed).listen(port, '127.0.0.1', listening));
  expect(getPort(server)).toBe(port);
  server.close();
});

it('does not return a port whose service has yet to start', async () => {
  const second = (await findFreePorts(2)) + 1;
  const draw = jest.spyOn(crypto, 'randomInt').mockImplementationOnce(() => second);
  try {
    expect(await freePort()).not.toBe(second);
    expect(draw).toHaveNthReturnedWith(1, second);
  } finally {
    draw.mockRestore();
  }
});

it('claims a URL that rejects connections', async () => {
  await expect(fetch(await claimUnreachableUrl())).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
});
