/** Runs the Compose recipe of the local fleet as processes, with one node. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { Launcher } from '@secagg/fixtures/launcher';
import { freePort } from '@secagg/test-support/ports';
import { lastRelease } from '@secagg/testbed/last-release';
import { compose } from '../src/compose';
import { CLI, deployPath } from '../src/files';

jest.setTimeout(300_000);

type Environment = Readonly<Record<string, string>>;

const root = mkdtempSync(join(tmpdir(), 'secagg-compose-trial-'));
const cwd = join(root, 'trial');
const launcher = new Launcher();
let coordinator: URL;
let node: URL;

function start(command: readonly string[], environment: Environment): ServiceProcess {
  return launcher.spawn({ name: command.join(' '), script: CLI, cwd, environment, wrap: () => command });
}

beforeEach(async () => {
  mkdirSync(join(cwd, 'data/coordinator'), { recursive: true });
  coordinator = new URL(`http://127.0.0.1:${await freePort()}`);
  node = new URL(`http://127.0.0.1:${await freePort()}`);
});
afterEach(async () => {
  await launcher.stopAll();
  rmSync(cwd, { recursive: true });
});
afterAll(() => rmSync(root, { recursive: true }));

/** Starts a Compose service, with a directory in place of each volume. */
function startService(name: string, imageEnvironment: Environment = {}): ServiceProcess {
  const { entrypoint = ['node', CLI, name], environment, volumes = [] } = compose.services[name];
  const exported: Environment = {
    fleet: 'fleet',
    invitations: 'export/invitations',
    'coordinator-files': 'export/coordinator',
  };
  const replacements = [
    ...volumes
      .map((volume) => volume.split(':'))
      .map(([source, target]) => [
        target,
        source.startsWith('.') ? deployPath('compose', source) : (exported[source] ?? `data/${source}`),
      ]),
    ['/export', 'export'],
    ['http://coordinator:8400', coordinator.origin],
  ];
  const relocate = (text: string): string =>
    replacements.reduce((result, [from, to]) => result.replace(from, to), text).replace(/\/app\/.*main\.js/, CLI);
  const variables = Object.entries({ ...imageEnvironment, ...environment });
  return start(entrypoint.map(relocate), Object.fromEntries(variables.map(([key, value]) => [key, relocate(value)])));
}

/** Returns the headers that the node requires. */
async function startCompose(): Promise<Environment> {
  // The second run is a restart.
  for (let run = 0; run < 2; run++) expect(await startService('fleet').ended).toMatchObject({ code: 0 });
  await startService('coordinator', { SECAGG_DATA_DIR: '/var/lib/secagg', SECAGG_PORT: coordinator.port }).port;
  await startService('router-0', { SECAGG_HOST: '::', SECAGG_DATA_DIR: '/var/lib/secagg', SECAGG_PORT: node.port })
    .port;
  return { authorization: `Bearer ${readFileSync(join(cwd, 'fleet/token.key'), 'utf8')}` };
}

describe('Compose with invitations', () => {
  const readStatus = async (headers: Environment = {}): Promise<number> =>
    (await fetch(`${node.origin}/v1/status`, { headers })).status;

  it('creates a fleet whose nodes require the shared token', async () => {
    const headers = await startCompose();
    expect([await readStatus(headers), await readStatus()]).toEqual([200, 401]);
  });

  it('retains a fleet of the last release, and gives its nodes the token', async () => {
    const secagg = (line: string): Buffer =>
      execFileSync(process.execPath, [lastRelease()('cli'), ...line.split(' ')], {
        cwd,
        env: { ...process.env, SECAGG_ID: 'router-0' },
        stdio: 'pipe',
      });
    secagg(
      `fleet init trial --owners one --dev --cluster trial --salt trial --coordinator ${coordinator.origin} ` +
        '--nodes router-0,router-1,router-2,router-3 --models small,large --tasks writing,general --every-s 120 ' +
        '--epsilon 0.034 --requests-per-pair 5000',
    );
    const policy = readFileSync(join(cwd, 'fleet/policy.cbor'));
    await start([process.execPath, lastRelease()('coordinator')], {
      SECAGG_CONFIG: 'fleet/parties/coordinator/coordinator.json',
      SECAGG_DATA_DIR: 'data/coordinator',
    }).port;
    secagg(`join ${coordinator.origin} @fleet/invitations.txt --dir data/router-0/node`);
    await launcher.stopAll();
    const headers = await startCompose();
    expect([await readStatus(headers), await readStatus()]).toEqual([200, 401]);
    expect(readFileSync(join(cwd, 'fleet/policy.cbor'))).toEqual(policy);
  });
});
