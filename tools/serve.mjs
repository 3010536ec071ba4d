/**
 * Runs a built service for `nx serve`:
 *
 *   node tools/serve.mjs coordinator|router-node [ARGUMENT...]
 *
 * Without a configuration, the service joins a development fleet in `tmp`, which is created on first use. The fleet has
 * one node, so that the two services can complete a round, and either of them can start without the other.
 *
 * The target is not `continuous`, because Nx reports success if such a task fails.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { copyFileSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withLock } from './build/lock.mjs';

const COORDINATOR_URL = 'http://127.0.0.1:8400';
const directory = join('tmp', 'development-fleet');
const configFiles = {
  coordinator: join(directory, 'parties/coordinator/coordinator.json'),
  'router-node': join(directory, 'parties/router-0/router-node.json'),
};

function runFleetCommand(...args) {
  const cli = join(import.meta.dirname, '../dist/tools/cli/main.js');
  // These variables are meant for the service.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('SECAGG_')));
  return JSON.parse(execFileSync(process.execPath, [cli, 'fleet', ...args, '--dir', directory, '--json'], { env }));
}

function createFleet() {
  rmSync(directory, { recursive: true, force: true });
  const { cluster } = runFleetCommand(
    'init',
    'development',
    `--coordinator=${COORDINATOR_URL}`,
    '--cluster=default',
    '--owners=one',
    '--dev',
    '--models=small,large',
    '--committee=1',
    '--threshold=1',
    '--min-participants=1',
    '--assumed-colluders=0',
    // No maintainer runs that could renew a freshness statement.
    '--freshness-hours=0',
  );
  runFleetCommand('issue', 'router-0', '--roles=router,committee');
  runFleetCommand('roster');
  copyFileSync(join(directory, 'roster.cbor'), join(directory, 'parties/coordinator/roster.cbor'));
  writeFileSync(join(directory, 'parties/router-0/store.key'), randomBytes(32).toString('hex'), { mode: 0o600 });
  const node = {
    id: 'router-0',
    cluster,
    coordinatorUrl: COORDINATOR_URL,
    dataDir: 'data',
    identityKeyFile: 'identity.key',
    authorityKeyFile: 'authority.pub',
    storeKeyFile: 'store.key',
    minHonestPerGroup: 1,
  };
  // This file is written last, so an interrupted attempt is repeated.
  writeFileSync(configFiles['router-node'], `${JSON.stringify(node, null, 2)}\n`);
}

// The service parses the remaining arguments.
const [service] = process.argv.splice(2, 1);
// Both services require an identity key, so a configuration that consists only of variables names one.
if (!process.env.SECAGG_CONFIG && !process.env.SECAGG_IDENTITY_KEY_FILE) {
  await withLock(`${directory}.lock`, () => {
    if (!existsSync(configFiles['router-node'])) createFleet();
  });
  process.env.SECAGG_CONFIG = configFiles[service];
  console.error(`Using the development fleet in ${directory}. To use another configuration, set SECAGG_CONFIG.`);
}
await import(`../dist/apps/${service}/main.js`);
