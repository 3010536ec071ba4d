/** Checks that the examples which report to a node follow no redirect, and take none for an acknowledgement. */
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { needsProgram } from '@secagg/test-support/platform';
import { listen } from '@secagg/test-support/ports';
import { workspace } from './examples';

async function expectRejection(command: string, file: string): Promise<void> {
  const paths: unknown[] = [];
  const server = createServer((request, response) => {
    paths.push(request.url);
    response.writeHead(request.url === '/moved' ? 200 : 302, { location: '/moved' }).end('{}');
  });
  const env = { PATH: process.env.PATH, ROUTER_NODE_URL: await listen(server), ROUTER_NODE_TOKEN: 'secret' };
  try {
    const running = promisify(execFile)(command, [join(workspace, 'examples', file)], { env });
    await expect(running).rejects.toThrow('status 302');
    expect(paths).not.toContain('/moved');
  } finally {
    server.close().closeAllConnections();
  }
}

it.each(['http-gateway.mjs', 'traffic.mjs'])('%s fails after a redirect', (file) =>
  expectRejection(process.execPath, file),
);

needsProgram(it, 'python3')('reward-signal.py fails after a redirect', () =>
  expectRejection('python3', 'reward-signal.py'),
);
