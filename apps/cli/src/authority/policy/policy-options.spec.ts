import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ClusterPolicy } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { json, secagg } from '../../../test/support/secagg';

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'secagg-cli-'))));
afterEach(() => rmSync(folder, { recursive: true }));

const INIT = 'fleet init trial --cluster eu --models m --coordinator https://coordinator.example'.split(' ');
const policy = () => policyMessage.decode(signedMessage.decode(readFileSync(join(folder, 'policy.cbor'))).body);
const terms = (): ClusterPolicy => policy().clusters[0];

describe('--budget-protects', () => {
  const init = (...options: string[]) => [...INIT, '--dir', folder, ...options];
  const change = (...options: string[]) => ['fleet', 'policy', '--cluster', 'eu', '--dir', folder, ...options];

  it('switches to event with a warning, and back to window', async () => {
    await json(...init());
    expect(terms()).not.toHaveProperty('budget_protects');
    expect((await json(...change('--budget-protects', 'event'))).warnings).toEqual([
      expect.stringMatching(/protected individually.*SECAGG_BUDGET_PROTECTS/),
    ]);
    expect(terms().budget_protects).toBe('event');
    await json(...change('--min-participants', '5'));
    expect(terms()).toMatchObject({ budget_protects: 'event', min_participants_per_group: 5 });
    await json(...change('--budget-protects', 'window'));
    expect(terms()).not.toHaveProperty('budget_protects');
  });

  it('rejects event with unit router in a new policy', async () => {
    const line = 'fleet init acme --nodes a,b,c,d,e,f --vector-length 4 --l2-bound 1 --budget-protects event';
    expect(await secagg(...line.split(' '), '--dir', folder)).toMatchObject({
      status: 2,
      err: expect.stringContaining('a router is in every round') as unknown,
    });
  });

  it('rejects unit router in a policy that already uses event', async () => {
    await json(...init('--budget-protects', 'event'));
    expect((await secagg(...change('--unit', 'router'))).err).toContain('a router is in every round');
    expect(terms().privacy_units).toEqual(['request']);
  });
});

describe('--suites', () => {
  const init = (...options: string[]) => json(...INIT, '--dir', folder, ...options);
  const change = (...options: string[]) => json('fleet', 'policy', '--dir', folder, ...options);

  it('allows a lattice suite by default, until it is disabled', async () => {
    await init();
    expect(policy().suites).toEqual(['pad', 'rlwe-4096']);
    await change('--suites', 'pad');
    expect(policy().suites).toEqual(['pad']);
    await change('--max-epoch-hours', '5');
    expect(policy().suites).toEqual(['pad']);
  });

  it('disables lattice suites for a post-quantum fleet', async () => {
    await init('--sealing', 'xwing');
    expect(policy().suites).toEqual(['pad']);
    await change('--sealing', 'x25519', '--suites', 'pad,rlwe-4096');
    await change('--sealing', 'xwing');
    expect(policy().suites).toEqual(['pad']);
  });
});

describe('reverting policy options', () => {
  const init = (...options: string[]) => json(...INIT, '--dir', folder, ...options);
  const change = (...options: string[]) => secagg('fleet', 'policy', '--cluster', 'eu', '--dir', folder, ...options);

  it('resets a member list to all routers', async () => {
    await init('--members', 'router-5,router-6');
    expect(terms().members).toEqual(['router-5', 'router-6']);
    expect((await change('--min-participants', '5')).status).toBe(0);
    expect(terms().members).toEqual(['router-5', 'router-6']);
    expect((await change('--members', '*')).status).toBe(0);
    expect(terms().members).toEqual([]);
  });

  it.each(['', ' ', ','])('rejects the member list %j and changes nothing', async (text) => {
    await init('--members', 'router-5');
    expect(await change('--members', text)).toMatchObject({
      status: 2,
      err: expect.stringContaining('list, separated by commas') as string,
    });
    expect(terms().members).toEqual(['router-5']);
  });

  it('forbids rounds without noise again', async () => {
    await init('--unsafe-no-noise');
    expect((await change('--min-participants', '5')).status).toBe(0);
    expect(terms().unsafe_no_noise).toBe(true);
    expect((await change('--require-noise')).status).toBe(0);
    expect(terms().unsafe_no_noise).toBe(false);
    expect((await change('--require-noise', '--unsafe-no-noise')).status).toBe(2);
  });
});

describe('help', () => {
  const help = async (command: string) => (await secagg('fleet', command, '--help')).out.replace(/\s+/g, ' ');

  it('shows defaults for init but not for options that policy preserves', async () => {
    const [first, next] = [await help('init'), await help('policy')];
    expect(first).toContain('committee members (default: 4, or 7 with at least 20 nodes)');
    expect(first).toContain('committee members (default: 1, or 0 with fewer than five nodes)');
    expect(next).toContain('stay unchanged');
    expect(next).toContain('committee members (new cluster: 1, or 0 with fewer than five nodes)');
    // Only options that are not inherited from the previous policy have defaults.
    expect([...next.matchAll(/\(default: ([^)]*)\)/g)].map(([, value]) => value)).toEqual([
      'the only one',
      '1e-6',
      '"fleet", env: SECAGG_FLEET_DIR',
      '365',
    ]);
  });
});

describe('--unit example', () => {
  const run = (line: string) => json('fleet', ...line.split(' '), '--dir', folder);
  const INIT = 'init f --json --cluster eu --coordinator http://127.0.0.1:8400 --vector-length 4 --l2-bound 1';

  it('gives a new fleet a lifetime budget', async () => {
    await run(`${INIT} --unit example`);
    expect(terms().budget_window_days).toBe(0);
  });

  it('gives a converted or added cluster a lifetime budget', async () => {
    await run(INIT);
    expect(terms().budget_window_days).toBe(30);
    for (const cluster of ['eu', 'us']) await run(`policy --cluster ${cluster} --unit example`);
    expect(policy().clusters).toMatchObject([{ budget_window_days: 0 }, { budget_window_days: 0 }]);
  });

  it('retains an existing window, with a warning', async () => {
    await run(`${INIT} --unit example --budget-days 30`);
    expect((await run('policy --cluster eu --unit example')).warnings).toEqual([
      expect.stringContaining('refills after 30 days'),
    ]);
    expect(terms().budget_window_days).toBe(30);
  });
});
