/** Runs real nodes, commands and a parent against a coordinator that only members can read. */
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { json, secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { admit, fetchPublished, initFleet, initFleetWithoutOwners, joinFleet, maintain } from '../support/membership';

jest.setTimeout(180_000);

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => fleet.close());

const writeToken = (name: string, token: unknown): void =>
  writeFileSync(fleet.at(name), String(token), { mode: 0o600 });
const startCoordinator = (): Promise<string> =>
  fleet.services.start('coordinator', fleet.at('server/coordinator.json'), { SECAGG_LOGINS_FILE: fleet.at('logins') });

async function start(): Promise<Record<string, unknown>> {
  const created = await initFleet(fleet, '--nodes a,b,c,d,e,f --owners several');
  await deploy();
  return created;
}

async function deploy(): Promise<void> {
  writeToken('login.key', (await json('login', 'add', 'reader', '--file', fleet.at('logins'))).token);
  cpSync(fleet.directory.at('parties/coordinator'), fleet.at('server'), { recursive: true });
  await startCoordinator();
}

/** Returns the coordinator to the state in which it first started. */
async function restoreCoordinator(): Promise<void> {
  await fleet.services.close();
  rmSync(fleet.at('server/data'), { recursive: true });
  await startCoordinator();
}

const startNode = (name: string, environment = {}): Promise<string> =>
  fleet.services.start('router-node', fleet.at(name, 'router-node.json'), {
    SECAGG_PORT: '0',
    SECAGG_RETRY_MAX_MS: '200',
    SECAGG_POLL_WAIT_MS: '500',
    ...environment,
  });

const waitForReason = (url: string, reason: string): Promise<unknown> =>
  eventually(reason, async () => (await (await fetch(`${url}/readyz`)).text()).includes(`"${reason}"`));

/** Returns everything that a command prints if the variable is set to a path. */
async function runWith(variable: string, path: string, ...words: string[]): Promise<string> {
  process.env[variable] = fleet.at(path);
  const { out, err } = await secagg(...words).finally(() => delete process.env[variable]);
  return out + err;
}

const readAsStranger = async (): Promise<number> => (await fetch(`${fleet.url}/v1/fleet`, { method: 'HEAD' })).status;

it('lets commands read with any local key or a token', async () => {
  expect((await start()).readers).toContain('only members');
  await admit(fleet, 'a');
  expect((await joinFleet(fleet, 'a')).out).toContain('only members');
  const shown = 'readers    only members';
  expect((await secagg('status', fleet.url)).err).toContain('--token-file');
  expect((await secagg('status', fleet.url, '--token-file', fleet.at('login.key'))).out).toContain(shown);
  expect(await runWith('SECAGG_CONFIG', 'a/router-node.json', 'status', fleet.url)).toContain(shown);
  for (const [copy, removed] of Object.entries({
    operator: 'authority.key',
    authority: 'parties/operator/identity.key',
  })) {
    cpSync(fleet.directory.path, fleet.at(copy), { recursive: true });
    rmSync(fleet.at(copy, removed));
    expect(await runWith('SECAGG_FLEET_DIR', copy, 'status')).toContain(shown);
    expect(await runWith('SECAGG_FLEET_DIR', copy, 'audit')).toContain('nothing to audit yet');
  }
});

it('admits a pending node after a restore, and reports its revocation', async () => {
  await start();
  await joinFleet(fleet, 'f');
  expect(await runWith('SECAGG_CONFIG', 'f/router-node.json', 'doctor')).toContain('f is not on the roster');
  await restoreCoordinator();
  const node = await startNode('f');
  await waitForReason(node, 'not_on_roster');
  expect(await maintain(fleet)).toContain('approved f');
  await eventually('a recorded poll', async () =>
    /"party": "f",[^}]*"version": "\d/.test(await runWith('SECAGG_FLEET_DIR', 'fleet', 'status', '--json')),
  );
  await fleet.json('routers revoke f');
  await waitForReason(node, 'certificate_revoked');
  expect((await joinFleet(fleet, 'f')).err).toContain('revoked');
  await fleet.json('routers invite f --preapprove');
  await admit(fleet, 'f');
});

it('maintains a coordinator that was restored from before a hand-over', async () => {
  await start();
  await fleet.json('fleet hand-over');
  rmSync(fleet.directory.at('parties/operator/identity.key'));
  await restoreCoordinator();
  await maintain(fleet);
  expect((await fetchPublished(fleet)).roster.hand_overs).toHaveLength(1);
});

it('changes the readers after checking the nodes', async () => {
  await initFleetWithoutOwners(fleet, '--nodes a,b,c,d,e,f --periods');
  await deploy();
  await fleet.operate('fleet upgrade --readers anyone');
  await admit(fleet, 'a');
  expect((await fleet.run('fleet upgrade --readers members')).err).toContain('started: a;');
  expect(await readAsStranger()).toBe(200);
  await fleet.operate('fleet upgrade --readers members --force');
  await fleet.json('cluster add-model n');
  expect(await readAsStranger()).toBe(401);
  await fleet.operate('fleet upgrade --readers anyone --force');
  expect(await readAsStranger()).toBe(200);
});

it('approves a foreign invitation only by name', async () => {
  await start();
  cpSync(fleet.directory.path, fleet.at('copy'), { recursive: true });
  await fleet.json('routers invite x --preapprove', 'copy');
  await fleet.json(`join ${fleet.url} @${fleet.at('copy/invitations/x.txt')}`, 'x');
  await joinFleet(fleet, 'a');
  expect(await fleet.json('routers approve --all')).toMatchObject({
    approved: [{ id: 'a' }],
    refused: [expect.stringContaining('x: skipped')],
  });
  expect(await fleet.json('routers approve x')).toMatchObject({ approved: [{ id: 'x' }] });
});

it('requires a token at a parent that follows the fleet', async () => {
  await start();
  const token = 'the-token-of-the-parent';
  writeToken('parent-token.key', token);
  const { public_key: parentKey } = await json('identity', 'create', fleet.at('parent.key'));
  const cohort = {
    fleet: 'acme',
    cluster: fleet.directory.policy().clusters[0].cluster,
    coordinatorUrl: fleet.url,
    authorityKey: readFileSync(fleet.directory.at('authority.pub'), 'utf8').trim(),
    tokenFile: fleet.at('login.key'),
  };
  const settings = { port: await freePort(), dataDir: 'totals', identityKeyFile: 'parent.key', cohorts: [cohort] };
  writeFileSync(fleet.at('parent.json'), JSON.stringify(settings));
  const environment = { SECAGG_CONFIG: 'parent.json', SECAGG_TOKEN_FILE: fleet.at('parent-token.key') };
  const parent = new ServiceProcess({
    name: 'parent',
    script: findShippedProgram('parent'),
    cwd: fleet.root,
    environment,
  });
  try {
    const url = await parent.url;
    await eventually('the cohort is followed', async () => (await fetch(`${url}/readyz`)).ok);
    for (const path of ['/v1/totals', '/v1/cohorts', `/v1/fleets/acme/clusters/${cohort.cluster}/rounds/1`])
      expect((await fetch(url + path)).status).toBe(401);
    await admit(fleet, 'a');
    await startNode('a', {
      SECAGG_PARENT_URL: url,
      SECAGG_PARENT_KEY: parentKey,
      SECAGG_PARENT_TOKEN_FILE: fleet.at('parent-token.key'),
    });
    await eventually("the node's request for totals", async () => {
      const metrics = await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${token}` } });
      return /operation="get-total",\w+="2/.test(await metrics.text());
    });
  } finally {
    await parent.kill();
  }
});
