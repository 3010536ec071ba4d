/**
 * Deploys a fleet as docs/guide/run-a-fleet.md does: a maintainer, a coordinator behind nginx, and nodes. The fleet's
 * root is the maintainer's directory. Every other machine is a directory in `machines`, with only the files that the
 * guide copies there.
 */
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import tls from 'node:tls';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { getCertificatePath, startNginx } from '@secagg/testbed/nginx';
import { Agent, request } from 'undici';
import { secagg } from '../../apps/cli/test/support/secagg';
import { type Fleet } from './fleet';

const CLI = findShippedProgram('cli');
/** The timeouts only guard against hangs. */
const COORDINATOR_TIMEOUTS = { epochSetupTimeoutMs: 120_000, timings: { proposalTimeoutMs: 240_000 } };
/** Short polls let the coordinator see every node soon after the clock has advanced. */
const NODE_TIMINGS = { SECAGG_POLL_WAIT_MS: '4000', SECAGG_RETRY_MAX_MS: '2000' };

/**
 * Creates the fleet, and starts the coordinator, nginx and the maintainer, which all stop with the fleet.
 * @param settings the changes to the cluster's plan and to the coordinator's other settings
 * @returns the maintainer's process
 */
export async function deployBehindNginx(
  fleet: Fleet,
  initOptions: string,
  settings: { readonly plan: object; readonly config: object } = {
    plan: { durationMs: HELD_ROUND_MS },
    config: COORDINATOR_TIMEOUTS,
  },
): Promise<ServiceProcess> {
  const port = await freePort();
  const publicUrl = `https://127.0.0.1:${port}`;
  const created = await fleet.operate(`fleet init ${fleet.name} --coordinator ${publicUrl} ${initOptions}`);
  fleet.cluster = String(created.cluster);

  const server = fleet.at('machines', 'server');
  cpSync(fleet.directory.at('parties', 'coordinator'), server, { recursive: true });
  // The test follows the fleet's progress with a read-only login, which is cheaper than running `status` repeatedly.
  fleet.token = String((await runOnMachine(fleet, 'server', 'login add observer --file logins')).token);
  fleet.coordinatorFile = join(server, 'coordinator.json');
  fleet.configure(settings.plan, { ...settings.config, port: 0, loginsFile: 'logins' });
  const coordinator = await fleet.startCoordinator({ SECAGG_LIMITS_TRUSTED_PROXIES: '1' });

  fleet.services.onClose(await startNginx(fleet.root, port, new URL(coordinator.url).host));
  fleet.services.onClose(trustInThisProcess(readCertificate(fleet)));
  fleet.url = publicUrl;
  fleet.locateNode = (id) => fleet.at('machines', id, id);
  fleet.getNodeSetup = (id) => ({ file: join(fleet.locateNode(id), 'router-node.json'), environment: NODE_TIMINGS });

  return fleet.services.launch({
    name: 'maintainer',
    script: CLI,
    cwd: fleet.root,
    environment: { ...fleet.clock.environment, NODE_EXTRA_CA_CERTS: getCertificatePath(fleet.root) },
    args: ['fleet', 'maintain'],
  });
}

/** Gives an owner their own invitation, and joins with it. */
export async function joinNode(fleet: Fleet, name: string): Promise<void> {
  const invitation = `${name}.txt`;
  cpSync(fleet.directory.at('invitations', invitation), fleet.at('machines', name, invitation));
  await runOnMachine(fleet, name, `join ${fleet.url} @${invitation} --port ${await freePort()}`);
}

/** Lets these owners join, and starts their nodes. */
export async function addNodes(fleet: Fleet, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await joinNode(fleet, name);
    await fleet.startNode(name);
  }
}

/** Stops a node, and erases its disk. */
export async function destroyNode(fleet: Fleet, name: string): Promise<void> {
  await fleet.stopNode(name);
  rmSync(fleet.at('machines', name), { recursive: true });
}

/** Returns the HTTP status of a request without credentials. */
export async function readAsStranger(fleet: Fleet, path: string): Promise<number> {
  const dispatcher = new Agent({ connect: { ca: readCertificate(fleet) } });
  try {
    const { statusCode, body } = await request(fleet.url + path, { dispatcher });
    await body.dump();
    return statusCode;
  } finally {
    await dispatcher.close();
  }
}

const readCertificate = (fleet: Fleet): string => readFileSync(getCertificatePath(fleet.root), 'utf8');

/** Runs a command that must succeed in a machine's directory, and returns to the maintainer's directory. */
async function runOnMachine(fleet: Fleet, machine: string, line: string): Promise<Record<string, unknown>> {
  process.chdir(fleet.at('machines', machine));
  const { status, out, err } = await secagg(...line.split(' ')).finally(() => process.chdir(fleet.root));
  if (status !== 0) throw new Error(`secagg ${line} exited with status ${status}:\n${out}${err}`);
  return JSON.parse(out) as Record<string, unknown>;
}

/** Has the effect of NODE_EXTRA_CA_CERTS, which Node.js reads only at start-up. Returns a function that undoes it. */
function trustInThisProcess(ca: string): () => void {
  const { createSecureContext } = tls;
  const spy = jest.spyOn(tls, 'createSecureContext');
  spy.mockImplementation((options) => createSecureContext({ ...options, ca: options?.ca ?? ca }));
  return () => spy.mockRestore();
}
