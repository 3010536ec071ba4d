/**
 * Tests publishing documents and freshness statements to real services, first manually and then from a long-running
 * renewal process.
 */
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { type ChildProcess, spawn } from 'node:child_process';
import { readNodeSettings, writeNodeSettings } from '../../apps/cli/src/node/node-directory';
import { Fleet } from '../support/fleet';

const fleet = new Fleet();
let renewing: ChildProcess | undefined;

afterAll(() => {
  renewing?.kill('SIGKILL');
  return fleet.close();
});

const documents = async () => (await fleet.status('router-0')).documents;

it('publishes freshness statements directly to a coordinator and a node', async () => {
  await fleet.initialise({ options: '--models m' });
  await fleet.startCoordinator();
  await fleet.enrol(['router-0']);
  // A command sends no token if it has several URLs.
  writeNodeSettings(fleet.at('router-0'), { ...readNodeSettings(fleet.at('router-0')), tokenFile: undefined });
  await fleet.startNode('router-0');
  await eventually('its documents', async () => (await documents())?.freshness === 'fresh');
  await fleet.secagg('fleet', 'roster');
  await fleet.secagg('fleet', 'publish', fleet.node('router-0').url);
  expect(await documents()).toMatchObject({ policy: 1, roster: 3, freshness: 'fresh' });
  await fleet.secagg('fleet', 'publish', fleet.url, fleet.node('router-0').url);
});

it('renews statements repeatedly with an online key', async () => {
  await fleet.secagg('fleet', 'freshness', 'lend');
  const before = (await documents())?.issued_at as string;
  const script = findShippedProgram('cli');
  renewing = spawn(
    process.execPath,
    [script, 'fleet', 'freshness', 'renew', fleet.url, fleet.node('router-0').url, '--every', '0.0002'],
    { cwd: fleet.root, env: { PATH: process.env.PATH ?? '' }, stdio: 'ignore' },
  );
  const seen = new Set<string>();
  await eventually('three newer statements', async () => {
    const issuedAt = (await documents())?.issued_at as string;
    if (issuedAt > before) seen.add(issuedAt);
    return seen.size > 2;
  });
  expect(await fleet.secagg('fleet', 'freshness', 'show')).toMatchObject({ statement: { signed_by: 'online key 4' } });
});
