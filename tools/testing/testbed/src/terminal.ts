/** Runs a command on a real pseudo-terminal, which Python's `pty` module provides on Linux and macOS. */
import { type ChildProcessWithoutNullStreams, spawn, type SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { stripVTControlCharacters } from 'node:util';

const RELAY = `
import os, pty, sys
status = os.waitstatus_to_exitcode(pty.spawn(['sh', '-c', 'stty cols 120 rows 40; exec "$@"', 'sh', *sys.argv[1:]]))
sys.exit(status if status >= 0 else 128 - status)`;

export class Terminal {
  /** Standard output, standard error and echoed input, including escape sequences. */
  raw = '';
  /** Resolves to the exit status, or to 128 plus the number of the signal that killed the command. */
  readonly exited: Promise<number>;
  private readonly relay: ChildProcessWithoutNullStreams;

  /** `env` adds to this process's environment. The terminal supports colours unless `env` disables them. */
  constructor(command: readonly string[], { cwd, env }: Pick<SpawnOptions, 'cwd' | 'env'> = {}) {
    const colours = { TERM: 'xterm-256color', NO_COLOR: undefined, FORCE_COLOR: undefined, CI: undefined };
    this.relay = spawn('python3', ['-c', RELAY, ...command], { cwd, env: { ...process.env, ...colours, ...env } });
    for (const stream of [this.relay.stdout, this.relay.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => (this.raw += text));
    // The command may exit before it reads its input.
    this.relay.stdin.on('error', () => undefined);
    this.exited = once(this.relay, 'close').then(([status]) => status as number);
  }

  /** The output so far, without escape sequences and carriage returns. */
  get text(): string {
    return stripVTControlCharacters(this.raw).replaceAll('\r', '');
  }

  /** Types the text. Use `\n` for the Enter key. */
  type(text: string): void {
    this.relay.stdin.write(text);
  }

  /** Presses Ctrl-C, which signals the whole foreground process group. */
  interrupt(): void {
    this.type('\x03');
  }

  /** @throws Error with the output, if the command exits before `text` matches */
  async waitFor(pattern: RegExp): Promise<RegExpExecArray> {
    for (let hasExited = false; ;) {
      const match = pattern.exec(this.text);
      if (match) return match;
      if (hasExited) throw new Error(`the command exited without printing ${pattern}:\n${this.text}`);
      hasExited = await Promise.race([once(this.relay.stdout, 'data').then(() => false), this.exited.then(() => true)]);
    }
  }

  /** Closes the terminal, as the end of a login session does. */
  async hangUp(): Promise<void> {
    this.relay.kill();
    await this.exited;
  }

  /** Presses Ctrl-C, and hangs up if the command is still running after `graceMs`. Services ignore a hang-up. */
  async close(graceMs = 30_000): Promise<void> {
    this.interrupt();
    const timer = setTimeout(() => this.relay.kill(), graceMs);
    await this.exited.finally(() => clearTimeout(timer));
  }
}
