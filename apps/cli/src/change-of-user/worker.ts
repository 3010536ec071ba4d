/** Runs a command as a service's user. The caller treats that process as untrusted. See ADR 272. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { createInterface } from 'node:readline';
import { type Duplex, type Readable } from 'node:stream';
import { type Environment } from '@secagg/host/settings/read-settings';
import { type Account } from '../system/machine';
import { CommandError, type Output } from '../base/output';
import { RUN_AS_WORKER } from '../base/executables';
import { type RunContext } from '../run';
import { STOP_SIGNALS } from '../base/stop-signals';
import { type FileTransfer } from './file-transfer';

export interface Job {
  /** The path of the CLI's entry point. */
  readonly script: string;
  readonly args: readonly string[];
  readonly account: Account;
  readonly variables: Environment;
  readonly context: RunContext;
  readonly files: FileTransfer;
  readonly readsStandardInput: boolean;
}

/** Returns the command's exit status. The files that it has written are in place before its result is printed. */
export async function runWorker(job: Job, output: Output): Promise<number> {
  const { account, files } = job;
  const { SECAGG_INVITATION, SECAGG_TOKEN, ...env } = job.variables;
  const child = spawn(process.execPath, [job.script, RUN_AS_WORKER, JSON.stringify(job.context), ...job.args], {
    // The kernel applies the user before it loads the program, so no variable affects a process of root.
    ...(account.uid !== process.getuid?.() && { uid: account.uid, gid: account.gid }),
    env,
    cwd: '/',
    // In a session of its own, and with only pipes, the process has no access to root's terminal.
    detached: true,
    stdio: [job.readsStandardInput ? 'pipe' : 'ignore', 'pipe', 'pipe', 'pipe'],
  });
  const closed = once(child, 'close') as Promise<[number | null, NodeJS.Signals]>;
  const forward = (signal: NodeJS.Signals): void => void child.kill(signal);
  for (const signal of STOP_SIGNALS) process.on(signal, forward);
  if (child.stdin) process.stdin.pipe(child.stdin.on('error', () => undefined));

  const held: string[] = [];
  const relay = (input: Readable | null, print: (line: string) => void): void => {
    if (input) createInterface({ input, crlfDelay: Infinity }).on('line', (line) => print(files.restorePaths(line)));
  };
  relay(child.stdout, (line) => (files.hasOutputs ? held.push(line) : output.out(line)));
  relay(child.stderr, (line) => output.err(line));

  let failure: unknown;
  const channel = child.stdio[3] as Duplex;
  channel.on('error', () => undefined);
  // Unlike the environment, this line is not visible in /proc.
  channel.write(`${JSON.stringify({ SECAGG_INVITATION, SECAGG_TOKEN })}\n`);
  channel.on('data', () => {
    try {
      files.deliver();
      channel.write('\n');
    } catch (error) {
      failure = error;
      channel.destroy();
    }
  });
  try {
    const [status, signal] = await closed.catch((error: Error) => {
      throw new CommandError(`cannot run the command as the service's user: ${error.message}`);
    });
    if (failure !== undefined) throw failure as Error;
    files.deliver();
    for (const line of held) output.out(line);
    return status ?? 128 + constants.signals[signal];
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, forward);
    if (child.stdin) process.stdin.destroy();
  }
}
