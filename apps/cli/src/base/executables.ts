/** The package's other executables, which the build places next to this one. */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CommandError } from './output';
import { restoreSecretVariable } from './secret-variables';

export const programs = {
  coordinator: ['apps/coordinator', 'start a coordinator'],
  'router-node': ['apps/router-node', 'start the node for one gateway'],
  parent: ['apps/parent', 'start the service that adds up the rounds of several fleets'],
  demo: ['tools/demo', 'run an audited round on this machine, and simulate a recommendation and a regression'],
} as const;

export type ProgramName = keyof typeof programs;

/** The first argument of the child process that runs a command, such as a node's set-up, for its parent. See launch.ts. */
export const SET_UP_FOR_PARENT = '--set-up-for-parent';

/** The first argument of a child process that runs a service of a local fleet. */
export const SERVE_FOR_PARENT = '--serve-for-parent';

/** The first argument of the child process that joins as the service's user. See installer/node/join-task.ts. */
export const JOIN_FOR_INSTALLER = '--join-for-installer';

/** The first argument of the process that secagg-backup.service starts. Installed units contain this text. */
export const BACK_UP_FOR_TIMER = '--back-up-for-timer';

/** The first argument of the service `backup` in deploy/compose/coordinator.yml. Operators' files contain this text. */
export const BACK_UP_DAILY = '--back-up-daily';

/** The first argument of a child process that runs a command as a service's user. See change-of-user/worker.ts. */
export const RUN_AS_WORKER = '--run-as-worker';

/**
 * Replaces the URL of `join` in secagg-join.service, because every user can read a process's arguments, and the URL may
 * contain a password. Installed units contain this text.
 */
export const URL_FROM_UNIT = 'env:COORDINATOR_URL';

/** Replaces the invitation of `join` if a node joins by itself. See apps/router-node/src/startup/volume.ts. */
export const INVITATION_FROM_NODE = 'env:SECAGG_INVITATION';

/** The message with which the parent stops such a service. */
export const STOP_MESSAGE = 'stop';

/** `exitCodes.inUse`, which is not imported because a service would retain the whole library in memory. */
const IN_USE = 75;

export const locateProgram = (name: ProgramName): string =>
  join(dirname(realpathSync(process.argv[1])), '../..', programs[name][0], 'main.js');

/** Returns the path of a shipped example, relative to the working directory. */
export const locateExample = (name: string): string =>
  relative('.', join(dirname(locateProgram('router-node')), '../../../examples', name));

export function requireProgram(name: ProgramName): string {
  const path = locateProgram(name);
  if (!existsSync(path)) throw new CommandError(`${path} is missing; build it first with npm run build`);
  return path;
}

const getLogOptions = (): string[] => (process.argv.includes('--json') ? ['--json'] : []);

/** Loads another executable, which then owns this process: its signals and its exit status. */
export async function runProgram(name: ProgramName, args: readonly string[] = []): Promise<void> {
  const path = requireProgram(name);
  if (name === 'router-node') restoreSecretVariable('SECAGG_TOKEN');
  process.argv = [process.argv[0], path, ...args];
  await import(pathToFileURL(path).href);
}

/**
 * Runs a node in the command's process. Call it last, because it returns before the node has started. If the node
 * fails, the command reports the node's exit status and exits with status 1.
 * @param config the path of the node's configuration file
 * @param notice the text to print once the node is listening
 */
export async function runNode(config: string, notice = ''): Promise<void> {
  requireProgram('router-node');
  if (process.argv[2] === SET_UP_FOR_PARENT)
    return new Promise((resolve) => process.send?.([config, notice], () => resolve()));
  // Do not pass on a local operator's store key. The node's configuration names its own.
  delete process.env.SECAGG_STORE_KEY;
  delete process.env.SECAGG_STORE_KEY_FILE;
  process.env.SECAGG_CONFIG = config;
  const isJson = process.argv.includes('--json');
  process.once('exit', (status) => {
    if (status === 0) return;
    const cause = status === IN_USE ? ', because the same node is already running' : '';
    const message = `the router-node exited with status ${status}${cause}`;
    process.stderr.write(`${isJson ? JSON.stringify({ code: 'refused', message }) : `secagg: refused: ${message}`}\n`);
    process.exitCode = 1;
  });
  process.once('router-node:listening', () => process.stderr.write(notice));
  await runProgram('router-node', getLogOptions());
}

/**
 * Runs a coordinator in this process, and resolves to its local URL once it is listening. The coordinator ends the
 * process if it fails or receives a signal.
 */
export async function runCoordinator(config: string): Promise<string> {
  process.env.SECAGG_CONFIG = config;
  delete process.env.SECAGG_FLEET_DIR;
  const listening = new Promise<string>((resolve) => process.once('coordinator:listening', resolve));
  await runProgram('coordinator', getLogOptions());
  return listening;
}
