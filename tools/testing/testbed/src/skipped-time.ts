/** The environments with which services and PostgreSQL follow a clock that skips days. */
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Add these `NODE_OPTIONS` after those of a `ShiftedClock`, and send the process SIGUSR2 after each advance. */
export const SKIP_TIME_OPTIONS = `--require ${JSON.stringify(require.resolve('./skip-time-preload.cjs'))}`;

/** The event that a maintainer with those options prints after each pass. */
export const PASS_EVENT = 'finished a pass';

/** Returns the library that the `faketime` command preloads, or undefined if it is not installed. */
export function findLibfaketime(): string | undefined {
  const { status, stdout } = spawnSync('faketime', ['-f', '+0', 'printenv', 'LD_PRELOAD'], { encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

/** The wall clock of a PostgreSQL server that starts with `environment`. */
export class DatabaseClock {
  readonly environment: Readonly<Record<string, string>>;
  private readonly directory = mkdtempSync(join(tmpdir(), 'secagg-database-clock-'));
  private readonly file = join(this.directory, 'shift');
  /** A `PATH` on which `pg_dump` also follows this clock, because a restore reads the backup's age from the dump. */
  readonly path = `${this.directory}:${process.env.PATH}`;

  constructor(libfaketime: string) {
    // The server may run as another user.
    chmodSync(this.directory, 0o755);
    this.environment = {
      LD_PRELOAD: libfaketime,
      FAKETIME_TIMESTAMP_FILE: this.file,
      FAKETIME_NO_CACHE: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
    };
    this.setShift(0);
    const variables = Object.entries(this.environment).map(([name, value]) => `${name}='${value}'`);
    const script = `#!/bin/sh\nPATH="\${PATH#*:}" ${variables.join(' ')} exec pg_dump "$@"\n`;
    writeFileSync(join(this.directory, 'pg_dump'), script, { mode: 0o755 });
  }

  setShift(shiftMs: number): void {
    writeFileSync(`${this.file}.next`, `${shiftMs < 0 ? '' : '+'}${shiftMs / 1000}\n`);
    chmodSync(`${this.file}.next`, 0o644);
    renameSync(`${this.file}.next`, this.file);
  }

  /** Call this after the server has stopped. */
  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
