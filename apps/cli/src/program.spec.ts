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

describe('suspicion', () => {
  const cluster = 'ab'.repeat(32);
  const entry = {
    rounds: 30,
    flagged_rounds: 10,
    flagged_share: 1 / 3,
    base_rate: 0.38,
    p_value: 1,
    named_in_round: null,
    quarantined_until_round: null,
  };
  const report = {
    cluster,
    rounds: 30,
    latest_round: 31,
    error_probability: 0.01,
    min_rounds: 10,
    quarantine_rounds: 20,
    suspects: ['router-18', 'router-7'],
    routers: [
      {
        ...entry,
        router: 'router-18',
        flagged_rounds: 30,
        flagged_share: 1,
        p_value: 2.5e-13,
        named_in_round: 14,
        quarantined_until_round: 34,
      },
      { ...entry, router: 'router-7', flagged_rounds: 25, flagged_share: 25 / 30, p_value: 3e-6, named_in_round: 29 },
      { ...entry, router: 'router-1' },
    ],
  };

  async function answered(body: object, ...options: string[]) {
    const asked: (string | undefined)[] = [];
    const server = createServer((request, response) => {
      asked.push(request.url);
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    });
    await listen(server);
    try {
      const result = await secagg('suspicion', `http://127.0.0.1:${getPort(server)}`, '--cluster', cluster, ...options);
      expect(asked).toEqual([`/v1/clusters/${cluster}/suspicion`]);
      return result;
    } finally {
      await new Promise((closed) => server.close(closed));
    }
  }

  it('lists suspected routers, and the full report with --json', async () => {
    const { status, out } = await answered(report);
    expect(status).toBe(0);
    expect(out.split('\n')).toEqual([
      `cluster ${cluster}: 30 rounds counted, latest 31; 2 of 3 routers named as suspects`,
      '  routers are scored after 10 rounds; the probability of ever suspecting an honest router is at ' + 'most 0.01',
      '  quarantine: 20 rounds',
      '  router     rounds  flagged  base rate  p-value  named in  excluded until',
      '  router-18  30      100%     38%        2.5e-13  round 14  round 34',
      '  router-7   30      83%      38%        3.0e-6   round 29  -',
    ]);
    expect(JSON.parse((await answered(report, '--json')).out)).toEqual(report);
  });

  it('reports that no router is suspected', async () => {
    const { out } = await answered({
      ...report,
      rounds: 0,
      latest_round: 0,
      quarantine_rounds: 0,
      suspects: [],
      routers: [],
    });
    expect(out).toContain('0 rounds counted; 0 of 0 routers named as suspects');
    expect(out).toContain('quarantine: none in the policy');
    expect(out.split('\n')).toHaveLength(3);
  });

  it('rejects a malformed response', async () =>
    expect(await answered({ ...report, suspects: 'nobody' })).toMatchObject({
      status: 1,
      err: expect.stringContaining('malformed') as string,
    }));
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
    ['suspicion', '--cluster', 'ab'.repeat(16)],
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
    [['suspicion', '--cluster', 'ab'.repeat(16)], `/gw/secagg/v1/clusters/${'ab'.repeat(16)}/suspicion`],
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
