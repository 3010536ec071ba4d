/** Runs the sample nginx configuration with the guide's limits, and checks the limits of the Envoy file. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type RequestListener, type ServerResponse } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { limitsSchema } from '@secagg/http/limits';
import { freePort, listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { readGuideCommands } from '@secagg/testbed/guide';
import { canRunNginx, configureNginx, NGINX, readErrorLog, startNginx } from '@secagg/testbed/nginx';
import { parse } from 'yaml';
import { readDeployText, run } from './files';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-nginx-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

(canRunNginx() ? describe : describe.skip)('the sample nginx configuration', () => {
  const stops: (() => unknown)[] = [];
  afterEach(async () => {
    for (const stop of stops.splice(0).reverse()) await stop();
  });

  /** Starts nginx in front of the handler, and returns its port and a function that opens a connection. */
  async function startProxy(handler: RequestListener): Promise<{ port: number; open: () => ClientHttp2Session }> {
    const coordinator = createServer(handler);
    const { host } = new URL(await listen(coordinator));
    stops.push(() => coordinator.close().closeAllConnections());
    const port = await freePort();
    stops.push(await startNginx(directory, port, host));
    const open = () => {
      const session = connect(`https://127.0.0.1:${port}`, { rejectUnauthorized: false, servername: 'secagg.example' });
      stops.push(() => session.destroy());
      return session.on('error', () => undefined);
    };
    return { port, open };
  }

  it('passes nginx -t without warnings', () => {
    const { status, output } = run(NGINX, ['-t', ...configureNginx(directory)]);
    expect({ status, output }).toEqual({ status: 0, output: expect.not.stringContaining('[warn]') as unknown });
  });

  it.each(['/', '/v1/clusters/c/rounds/1/transcript'])(
    "forwards the host, the scheme and the client's address for %s",
    async (path) => {
      const received: IncomingHttpHeaders[] = [];
      const { port, open } = await startProxy(({ headers }, response) => {
        received.push(headers);
        response.end();
      });
      const call = open().request({ ':path': path, ':authority': `secagg.example:${port}` });
      await once(call.resume(), 'end');
      expect(received).toMatchObject([
        { host: `secagg.example:${port}`, 'x-forwarded-proto': 'https', 'x-forwarded-for': '127.0.0.1' },
      ]);
    },
  );

  it('holds two polls for each of 300 routers', async () => {
    const held: ServerResponse[] = [];
    const { open } = await startProxy((_request, response) => void held.push(response));
    let ended = 0;
    for (let polls = 1; polls <= 600 && ended === 0; polls++) {
      const poll = open().request({ ':path': '/' });
      poll.on('error', () => undefined).on('close', () => (ended += 1));
      poll.resume();
      if (polls % 50 === 0) await eventually('the polls', () => held.length + ended >= polls);
    }
    expect({ held: held.length, ended, log: readErrorLog(directory) }).toEqual({ held: 600, ended: 0, log: '' });
  });

  it.each(['transcript', 'presence'])('does not copy a stalled %s download to the disk', async (route) => {
    const transcript = Buffer.alloc(32 * 1024 * 1024, 7);
    let sent: Promise<unknown> | undefined;
    const { open } = await startProxy((_request, response) => {
      sent = once(response, 'finish');
      response.end(transcript);
    });
    const download = open().request({ ':path': `/v1/clusters/c/rounds/1/${route}` });
    await once(download, 'response');
    // The coordinator can finish only if nginx stores the response.
    await Promise.race([sent, pause(1000)]);
    expect((await buffer(download)).equals(transcript)).toBe(true);
    expect(readErrorLog(directory)).toBe('');
  });
});

(process.platform === 'linux' ? it : it.skip)("raises the limits in Debian's nginx.conf, also if repeated", () => {
  const file = join(directory, 'nginx.conf');
  const command = readGuideCommands('run-a-fleet', 'Put nginx in front').find((line) => line.includes('/nginx.conf'));
  writeFileSync(file, 'user www-data;\nevents {\n\tworker_connections 768;\n}\n');
  for (let times = 0; times < 2; times++) {
    expect(run('sh', ['-c', String(command).replace('/etc/nginx/nginx.conf', file)]).status).toBe(0);
    expect(readFileSync(file, 'utf8')).toBe(
      'worker_rlimit_nofile 16384;\nuser www-data;\nevents {\n\tworker_connections 16000;\n}\n',
    );
  }
});

it("lets Envoy forward as many requests as the coordinator's default limit", () => {
  const { static_resources: resources } = parse(readDeployText('envoy/envoy.yaml')) as {
    static_resources: { clusters: { circuit_breakers?: { thresholds: object[] } }[] };
  };
  const { connections } = limitsSchema().parse({});
  expect(resources.clusters[0].circuit_breakers?.thresholds).toEqual([
    { priority: 'DEFAULT', max_connections: connections, max_pending_requests: connections, max_requests: connections },
  ]);
});
