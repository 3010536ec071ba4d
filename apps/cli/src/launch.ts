/**
 * Decides which code this process loads. Node.js cannot unload a module, so a process that becomes a service must never
 * load the commands, which would occupy about 15 MB for as long as the service runs.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import {
  BACK_UP_DAILY,
  BACK_UP_FOR_TIMER,
  JOIN_FOR_INSTALLER,
  locateProgram,
  type ProgramName,
  RUN_AS_WORKER,
  runNode,
  runProgram,
  SERVE_FOR_PARENT,
  SET_UP_FOR_PARENT,
  STOP_MESSAGE,
} from './base/executables';
import { detachFromSession } from './base/hangup';
import {
  adoptSecretVariables,
  hideSecretVariables,
  readSecretVariables,
  restoreSecretVariable,
  type SecretVariables,
} from './base/secret-variables';
import type { RunContext } from './run';

const SERVICES = ['coordinator', 'router-node', 'parent'] as const;
/** These commands handle signals themselves, or run for so long that a second process would waste memory. */
const LONG_RUNNING: readonly string[] = [...SERVICES, 'fleet', 'compare', 'demo', BACK_UP_DAILY];
/** These commands remove their temporary files after a signal, so a container must not exit before them. */
const SELF_CLEANING: readonly string[] = ['backup', 'restore'];
const CONTAINER_SIGNALS = ['SIGTERM', 'SIGINT'] as const;
/** The units and directories of system/installed-services.ts, which a service must not load. */
const UNITS = ['maintainer', 'coordinator', 'join', 'router-node'].map((name) => `secagg-${name}`);

export async function launch(args: readonly string[]): Promise<void> {
  hideSecretVariables();
  if (args[0] === RUN_AS_WORKER) {
    const context = await (await import('./change-of-user/worker-process')).becomeWorker(args[1]);
    process.argv.splice(2, 2);
    // A worker has only pipes, and receives the signals of the process that started it.
    if (context.columns === undefined) detachFromSession();
    return launchHere(args.slice(2), context);
  }
  if (!isatty(1) && !isatty(2)) detachFromSession();
  if (!mayConcernInstalledService(args)) return launchHere(args, {});
  const outcome = await (await import('./change-of-user/dispatch')).dispatchFromProcess(args);
  if (typeof outcome === 'number') process.exitCode = outcome;
  else await launchHere(args, { selection: outcome });
}

/** A command that runs a service never works on the installed one, but root may have selected its directory. */
function mayConcernInstalledService([name = '-']: readonly string[]): boolean {
  if (process.platform !== 'linux' || /^(-\w|--.|-$)/.test(name)) return false;
  if (process.getuid?.() !== 0 && [...SERVICES, 'join', 'start'].includes(name)) return false;
  return UNITS.some((unit) => existsSync(`/etc/systemd/system/${unit}.service`) || existsSync(`/var/lib/${unit}`));
}

async function launchHere(args: readonly string[], context: RunContext): Promise<void> {
  const [name, ...options] = args;
  const isInit = process.pid === 1;
  if (isInit) exitOnUnhandledSignals();
  const service = SERVICES.find((known) => known === name);
  // The node uses both variables. The other services must reject them, rather than start without the intended token.
  if (service) for (const variable of ['SECAGG_INVITATION', 'SECAGG_TOKEN'] as const) restoreSecretVariable(variable);
  if (service && options.every((option) => option === '--json') && existsSync(locateProgram(service)))
    return runProgram(service, options);
  if (startsNode(args)) return runInChild(args);
  // A signal handler cannot run while a command blocks its thread, for example to wait for standard input.
  if (isInit && !LONG_RUNNING.includes(name)) return runInChild(args);
  if (name === SERVE_FOR_PARENT) return serveForParent(options[0] as ProgramName);
  if (name === JOIN_FOR_INSTALLER) return (await import('./installer/node/join-task')).serveJoinTask();
  if (name === BACK_UP_FOR_TIMER) return (await import('./backup/daily-backup')).runDailyBackup(options[0], options[1]);
  if (name === BACK_UP_DAILY) return (await import('./backup/backup-service')).runBackupService(options[0], options[1]);
  if (name === SET_UP_FOR_PARENT) await attachToParent();
  const command = name === SET_UP_FOR_PARENT ? options : args;
  // A command that starts a node must use the same variables as that node.
  if (process.env.SECAGG_DATA_DIR && !service && !startsNode(command))
    (await import('./target/volume-data')).selectVolumeData(process.env);
  const { run } = await import('./run');
  return run(command, context);
}

const startsNode = ([name, ...options]: readonly string[]): boolean =>
  name === 'start' || (name === 'join' && options.includes('--start'));

/** The parent's first message contains the secrets that it has withheld from this process's environment. */
async function attachToParent(): Promise<void> {
  exitWithParent();
  process.channel?.ref();
  adoptSecretVariables(await new Promise<SecretVariables>((resolve) => process.once('message', resolve)));
  process.channel?.unref();
}

/** Returns the exit status with which a shell reports that a signal has terminated a process. */
const getSignalStatus = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/**
 * Linux discards the signals that a container's first process does not handle, so this restores their usual effect.
 * When that process exits, Linux also kills its children.
 */
function exitOnUnhandledSignals(): void {
  for (const signal of CONTAINER_SIGNALS)
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(getSignalStatus(signal));
    });
}

/** Runs the command in a child process. If the command calls `runNode`, this process then becomes the node. */
async function runInChild(args: readonly string[]): Promise<void> {
  // Hide an invitation from the process list.
  process.title = `secagg ${args[0]}`;
  const child = fork(process.argv[1], [SET_UP_FOR_PARENT, ...args]);
  // A send can fail only if the child is already exiting.
  child.send(readSecretVariables(), () => undefined);
  if (SELF_CLEANING.includes(args[0])) for (const name of CONTAINER_SIGNALS) process.on(name, () => child.kill(name));
  // The variable only selects an invitation. It must not rename a node that has already joined.
  if (args[0] === 'join') delete process.env.SECAGG_ID;
  let node: Parameters<typeof runNode> | undefined;
  child.on('message', (message) => {
    // Node.js and preloaded modules may send messages of their own.
    if (Array.isArray(message)) node = message as typeof node;
  });
  const [status, signal] = (await once(child, 'close')) as [number, NodeJS.Signals | null];
  if (signal) {
    // The status applies if this process survives the signal, as a container's first process does.
    process.exitCode = getSignalStatus(signal);
    process.kill(process.pid, signal);
  } else if (status === 0 && node) await runNode(...node);
  else process.exitCode = status;
}

/** Runs a service for as long as the parent lives, and notifies the parent once the service is listening. */
function serveForParent(service: ProgramName): Promise<void> {
  process.on('message', (message) => {
    if (message !== STOP_MESSAGE) return;
    // A service that has no handler yet is still loading, so it has nothing to close.
    if (process.listenerCount('SIGTERM') === 0) process.exit(0);
    process.emit('SIGTERM', 'SIGTERM');
  });
  exitWithParent();
  process.once(`${service}:listening`, () => process.send?.('listening'));
  return runProgram(service);
}

/** Makes a signal that terminates the parent also stop the command. */
function exitWithParent(): void {
  if (!process.connected) process.exit(1);
  process.once('disconnect', () => process.exit(1));
  process.channel?.unref();
}
