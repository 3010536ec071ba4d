/** Runs the owner's command within a time limit, and stops the processes that it started. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { finished } from 'node:stream/promises';
import { stripVTControlCharacters } from 'node:util';
import { CommandError, ExitWithStatus } from '../base/output';
import { STOP_SIGNALS } from '../base/stop-signals';

export interface CommandRun {
  readonly hasTimedOut: boolean;
  /** The exit status, or the name of the signal that ended the command. */
  readonly status: number | string;
  readonly durationMs: number;
  /** The end of the command's standard error. */
  readonly stderr: string;
}

const IS_WINDOWS = process.platform === 'win32';
const MAX_STDERR_LENGTH = 2000;
/** A daemon that has inherited the pipe could hold it open forever. */
const STDERR_WAIT_MS = 2000;

/**
 * @param interruption sends SIGINT to the command's process group when it is aborted
 * @throws CommandError if the program cannot be started
 * @throws ExitWithStatus if this process receives a signal to stop
 */
export async function runCommand(
  [program, ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
  timeoutMs: number,
  interruption?: AbortSignal,
): Promise<CommandRun> {
  const startMs = performance.now();
  const child = await start(program, args, env);
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(-MAX_STDERR_LENGTH)));

  let stoppedBy: NodeJS.Signals | 'timeout' | undefined;
  const stop = (cause: typeof stoppedBy): void => {
    stoppedBy = cause;
    killTree(child);
  };
  const timer = setTimeout(() => stop('timeout'), timeoutMs);
  // The command has its own process group, so the terminal's signals do not reach it.
  for (const name of STOP_SIGNALS) process.on(name, stop);
  const interrupt = (): void => kill(-(child.pid as number), 'SIGINT');
  interruption?.addEventListener('abort', interrupt);
  const [code, signal] = (await once(child, 'exit')) as [number | null, string];
  const durationMs = performance.now() - startMs;
  clearTimeout(timer);
  interruption?.removeEventListener('abort', interrupt);
  for (const name of STOP_SIGNALS) process.off(name, stop);
  if (!IS_WINDOWS) kill(-(child.pid as number));

  await finished(child.stderr, { signal: AbortSignal.timeout(STDERR_WAIT_MS) }).catch(() => child.stderr.destroy());
  if (stoppedBy && stoppedBy !== 'timeout') throw new ExitWithStatus(128 + constants.signals[stoppedBy]);
  return {
    hasTimedOut: stoppedBy === 'timeout',
    status: code ?? signal,
    durationMs,
    stderr: stripVTControlCharacters(stderr).replaceAll('\r', '').trim(),
  };
}

async function start(program: string, args: readonly string[], env: NodeJS.ProcessEnv) {
  try {
    const child = spawn(program, args, { env, detached: !IS_WINDOWS, stdio: ['ignore', 'ignore', 'pipe'] });
    await once(child, 'spawn');
    return child;
  } catch (error) {
    throw new CommandError(
      `cannot start the command (${(error as NodeJS.ErrnoException).code}); pass an installed program and its ` +
        `arguments as separate words, as in \`-- python ask.py\`` +
        (IS_WINDOWS ? ', and put `cmd /c` before a batch file such as npx' : ''),
    );
  }
}

function killTree(child: ChildProcess): void {
  if (IS_WINDOWS) spawnSync('taskkill', ['/pid', String(child.pid), '/t', '/f']);
  else for (const pid of listDescendants(child.pid as number)) kill(pid);
  child.kill('SIGKILL');
}

/** Also finds the descendants that have left the process group. Returns none if `ps` is not installed. */
function listDescendants(root: number): number[] {
  const { stdout, error } = spawnSync('ps', ['-A', '-o', 'pid=', '-o', 'ppid='], { encoding: 'utf8' });
  if (error) return [];
  const processes = stdout.split('\n').map((line) => line.trim().split(/\s+/).map(Number));
  const found = new Set([root]);
  for (const ancestor of found) for (const [pid, parent] of processes) if (parent === ancestor) found.add(pid);
  return [...found].slice(1);
}

/** A negative id selects a process group. */
function kill(pid: number, signal: NodeJS.Signals = 'SIGKILL'): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}
