/** Exhausts the connections of a real nginx, and checks the advice that a client gives. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { freePort, listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { canRunNginx, NGINX } from '@secagg/testbed/nginx';

// A request needs two connections. nginx drops it if none is free, and responds with status 500 if one is free.
(canRunNginx() ? it : it.skip).each([8, 9])('names the limit when all %i connections are in use', async (limit) => {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-nginx-'));
  const [file, pidFile] = [join(directory, 'nginx.conf'), join(directory, 'nginx.pid')];
  /** Never responds, so that every request holds its connections. */
  const upstream = createServer();
  const upstreamUrl = await listen(upstream);
  const address = `127.0.0.1:${await freePort()}`;
  const http = `access_log off; server { listen ${address}; location / { proxy_pass ${upstreamUrl}; } }`;
  writeFileSync(file, `pid ${pidFile}; error_log stderr; events { worker_connections ${limit}; } http { ${http} }`);
  const nginx = spawn(NGINX, ['-p', directory, '-c', file, '-g', 'daemon off;'], { stdio: 'ignore' });
  const exited = once(nginx, 'exit');
  const client = new CoordinatorClient({
    url: `http://${address}`,
    connections: limit,
    attempts: 1,
    timeoutMs: 60_000,
  });
  try {
    await eventually('nginx', () => existsSync(pidFile));
    let failure: unknown;
    // Each request either reaches the upstream server or fails.
    while (!(failure instanceof Error))
      failure = await Promise.race([once(upstream, 'request'), client.service().catch((error: unknown) => error)]);
    expect(failure).toMatchObject({
      code: 'unavailable',
      message: expect.stringContaining('connection limit (worker_connections'),
    });
  } finally {
    await client.close();
    nginx.kill();
    await exited;
    upstream.close().closeAllConnections();
    rmSync(directory, { recursive: true });
  }
});
