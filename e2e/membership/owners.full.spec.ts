/** The commands of a fleet with `--owners`, against a coordinator that reads its own copy of the configuration. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { CoordinatorClient } from '@secagg/client';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { readInvitationFile } from '../../apps/cli/src/invitation-format/invitation-file';
import { getConfigPath, readNodeSettings, writeNodeSettings } from '../../apps/cli/src/node/node-directory';
import { readJson } from '../../apps/cli/src/base/files';
import { Fleet } from '../support/fleet';
import {
  admit,
  deployCoordinator,
  fetchPublished,
  initFleet,
  initFleetWithoutOwners,
  locateSharedInvitations,
  maintain,
} from '../support/membership';

jest.setTimeout(120_000);

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => {
  jest.restoreAllMocks();
  return fleet.close();
});

interface Configuration {
  readonly host: string;
  readonly transcriptRetentionMs: number;
  readonly clusters: { readonly privacy: object; readonly maxParticipants?: number }[];
}

const NODES = '--nodes a,b,c,d,e,f';
const listNames = (count: number): string => Array.from({ length: count }, (_, i) => `n${i}`).join();
const toUnits = (epsilon: number): number => rhoToBudgetUnits(epsilonToRho(epsilon, 1e-6));
const readCluster = (): ClusterPolicy => fleet.directory.policy().clusters[0];
const readConfiguration = (): Configuration =>
  readJson(fleet.directory.at('parties/coordinator/coordinator.json')) as Configuration;
const locateFile = (name: string): string => fleet.directory.at('invitations', `${name}.txt`);

/** Sets a limit, as earlier releases did. */
function configureLimit(maxParticipants: number): void {
  const configuration = readConfiguration();
  const clusters = configuration.clusters.map((plan) => ({ ...plan, maxParticipants }));
  writeFileSync(
    fleet.directory.at('parties/coordinator/coordinator.json'),
    JSON.stringify({ ...configuration, clusters }),
  );
}

async function start(options = ''): Promise<void> {
  await initFleet(fleet, `${NODES} ${options}`.trim());
  await deployCoordinator(fleet);
}

async function startWithoutOwners(options = ''): Promise<void> {
  await initFleetWithoutOwners(fleet, `${NODES} ${options}`.trim());
  await deployCoordinator(fleet);
}

/** Reloads the coordinator's real configuration, which fails if its plan cannot run under the policy. */
async function applyPlan(changes: object = {}, config = fleet.at('server/coordinator.json')): ReturnType<Fleet['run']> {
  writeFileSync(
    fleet.at('plan.json'),
    JSON.stringify({ clusters: [{ ...readConfiguration().clusters[0], ...changes }] }),
  );
  return fleet.run(`cluster apply ${fleet.at('plan.json')} --config ${config}`);
}

describe('fleet init --owners', () => {
  it.each([
    ['one', 100_000, 0.5],
    ['several', 2500, 0.5],
    ['several --requests-per-pair 10,000 --epsilon 2', 10_000, 2],
  ])('signs the limit and the epsilon of %s', async (options, limit, epsilon) => {
    await fleet.json(`fleet init acme ${NODES} --models y,x --owners ${options}`);
    expect(readCluster()).toMatchObject({
      layout: {
        input: 'requests',
        pairs: { models: ['x', 'y'], tasks: ['general'], max_requests: limit, proofs: true },
      },
      periods: { tasks: ['general'] },
      max_round_rho_units: toUnits(epsilon),
    });
    expect(readConfiguration().clusters[0].privacy).toEqual({ epsilon });
  });

  it.each([
    '--input signals --sealing xwing',
    '--dev --measures success,latency --verified-inputs on',
    '--watch m,n --judge j --requests-per-pair 1000000 --quotas off',
    '--suites rlwe-2048 --verified-inputs off',
    '--suites rlwe-4096 --verified-inputs off --requests-per-pair 1000000 --quotas off',
  ])('writes a plan that the coordinator accepts with %s', async (options) => {
    await start(`--owners one ${options}`);
    expect(await applyPlan()).toMatchObject({ status: 0, err: '' });
  });

  it.each([
    ['with vectors', '--owners one --vector-length 4 --l2-bound 1'],
    ['--unit router has been removed', '--unit router'],
    ['--verified-inputs off', '--owners one --suites rlwe-4096'],
    ['512', `--owners one --models ${listNames(512)}`],
  ])('fails with "%s" before it writes anything', async (message, options) => {
    expect(await fleet.run(`fleet init acme --models m ${NODES} ${options}`)).toMatchObject({
      status: 2,
      err: expect.stringContaining(message),
    });
    expect(existsSync(fleet.directory.path)).toBe(false);
  });

  it.each([
    [19, '--owners one', '2-of-4'],
    [20, '--owners one', '3-of-7'],
    [20, '--owners one --committee 4', '2-of-4'],
    [20, '--owners one --threshold 2', '2-of-4'],
    [20, '--periods', '3-of-7'],
  ])('gives %i nodes with %s a %s committee', async (count, options, expected) => {
    expect((await initFleet(fleet, `--nodes ${listNames(count)} ${options} --dry-run`)).committee).toContain(expected);
  });

  it('fits the retention to large proofs, and configures no participant limit', async () => {
    const { disk } = await initFleet(
      fleet,
      `--owners one --nodes ${listNames(100)} --models ${listNames(250)} --every-s 21600`,
    );
    const { clusters, transcriptRetentionMs } = readConfiguration();
    expect(clusters[0].maxParticipants).toBeUndefined();
    expect(disk).toContain(`20 GB to retain them for ${transcriptRetentionMs / 86_400_000} days`);
  });
});

describe('fleet init', () => {
  it('combines repeated lists', async () => {
    await initFleet(fleet, '--nodes a,b --nodes c,d --models n --tasks code');
    expect(readConfiguration().clusters[0]).toMatchObject({ models: ['m', 'n'], tasks: ['chat', 'code', 'general'] });
    expect(readdirSync(fleet.directory.at('invitations'))).toHaveLength(4);
  });

  it('lets a later --measures or --candidates override an earlier one', async () => {
    const options = '--measures success,cost --measures success --candidates e,f --candidates a,b,c,d';
    const { err } = await fleet.run(`fleet init acme --models m ${NODES} ${options}`);
    expect(err).toMatch(/only the last --measures applies[^]*only the last --candidates applies/);
    const { clusters, committee } = fleet.directory.policy();
    expect([clusters[0].layout?.measures, committee.candidates]).toEqual([['success'], ['a', 'b', 'c', 'd']]);
  });

  it('configures the IPv6 loopback address of its URL', async () => {
    await initFleet(fleet, `${NODES} --coordinator http://[::1]:8400`);
    expect(readConfiguration().host).toBe('::1');
  });
});

describe('with several owners', () => {
  beforeEach(() => start('--owners several'));

  it('writes a private file for each first and later invitation', async () => {
    expect((await fleet.json('routers invite g --preapprove')).file).toBe(locateFile('g'));
    expect(readdirSync(fleet.directory.at('invitations'))).toHaveLength(7);
    for (const name of ['a', 'g']) {
      expect([...readInvitationFile(locateFile(name)).keys()]).toEqual([name]);
      expect(statSync(locateFile(name)).mode & 0o777).toBe(0o600);
    }
    expect(existsSync(locateSharedInvitations(fleet))).toBe(false);
    expect(readFileSync(fleet.directory.at('.gitignore'), 'utf8')).toContain('invitations/');
  });

  it('admits a node and its replacement from their own file', async () => {
    for (const directory of ['first', 'second']) {
      const { privacy } = await fleet.json(`join ${fleet.url} @${locateFile('f')}`, directory);
      expect(String(privacy)).toMatch(
        /2500 requests per pair.*hold at any traffic.*task has an epsilon of up to 0\.73/,
      );
      expect(readNodeSettings(fleet.at(directory))).toMatchObject({ id: 'f' });
      expect(readNodeSettings(fleet.at(directory))).not.toHaveProperty('maxRequestsPerRound');
      expect(await maintain(fleet)).toContain('approved f');
      await fleet.json('routers revoke f');
      await fleet.json('routers invite f --preapprove');
    }
  });

  describe('the setting scoresPerPair', () => {
    const TERMS = /number of scores can therefore reveal its volume/;
    const joinAs = async (directory: string) => {
      const { privacy } = await fleet.json(`join ${fleet.url} @${locateFile('f')}`, directory);
      return [readNodeSettings(fleet.at(directory))?.scoresPerPair, TERMS.test(String(privacy))];
    };

    it('is written for a new member, whose terms describe it', async () => {
      expect(await joinAs('node')).toEqual([250, true]);
      expect(await joinAs('node')).toEqual([250, true]);
    });

    it('is never added for an existing member', async () => {
      // A node that carries totals counts the further scores even without the setting.
      await fleet.json('fleet policy --cluster default --carry off');
      await fleet.json('fleet publish');
      await joinAs('node');
      const { scoresPerPair: _target, ...earlier } = readNodeSettings(fleet.at('node')) ?? {};
      writeNodeSettings(fleet.at('node'), earlier);
      expect(await joinAs('node')).toEqual([undefined, false]);
      await maintain(fleet);
      rmSync(getConfigPath(fleet.at('node')));
      expect(await joinAs('node')).toEqual([undefined, false]);
      await fleet.json('routers revoke f');
      await fleet.json('routers invite f --preapprove');
      expect(await joinAs('replacement')).toEqual([undefined, false]);
    });
  });

  it('publishes changed names, and retains the period and the expiry', async () => {
    const before = fleet.directory.policy();
    for (const change of ['add-model n', 'remove-model m', 'add-task tickets'])
      expect((await fleet.json(`cluster ${change}`)).published).toEqual({ [fleet.url]: 'taken' });
    expect(fleet.directory.policy()).toMatchObject({
      not_after_ms: before.not_after_ms,
      clusters: [
        {
          layout: { pairs: { models: ['n'], tasks: ['chat', 'general', 'tickets'] } },
          periods: before.clusters[0].periods,
        },
      ],
    });
    expect(await applyPlan()).toMatchObject({ status: 0, err: '' });
  });

  it('rejects changes that could not take effect', async () => {
    const { version } = fleet.directory.policy();
    expect((await fleet.run('cluster remove-task general')).err).toContain('cannot remove');
    expect((await fleet.run('cluster remove-model m')).err).toContain('the last model');
    expect((await fleet.run(`cluster add-model ${listNames(256)}`)).err).toMatch(
      /--requests-per-pair 2490 .*--verified-inputs off/,
    );
    expect((await applyPlan({ models: ['n'] })).err).toContain('the policy signs the models');
    expect(fleet.directory.policy().version).toBe(version);
  });

  it('warns if a plan has too much noise for the minimum per pair', async () => {
    const { status, err } = await applyPlan({ privacy: { epsilon: 0.15 } });
    expect([status, err]).toEqual([0, expect.stringContaining('rarely or never open')]);
  });

  it('changes only the given terms in a later policy', async () => {
    await fleet.json('fleet policy --cluster default --verified-inputs off --min-routers-per-pair 1');
    const { changes } = await fleet.json('fleet policy --cluster default --requests-per-pair 900');
    expect(changes).toEqual([
      'quota: 4500 requests per pair (was: 12500 requests per pair)',
      'limit on requests: 900 per pair (was: 2500 per pair)',
    ]);
    expect((await fleet.run('fleet show')).out).toContain(
      'no proof enforces the limits; each node retains a quota of up to 4500 requests per pair; a router may count up ' +
        'to 900 requests per pair in a round; a router may count up to 250 scores per pair',
    );
  });
});

describe('with an unused copy of the configuration', () => {
  beforeEach(() => start('--dev'));

  it('fails to watch models', async () => {
    expect(await fleet.run('cluster watch m,n')).toMatchObject({
      status: 1,
      out: '',
      err: expect.stringContaining('not active'),
    });
  });

  it('warns about a change that the catalogue cannot confirm', async () => {
    const { err } = await applyPlan({ durationMs: 40_000 }, fleet.directory.at('parties/coordinator/coordinator.json'));
    expect(err).toContain('cannot confirm the change');
  });
});

describe('fleet upgrade', () => {
  it.each(['--periods', '--dev'])('signs the running plan of a fleet with %s', async (options) => {
    await startWithoutOwners(options);
    expect(await applyPlan({ models: ['m', 'n'] })).toMatchObject({ status: 0 });
    const before = fleet.directory.policy();
    const { out, err } = await fleet.run('fleet upgrade --json');
    const { changes, warnings } = JSON.parse(out) as Record<string, unknown>;
    for (const text of [err, String(warnings)]) expect(text).toContain("directory's: it adds the models n; if");
    expect(changes).toContain('maximum epsilon: 0.5 (was: 1)');
    expect(String(warnings)).toContain('routers invite a b c d e f --preapprove');
    const { committee, clusters } = (await fetchPublished(fleet)).policy;
    expect(clusters[0].layout?.pairs).toMatchObject({
      models: ['m', 'n'],
      tasks: ['chat', 'general'],
      max_requests: 2500,
      proofs: true,
    });
    expect(committee).toEqual(before.committee);
    expect(clusters[0].periods === undefined).toBe(options === '--dev');
    expect(await applyPlan({ models: ['m', 'n'] })).toMatchObject({ status: 0 });
    expect((await fleet.json('routers invite a --preapprove')).file).toBe(locateFile('a'));
  });

  it('names a node of an unknown release, and signs nothing', async () => {
    await startWithoutOwners();
    await admit(fleet, 'a');
    expect((await fleet.run('fleet upgrade --owners one')).err).toContain('started: a;');
    const { changes, warnings } = await fleet.json('fleet upgrade --owners one --dry-run');
    expect(changes).toContain('proofs: on (was: off)');
    expect(String(warnings)).toContain('started: a');
    expect(String(warnings)).not.toContain('differs');
    expect(readCluster().layout?.pairs).toBeUndefined();
  });

  it.each([
    ['--sampled', '--unit request'],
    ['--suites rlwe-2048', 'a lower --requests-per-pair'],
  ])('rejects a fleet with %s', async (options, remedy) => {
    await startWithoutOwners(options);
    configureLimit(1000);
    expect((await fleet.run('fleet upgrade --owners one --verified-inputs off')).err).toContain(remedy);
  });
});

it('adds speed with --measures only after it has named the old nodes', async () => {
  await start('--owners one --measures success');
  await admit(fleet, 'a');
  const command = 'fleet upgrade --measures success,speed';
  expect((await fleet.run(command)).err).toMatch(/older than 0\.20\.0.*: a;/);
  await fleet.operate(`${command} --force`);
  expect((await fetchPublished(fleet)).policy.clusters[0].layout).toMatchObject({
    version: 2,
    measures: ['success', 'speed'],
  });
});

describe('a later command', () => {
  it('warns if an invitation exceeds the configured maxParticipants', async () => {
    await initFleet(fleet, `${NODES} --owners several`);
    configureLimit(7);
    expect(String((await fleet.json('routers invite g')).warnings)).not.toContain('cannot include');
    expect(String((await fleet.json('routers invite h')).warnings)).toMatch(/all 8 routers.*maxParticipants to 7/);
  });

  it("invites even if the coordinator's configuration is unreadable", async () => {
    await initFleet(fleet, `${NODES} --owners several`);
    writeFileSync(fleet.directory.at('parties/coordinator/coordinator.json'), '{');
    expect((await fleet.run('routers invite g')).status).toBe(0);
  });

  it('checks that the routers still fit in a transcript', async () => {
    await initFleet(fleet, `${NODES} --cluster eu --owners one --input signals --models ${listNames(250)}`);
    await fleet.json('fleet policy --cluster eu --min-participants 900');
    expect((await fleet.run('fleet policy --cluster eu --input requests')).err).toContain('a transcript can store');
  });

  it("lowers one owner's default limit so that a further model fits", async () => {
    await start(`--owners one --models ${listNames(5)}`);
    const { warnings } = await fleet.json('cluster add-model n');
    expect(warnings).toEqual([expect.stringContaining('91428 requests per pair instead of 100000')]);
    expect(readCluster().layout?.pairs).toMatchObject({ max_requests: 91_428, quota: 91_428 });
    expect(await applyPlan()).toMatchObject({ status: 0, err: '' });
  });

  it('publishes a removal whose first attempt failed', async () => {
    await start('--owners one --models n');
    jest.spyOn(CoordinatorClient.prototype, 'putFleet').mockRejectedValueOnce(new SecaggError('unavailable', 'down'));
    expect((await fleet.run('cluster remove-model m')).status).toBe(1);
    expect((await fleet.run('cluster remove-model x')).err).toContain('unknown model x');
    expect(await fleet.json('cluster remove-model m')).toMatchObject({ models: ['n'], policy: 2 });
    expect((await fetchPublished(fleet)).policy.version).toBe(2);
  });

  it('lowers the limit although the directory already records several owners', async () => {
    await start(`--owners one --models ${listNames(20)}`);
    // The upgrade of another cluster, or an interrupted one, leaves this record.
    fleet.directory.writeRecord({ ...fleet.directory.record(), owners: 'several' });
    await fleet.operate('fleet upgrade --owners several');
    expect(readCluster().layout?.pairs?.max_requests).toBe(2500);
  });

  it('adds no declined minimum per pair if --owners is repeated', async () => {
    await start('--owners several --min-routers-per-pair 1');
    const { changes } = await fleet.operate('fleet upgrade --owners several');
    expect(changes).toEqual([]);
    const { privacy } = await fleet.json(`join ${fleet.url} @${locateFile('a')}`, 'a');
    expect(String(privacy)).toContain('no minimum of routers per pair');
  });

  it('adds a minimum per pair only after naming the nodes of an unknown release', async () => {
    await start('--owners several --min-routers-per-pair 1');
    await fleet.json(`join ${fleet.url} @${locateFile('a')}`, 'a');
    await maintain(fleet);
    expect((await fleet.run('fleet upgrade --min-routers-per-pair 3')).err).toMatch(/older than 0\.20\.0.*: a;/);
    await fleet.operate('fleet upgrade --min-routers-per-pair 3 --force');
    expect(readCluster().layout?.pairs?.minimum?.routers).toBe(3);
  });

  it('retains a chosen limit, and lists changed readers', async () => {
    await start('--owners several --requests-per-pair 900');
    const { changes } = await fleet.operate('fleet upgrade --owners several --readers anyone');
    expect(changes).toEqual(['readers: anyone (was: members)']);
  });

  it('does not let the coordinator change the signed tasks', async () => {
    await startWithoutOwners();
    await applyPlan({ tasks: DEFAULT_TASKS });
    const { err } = await fleet.run('fleet upgrade --owners one');
    expect(readCluster().periods?.tasks).toEqual(['chat']);
    await fleet.operate(`fleet upgrade --owners one ${/--tasks [\w,-]+/.exec(err)?.[0]}`);
  });

  it.each([['share invitations.txt', '--owners several', 'upgrade --owners one']])(
    'warns with "%s"',
    async (warning, options, command) => {
      await start(options);
      expect(String((await fleet.json(`fleet ${command} --dry-run`)).warnings)).toContain(warning);
    },
  );

  it('rejects suites that cannot add up the signed pairs', async () => {
    await initFleet(fleet, `${NODES} --owners one --verified-inputs off`);
    configureLimit(1000);
    expect((await fleet.run('fleet policy --suites rlwe-2048')).err).toContain('a lower --requests-per-pair');
    await fleet.json('fleet policy --suites pad');
  });
});
