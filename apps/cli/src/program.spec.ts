import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listen, getPort } from '@secagg/test-support/ports';
import { json, secagg } from '../test/support/secagg';

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'secagg-cli-'))));
afterEach(() => rmSync(folder, { recursive: true }));

describe('privacy', () => {
  // The expected values are published in docs/design/protocol.md, "Privacy cost and ledger".
  it.each([
    [1 / 32, 1e-3, 0.6880024554878086],
    [0.5, 1e-6, 5.221534444530169],
    [0.1, 1e-6, 2.141938928385474],
    [0.01, 1e-9, 0.8101744678675342],
  ])('converts rho %p at delta %p to epsilon', async (rho, delta, epsilon) => {
    const figures = await json('privacy', 'rho-to-epsilon', '--rho', String(rho), '--delta', String(delta));
    expect(Math.abs(Number(figures.epsilon) / epsilon - 1)).toBeLessThan(1e-9);
    expect(figures).toMatchObject({ rho, tau: 0 });
    const back = await json('privacy', 'epsilon-to-rho', '--epsilon', String(epsilon), '--delta', String(delta));
    expect(Math.abs(Number(back.rho) / rho - 1)).toBeLessThan(1e-9);
  });

  it.each([
    [2, 1, 1, 1, 5.17232e-4, 3.5452],
    [1000, 2, 20, 10_000, 7.157e-17, 1.47159],
  ])('computes the cost of %p noisy shares', async (n, s, d2, d, tau, epsilon) => {
    const figures = await json(
      'privacy',
      'sum',
      '--contributors',
      String(n),
      '--scale',
      String(s),
      '--sensitivity',
      String(d2),
      '--dimension',
      String(d),
      '--delta',
      '1e-6',
    );
    expect(Number(figures.tau) / tau).toBeCloseTo(1, 3);
    expect(figures.epsilon).toBeCloseTo(epsilon, 4);
  });

  it('rejects noise that is too small, with an error code', async () => {
    const { status, out } = await secagg(
      'privacy',
      'sum',
      '--contributors',
      '100',
      '--scale',
      '0.5',
      '--sensitivity',
      '10',
      '--dimension',
      '1000',
      '--delta',
      '1e-6',
    );
    expect(status).toBe(1);
    expect(JSON.parse(out)).toMatchObject({ code: 'tau_not_negligible' });
  });

  it.each([
    [['--rho', '-1', '--delta', '0.1'], 'invalid'],
    [['--rho', '1', '--delta', '1'], 'invalid'],
  ])('rejects %p', async (args, code) => {
    const { status, out } = await secagg('privacy', 'rho-to-epsilon', ...args);
    expect(status).toBe(1);
    expect(JSON.parse(out)).toMatchObject({ code });
  });
});

describe('command line', () => {
  it.each([
    [['audit', '/nowhere/at/all'], 66],
    [['privacy', 'sum'], 2],
    [['fleet', 'nonsense'], 2],
    [['fleet', 'issue', 'a', '--roles', 'king'], 2],
    [['fleet', 'issue', 'a', 'b', '--roles', 'router'], 2],
    [['round', 'status', 'ftp://x', '--cluster', 'ab'], 2],
    [['backup', 'only-one-path'], 2],
    [['identity', 'create', 'x', '--id', 'y'], 2],
    [['decision', 'https://coordinator.example', '--authority', '/nowhere'], 66],
    [['audit', 'https://coordinator.example'], 2],
    [['no-such-command'], 2],
    [['--no-such-option'], 2],
    [[], 2],
  ])('fails on %p with status %i', async (args, expected) => {
    const { status, err } = await secagg(...args);
    expect(status).toBe(expected);
    expect(err).not.toBe('');
  });

  it.each([
    ['epoch', 'show'],
    ['round', 'status', '--cluster', 'ab'.repeat(16)],
    ['round', 'result', '--cluster', 'ab'.repeat(16), '--authority', 'x'],
    ['budget', 'show'],
    ['evidence', 'list', '--authority', 'x'],
    ['audit', '--cluster', 'ab'.repeat(16), '--authority', 'x'],
    ['fleet', 'publish'],
  ])("never prints a URL's password: %s %s", async (...command) => {
    const urls = ['https://u:hunter2@h/?x', 'https://u:hunter2@h#x', 'https://u:hunter2', 'https://u:hunter2@h p'];
    for (const url of urls) {
      const { status, err } = await secagg(...command, url);
      expect({ url, status }).toEqual({ url, status: 2 });
      expect(err).not.toContain('hunter2');
    }
  });

  it.each([
    [['epoch', 'show'], '/gw/secagg/v1/epochs/current'],
    [['budget', 'show'], '/gw/secagg/v1/status'],
  ])("uses the URL's path prefix and credentials for %p", async (command, path) => {
    const asked: string[] = [];
    const server = createServer((request, response) => {
      asked.push(`${request.url} ${request.headers.authorization}`);
      response.writeHead(404).end();
    });
    await listen(server);
    const port = getPort(server);
    const { err } = await secagg(...command, `http://u:hunter2@127.0.0.1:${port}/gw/secagg/`);
    await new Promise((resolve) => server.close(resolve));
    expect(asked).toEqual([`${path} Basic ${Buffer.from('u:hunter2').toString('base64')}`]);
    expect(err).not.toContain('hunter2');
  });
});
