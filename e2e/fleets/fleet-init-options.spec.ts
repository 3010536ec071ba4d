/** Every option of `secagg fleet init` leads to a published round, with the configuration files that the CLI writes. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ClusterBudget } from '@secagg/client';
import { freePort } from '@secagg/test-support/ports';
import { EmbeddedServices } from '../support/embedded-services';
import { json, secagg } from '../../apps/cli/test/support/secagg';

const TIMEOUT_MS = 300_000;
const ROUTERS = ['a', 'b', 'c'];
const COMMON = '--cluster eu --models m --candidates a,b,c --committee 3 --threshold 2 --min-participants 3';
const FLEETS = {
  router:
    '--unit router --assumed-colluders 0 --epsilon 0.5 --delta 1e-9 --require-noise --budget-days 0 --members a,b,c ' +
    '--sealing xwing --freshness-hours 0 --salt pepper-and-salt-and-more --valid-days 2 --max-epoch-hours 1 ' +
    '--suites rlwe-4096',
  event:
    '--unit request --assumed-colluders 1 --budget-epsilon 0.3 --budget-protects event --verified-inputs 10000,1000 ' +
    '--max-per-organisation 1 --freshness-hours 12 --freshness-grace-hours 1 --misbehaviour exclude',
  exact:
    '--unit both --assumed-colluders 0 --unsafe-no-noise --max-groups 3 --quarantine-rounds 5 --suites rlwe-2048 ' +
    '--clock-tolerance-s 120 --tasks chat,search',
};

const directory = mkdtempSync(join(tmpdir(), 'secagg-init-options-'));
const services = new EmbeddedServices();
const started: Record<string, { url: string; cluster: string }> = {};
afterAll(async () => {
  await services.close();
  rmSync(directory, { recursive: true, force: true });
});

const initArguments = (name: string, options: string, url: string): string[] => [
  ...['fleet', 'init', name, '--json', '--dir', join(directory, name), '--coordinator', url],
  ...`${COMMON} ${options}`.split(' '),
];

/** Follows docs/guide/reward-signals.md, and applies the settings that `join` asks the router's owner for. */
async function startFleet(name: string, options: string): Promise<void> {
  const url = `http://127.0.0.1:${await freePort()}`;
  const dir = ['--dir', join(directory, name)];
  const { coordinator, cluster } = await json(...initArguments(name, options, url));
  await services.start('coordinator', String(coordinator));
  for (const id of ROUTERS) {
    const { invitations } = await json('routers', 'invite', id, '--organisation', id, ...dir);
    const invitation = (invitations as { join: string }[])[0].join.split(' ').at(-1) as string;
    const { config, warnings = [] } = await json('join', url, invitation, '--dir', join(directory, `${name}-${id}`));
    const consent = (warnings as string[]).map((warning) => warning.split(' ').at(-1)?.split('=') as [string, string]);
    await services.start('router-node', String(config), {
      SECAGG_PORT: '0',
      // Leaves time to prepare a contribution while the next fleet starts on the same machine.
      SECAGG_PREPARE_MS: '12000',
      ...Object.fromEntries(consent),
    });
  }
  await json('routers', 'approve', '--all', ...dir);
  started[name] = { url, cluster: String(cluster) };
}

it('covers every option of fleet init', async () => {
  const { out } = await secagg('fleet', 'init', '--help');
  const used = Object.entries(FLEETS).flatMap(([name, options]) => initArguments(name, options, ''));
  const options = [...out.matchAll(/^ {2}(?:-\w, )?(--[\w-]+)/gm)].map(([, option]) => option);
  expect(options).toContain('--unit');
  // --dry-run and --help create no fleet, and other specs cover the rest.
  const others = [
    '--dry-run --help --vector-length --l2-bound --max-participants --round-s --every-s --max-examples --rounds',
    '--sampled --decay --watch --judge --routers --owners --requests-per-pair',
    '--input --measures --max-latency-s --max-usd-per-million-tokens --periods --nodes --dev',
    // members-only.spec.ts tests this option.
    '--readers',
  ].flatMap((line) => line.split(' '));
  expect(options.filter((option) => !used.includes(option) && !others.includes(option))).toEqual([]);
});

it('rejects --sampled with a delta at which its epsilon is not valid', async () => {
  const { err } = await secagg('fleet', 'init', 'x', '--cluster', 'eu', '--sampled', '--delta', '1e-9', '--dry-run');
  expect(err).toContain('valid at delta 1e-6');
});

it('explains that a fleet of five needs all of its nodes', async () => {
  const { routers } = await json('fleet', 'init', 'five', '--cluster', 'eu', '--dry-run');
  expect(routers).toMatch(/exactly 5 has no result while one node is down; run at least 6/);
});

describe('with the generated configuration', () => {
  // The fleets start one after another, and their 30-second rounds overlap.
  beforeAll(async () => {
    for (const [name, options] of Object.entries(FLEETS)) await startFleet(name, options);
  }, TIMEOUT_MS);

  it.each(Object.keys(FLEETS))(
    'publishes the first round of the fleet "%s"',
    async (name) => {
      const { url, cluster } = started[name];
      const trust = ['--cluster', cluster, '--authority', join(directory, name, 'authority.pub')];
      const { out, err } = await secagg('round', 'result', url, ...trust, '--wait-s', '200');
      expect(err).toBe('');
      expect(JSON.parse(out)).toMatchObject({
        signal: { aggregation_round: 1, participant_count: 3 },
        privacy: { unit: name === 'router' ? 'router' : 'request' },
      });
    },
    TIMEOUT_MS,
  );

  it('projects the budget from the schedule after a single round', async () => {
    const { url, cluster } = started.router;
    const budget = (await (await fetch(`${url}/v1/clusters/${cluster}/budget`)).json()) as ClusterBudget;
    // The lifetime budget pays for 185 rounds, at four rounds a day.
    const daysLeft = (Date.parse(budget.outlook?.runs_out ?? '') - Date.now()) / 86_400_000;
    expect(Math.abs(daysLeft - 185 / 4)).toBeLessThan(2);
  });

  it('reports in doctor that no router is spare', async () => {
    const environment = jest.replaceProperty(process, 'env', {
      SECAGG_CONFIG: join(directory, 'exact', 'parties', 'coordinator', 'coordinator.json'),
    });
    const { out } = await secagg('doctor').finally(() => environment.restore());
    expect(out).toContain('no_spare_router: a round needs all 3 routers');
  });
});
