/** Starts, monitors and stops services as child processes, for the demo, the tools and the tests. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';

export interface ProcessSpec {
  readonly name: string;
  /** The script for Node.js to run. */
  readonly script: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly nodeOptions?: readonly string[];
  readonly cwd?: string;
  readonly uid?: number;
  readonly gid?: number;
  /** The maximum size of a file that the process may write, in 512-byte blocks. */
  readonly fileBlocks?: number;
  /** Transforms the command line, for example to run it under a tracer. */
  readonly wrap?: (command: readonly string[]) => readonly string[];
  /** Called for each line of output. */
  readonly onLine?: (line: string, stream: 'stdout' | 'stderr') => void;
  /** Redirects the process's output to this file. */
  readonly logFile?: string;
  /** Lets the process outlive its parent. Requires `logFile`. */
  readonly outlives?: boolean;
}

export interface Ending {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const START_LIMIT_MS = 120_000;
const STOP_LIMIT_MS = 20_000;
const POLL_MS = 15;
const KEPT_LINES = 60;

export class ServiceProcess {
  readonly name: string;
  /** The exit status, or undefined while the process is running. */
  exit: Ending | undefined;
  /** Resolves when the process exits for any reason. */
  readonly ended: Promise<Ending>;
  /** The port on which the process listens. Rejects with the last log lines if the process fails to start. */
  readonly port: Promise<number>;
  readonly url: Promise<string>;
  private readonly child: ChildProcess;
  private lines: string[] = [];
  private listensAt: number | undefined;
  private readonly logStart: number = 0;

  constructor(private readonly spec: ProcessSpec) {
    const { name, script, environment, nodeOptions = [], fileBlocks, wrap, logFile, cwd, uid, gid } = spec;
    if (!existsSync(script)) throw new Error(`${script} is missing: build the apps first`);
    this.name = name;
    const program = [process.execPath, ...nodeOptions, script];
    const limited =
      fileBlocks === undefined ? program : ['sh', '-c', `ulimit -f ${fileBlocks}; exec "$@"`, 'sh', ...program];
    const [command, ...args] = wrap ? wrap(limited) : limited;
    const log = logFile === undefined ? 'pipe' : openSync(logFile, 'a');
    if (logFile !== undefined) this.logStart = readFileSync(logFile).length;
    this.child = spawn(command, args, {
      env: { PATH: process.env.PATH ?? '', ...environment },
      stdio: ['ignore', log, log],
      detached: spec.outlives,
      cwd,
      uid,
      gid,
    });
    if (typeof log === 'number') closeSync(log);
    for (const stream of ['stdout', 'stderr'] as const) {
      const input = this.child[stream];
      if (input) createInterface({ input }).on('line', (line) => this.recordLine(line, stream));
    }
    this.child.once('exit', (code, signal) => {
      this.exit = { code, signal };
    });
    this.ended = new Promise((resolve) => {
      // Wait for `close`, so that all output has been read.
      this.child.once('close', () => resolve(this.exit as Ending));
      this.child.once('error', (error) => {
        this.recordLine(error.message, 'stderr');
        this.exit ??= { code: null, signal: null };
        resolve(this.exit);
      });
    });
    this.port = this.listening();
    this.url = this.port.then((port) => `http://127.0.0.1:${port}`);
    // Avoid an unhandled rejection, because a caller that starts several processes awaits them one at a time.
    this.url.catch(() => undefined);
  }

  get pid(): number {
    return this.child.pid as number;
  }

  get isRunning(): boolean {
    return this.exit === undefined;
  }

  signal(signal: NodeJS.Signals): void {
    if (this.isRunning) this.child.kill(signal);
  }

  /** Sends SIGKILL, so the process cannot write or log anything more. */
  kill(): Promise<Ending> {
    this.signal('SIGKILL');
    return this.ended;
  }

  /** Sends SIGTERM, followed by SIGKILL if the process has not exited within `limitMs`. */
  async stop(limitMs = STOP_LIMIT_MS): Promise<Ending> {
    this.signal('SIGTERM');
    const timer = setTimeout(() => this.signal('SIGKILL'), limitMs);
    const ending = await this.ended;
    clearTimeout(timer);
    return ending;
  }

  /** Allows the parent to exit while the process keeps running. */
  release(): void {
    this.child.unref();
  }

  /** Returns the last lines of output. */
  readLogTail(count = 20): string {
    return this.readLines().slice(-count).join('\n');
  }

  /** Returns the current (VmRSS) or peak (VmHWM) resident set size in MB, or undefined if it is unavailable. */
  memoryMb(field: 'VmRSS' | 'VmHWM'): number | undefined {
    const status = `/proc/${this.pid}/status`;
    const found = existsSync(status)
      ? new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(readFileSync(status, 'utf8'))
      : null;
    return found ? Number(found[1]) / 1024 : undefined;
  }

  private recordLine(line: string, stream: 'stdout' | 'stderr'): void {
    this.lines.push(line);
    if (this.lines.length > 2 * KEPT_LINES) this.lines = this.lines.slice(-KEPT_LINES);
    this.listensAt ??= portIn(line);
    this.spec.onLine?.(line, stream);
  }

  private readLines(): string[] {
    const { logFile } = this.spec;
    if (logFile === undefined) return this.lines;
    return readFileSync(logFile).subarray(this.logStart).toString('utf8').trimEnd().split('\n');
  }

  private async listening(): Promise<number> {
    for (const end = performance.now() + START_LIMIT_MS; ; await pause(POLL_MS)) {
      if (this.spec.logFile !== undefined) this.listensAt = this.readLines().map(portIn).find(Number.isInteger);
      if (this.listensAt !== undefined) return this.listensAt;
      if (!this.isRunning || performance.now() > end) break;
    }
    if (!this.isRunning) await this.ended;
    throw new Error(`${this.name} did not start:\n${this.readLogTail()}`);
  }
}

/** Extracts the port from a service's "listening" log line. */
function portIn(line: string): number | undefined {
  if (!line.startsWith('{') || !line.includes('listening')) return undefined;
  try {
    const { port } = JSON.parse(line) as { port?: unknown };
    return typeof port === 'number' ? port : undefined;
  } catch {
    // The line is still incomplete.
    return undefined;
  }
}

/** Returns the ids of a process's live children. */
export const listChildren = (parent: number): number[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && readStat(name)?.[1] === String(parent))
    .map(Number);

/** Clock ticks per second (USER_HZ) on Linux. */
const TICKS = 100;

/** Returns the CPU time of a process and its exited children, in seconds, or 0 if the process has exited. */
export function getCpuSeconds(pid: number): number {
  const times = readStat(pid)?.slice(11, 15) ?? [];
  return times.reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS;
}

/** Returns the fields of /proc/PID/stat, starting with the third, or undefined if the process has exited. */
function readStat(pid: number | string): string[] | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  } catch {
    return undefined;
  }
}
