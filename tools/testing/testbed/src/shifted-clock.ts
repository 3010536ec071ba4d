/** A wall clock that a test advances for every process that it starts with `environment`. Timers are unaffected. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export class ShiftedClock {
  readonly environment: Readonly<Record<string, string>>;
  private shiftMs = 0;

  constructor(directory: string) {
    this.environment = {
      CLOCK_SHIFT_FILE: join(directory, 'clock'),
      NODE_OPTIONS: `--require ${JSON.stringify(require.resolve('./shift-clock-preload.cjs'))}`,
    };
    this.advance(0);
  }

  get nowMs(): number {
    return Date.now() + this.shiftMs;
  }

  advance(ms: number): void {
    const file = this.environment.CLOCK_SHIFT_FILE;
    writeFileSync(`${file}.next`, String((this.shiftMs += ms)));
    renameSync(`${file}.next`, file);
  }
}
