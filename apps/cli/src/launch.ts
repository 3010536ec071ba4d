/**
 * Decides which code this process loads. Node.js cannot unload a module, so a process that becomes a service must never
 * load the commands, which would occupy about 15 MB for as long as the service runs.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import {
  locateProgram,
  type ProgramName,
  runNode,
  runProgram,
  SERVE_FOR_PARENT,
  SET_UP_FOR_PARENT,
  STOP_MESSAGE,
} from './programs';

const SERVICES = ['coordinator', 'router-node', 'parent'] as const;

export async function launch(args: readonly string[]): Promise<void> {
  const [name, ...options] = args;
  const service = SERVICES.find((known) => known === name);
  if (service && options.every((option) => option === '--json') && existsSync(locateProgram(service)))
    return runProgram(service, options);
  if (name === 'start' || (name === 'join' && options.includes('--start'))) return setUpAndRunNode(args);
  if (name === SERVE_FOR_PARENT) return serveForParent(options[0] as ProgramName);
  if (name === SET_UP_FOR_PARENT) exitWithParent();
  const { run } = await import('./run');
  return run(name === SET_UP_FOR_PARENT ? options : args);
}

/** Runs the command in a child process. If the command calls `runNode`, this process then becomes the node. */
async function setUpAndRunNode(args: readonly string[]): Promise<void> {
  // Hide an invitation from the process list.
  process.title = `secagg ${args[0]}`;
  const child = fork(process.argv[1], [SET_UP_FOR_PARENT, ...args]);
  // The variable only selects an invitation. It must not rename a node that has already joined.
  if (args[0] === 'join') delete process.env.SECAGG_ID;
  let node: Parameters<typeof runNode> | undefined;
  child.on('message', (message) => {
    // Node.js and preloaded modules may send messages of their own.
    if (Array.isArray(message)) node = message as typeof node;
  });
  const [status, signal] = (await once(child, 'close')) as [number, NodeJS.Signals | null];
  if (signal) process.kill(process.pid, signal);
  else if (status === 0 && node) await runNode(...node);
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
