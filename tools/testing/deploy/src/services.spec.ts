/** Validates the systemd units and the sample nginx configuration with the real tools. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { connect } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort, listen } from '@secagg/test-support/ports';
import { canRunNginx, configureNginx, NGINX, startNginx } from '@secagg/testbed/nginx';
import { findExecutable, run, readDeployText } from './files';

const systemd = findExecutable('systemd-analyze');
/** On a scale of 0 to 10. A lower score is impractical for a service that needs the network and V8's JIT compiler. */
const MAX_EXPOSURE = 1.5;

(systemd === undefined ? describe.skip : describe).each(['coordinator', 'router-node', 'join', 'maintainer'])(
  'the systemd unit for the %s',
  (name) => {
    const text = readDeployText(`systemd/secagg-${name}.service`);
    let directory: string;
    let unit: string;
    beforeAll(() => {
      directory = mkdtempSync(join(tmpdir(), 'secagg-systemd-'));
      unit = join(directory, `secagg-${name}.service`);
      // systemd-analyze requires the executable to exist.
      writeFileSync(unit, text.replace('/opt/secagg/bin/secagg', process.execPath));
    });
    afterAll(() => rmSync(directory, { recursive: true }));

    it('passes systemd-analyze verify', () =>
      expect(run(systemd as string, ['verify', unit])).toEqual({ status: 0, output: '' }));

    it('is hardened', () => {
      const { output } = run(systemd as string, ['security', '--offline=true', '--no-pager', unit]);
      expect(Number(/exposure level for \S+: ([\d.]+)/.exec(output)?.[1])).toBeLessThanOrEqual(MAX_EXPOSURE);
    });
  },
);

it.each(['coordinator', 'router-node'])('does not restart the %s after errors that need an operator', (name) => {
  expect(readDeployText(`systemd/secagg-${name}.service`)).toContain('\nRestartPreventExitStatus=64 65 77 78\n');
});

(canRunNginx() ? describe : describe.skip)('the sample nginx configuration', () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-nginx-'));
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  it('passes nginx -t without warnings', () => {
    const { status, output } = run(NGINX, ['-t', ...configureNginx(directory)]);
    expect({ status, output }).toEqual({ status: 0, output: expect.not.stringContaining('[warn]') as unknown });
  });

  it('forwards the original host and scheme, which logins require', async () => {
    const received: IncomingHttpHeaders[] = [];
    const coordinator = createServer(({ headers }, response) => {
      received.push(headers);
      response.end();
    });
    const { host } = new URL(await listen(coordinator));
    const port = await freePort();
    const stop = await startNginx(directory, port, host);
    try {
      const browser = connect(`https://127.0.0.1:${port}`, { rejectUnauthorized: false, servername: 'secagg.example' });
      const call = browser.request({ ':path': '/', ':authority': `secagg.example:${port}` });
      await once(call.resume(), 'end');
      browser.close();
      expect(received).toMatchObject([{ host: `secagg.example:${port}`, 'x-forwarded-proto': 'https' }]);
    } finally {
      await stop();
      coordinator.closeAllConnections();
      coordinator.close();
    }
  });
});
