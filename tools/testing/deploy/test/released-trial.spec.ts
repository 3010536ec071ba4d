/** Runs the local fleet's recipes as processes, with one node, on the keys and data that earlier releases created. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { createClusterHash } from '@secagg/schema';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { extractRelease } from '@secagg/testbed/last-release';
import { compose } from '../src/compose';
import { CLI, deployPath, readDeployText } from '../src/files';

jest.setTimeout(300_000);

type Environment = Readonly<Record<string, string>>;

const root = mkdtempSync(join(tmpdir(), 'secagg-released-trial-'));
const cwd = join(root, 'trial');
const services: ServiceProcess[] = [];
let coordinator: URL;
let node: URL;
let token: string;
let databases: string[];

function start(command: readonly string[], environment: Environment): ServiceProcess {
  const service = new ServiceProcess({ name: command.join(' '), script: CLI, cwd, environment, wrap: () => command });
  services.push(service);
  return service;
}

const stopAll = (): Promise<unknown> => Promise.all(services.splice(0).map((service) => service.stop()));
const post = (url: string, body: object): Promise<Response> =>
  fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
const listDatabases = (): string[] =>
  readdirSync(cwd, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.db'))
    .sort();

// These are the released recipes' commands and settings, without the other nodes and the schedule.
beforeAll(async () => {
  const released = extractRelease('d4c6b0b7');
  const secagg = (line: string): string =>
    execFileSync(process.execPath, [released('cli'), ...line.split(' ')], { cwd, encoding: 'utf8', stdio: 'pipe' });
  mkdirSync(cwd);
  secagg(
    'fleet init trial --cluster trial --salt trial --assumed-colluders 0 --min-participants 3 --freshness-hours 8760',
  );
  for (const role of ['coordinator', 'operator']) secagg(`fleet issue ${role} --roles ${role}`);
  secagg('fleet issue router-0 --roles router,committee');
  writeFileSync(join(cwd, 'fleet/parties/router-0/store.key'), Buffer.alloc(32, 7), { mode: 0o600 });
  ({ token } = JSON.parse(secagg('login add trial --role operator --file fleet/logins')) as { token: string });
  secagg('fleet roster');
  coordinator = new URL(`http://127.0.0.1:${await freePort()}`);
  node = new URL(`http://127.0.0.1:${await freePort()}`);
  const getSettings = (id: string, { port }: URL): Environment => ({
    SECAGG_ID: id,
    SECAGG_PORT: port,
    SECAGG_DATA_DIR: `data/${id}`,
    SECAGG_AUTHORITY_KEY_FILE: 'fleet/authority.pub',
    SECAGG_IDENTITY_KEY_FILE: `fleet/parties/${id}/identity.key`,
  });
  await start([process.execPath, released('coordinator')], {
    ...getSettings('coordinator', coordinator),
    SECAGG_POLICY_FILE: 'fleet/policy.cbor',
    SECAGG_ROSTER_FILE: 'fleet/roster.cbor',
    SECAGG_FRESHNESS_FILE: 'fleet/freshness.cbor',
  }).port;
  await start([process.execPath, released('router-node')], {
    ...getSettings('router-0', node),
    SECAGG_CLUSTER: createClusterHash('trial', 'trial'),
    SECAGG_COORDINATOR_URL: coordinator.origin,
    SECAGG_STORE_KEY_FILE: 'fleet/parties/router-0/store.key',
  }).port;
  await post(`${node.origin}/v1/observations`, [{ model: 'small', task: 'writing', success: true, latency_s: 1 }]);
  await stopAll();
  databases = listDatabases();
  execFileSync('cp', ['-a', cwd, join(root, 'released')]);
});
afterEach(async () => {
  await stopAll();
  rmSync(cwd, { recursive: true });
  execFileSync('cp', ['-a', join(root, 'released'), cwd]);
});
afterAll(async () => {
  await stopAll();
  rmSync(root, { recursive: true, force: true });
});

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

async function startOneMachine(): Promise<Environment> {
  cpSync(deployPath('compose'), join(cwd, 'compose'), { recursive: true });
  writeFileSync(join(cwd, 'secagg'), `#!/bin/sh\nexec "${process.execPath}" "${CLI}" "$@"\n`, { mode: 0o755 });
  const script = readDeployText('one-machine.sh')
    .replace(/start_node router-1.*/s, 'wait')
    .replace(/\b8400\b/g, coordinator.port)
    .replace(/\b8500\b/g, node.port)
    .replace(/\b9[45]00\b/g, "''");
  writeFileSync(join(cwd, 'one-machine.sh'), script);
  const shell = start(['bash', 'one-machine.sh'], { PATH: `${cwd}:${process.env.PATH}` });
  for (const { origin } of [coordinator, node])
    await eventually(
      origin,
      async () =>
        !shell.isRunning ||
        (await fetch(`${origin}/healthz`).then(
          ({ ok }) => ok,
          () => false,
        )),
      120_000,
    );
  expect(shell.exit).toBeUndefined();
  return {};
}

it.each([
  ['Compose', startCompose],
  ['one-machine.sh', startOneMachine],
])('%s continues with the released databases, keys and login', async (_, startTrial) => {
  const headers = await startTrial();
  expect(listDatabases()).toEqual(databases);
  expect(await (await fetch(`${node.origin}/v1/status`, { headers })).json()).toMatchObject({
    observations: { waiting: 1 },
  });
  expect((await post(`${coordinator.origin}/v1/session`, { token })).ok).toBe(true);
  execFileSync(process.execPath, [CLI, 'fleet', 'maintain', '--once'], { cwd, stdio: 'pipe' });
});

describe('Compose with invitations', () => {
  const readStatus = async (headers: Environment = {}): Promise<number> =>
    (await fetch(`${node.origin}/v1/status`, { headers })).status;
  beforeEach(() => {
    for (const name of ['fleet', 'data']) rmSync(join(cwd, name), { recursive: true });
    mkdirSync(join(cwd, 'data/coordinator'), { recursive: true });
  });

  it('creates a fleet whose nodes require the shared token', async () => {
    const headers = await startCompose();
    expect([await readStatus(headers), await readStatus()]).toEqual([200, 401]);
  });

  it('retains a fleet of 0.18.0, and gives its nodes the token', async () => {
    const secagg = (line: string): Buffer =>
      execFileSync(process.execPath, [extractRelease('0b262025')('cli'), ...line.split(' ')], {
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
    await start([process.execPath, extractRelease('0b262025')('coordinator')], {
      SECAGG_CONFIG: 'fleet/parties/coordinator/coordinator.json',
      SECAGG_DATA_DIR: 'data/coordinator',
    }).port;
    secagg(`join ${coordinator.origin} @fleet/invitations.txt --dir data/router-0/node`);
    await stopAll();
    const headers = await startCompose();
    expect([await readStatus(headers), await readStatus()]).toEqual([200, 401]);
    expect(readFileSync(join(cwd, 'fleet/policy.cbor'))).toEqual(policy);
  });
});
