/**
 * A wall clock that a test advances. Processes follow it if they start with `environment`, which also works for
 * archived releases. Services inside the Jest worker follow the clock that {@link ShiftedClock.install} returns.
 */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { renameFile } from '@secagg/host/disk';
import { pollUntil } from '@secagg/test-support/wait';

interface ClockPatch {
  patchClock(file: string, scopes: readonly object[]): void;
  restoreClock(): void;
}

const readRealClock = Date.now.bind(Date);
/** The global object outside Jest's context, in which embedded services run. */
const outerScope = runInThisContext('globalThis') as typeof globalThis;

/** Bypasses Jest's module loader, so that one copy of the patch serves all specs of a worker. */
const loadPatch = (): ClockPatch =>
  outerScope.process.getBuiltinModule('node:module').createRequire(__filename)('./patch-clock.cjs') as ClockPatch;

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

export class ShiftedClock {
  private static installed: ShiftedClock | undefined;

  readonly environment: Readonly<Record<string, string>>;
  private shiftMs = 0;
  private users = 0;

  constructor(private readonly directory: string = mkdtempSync(join(tmpdir(), 'secagg-clock-'))) {
    this.environment = {
      CLOCK_SHIFT_FILE: join(directory, 'clock'),
      NODE_OPTIONS: `--require ${JSON.stringify(require.resolve('./shift-clock-preload.cjs'))}`,
    };
    this.save();
  }

  /**
   * Returns a clock that the test itself also follows, with the in-process and embedded services that it starts later.
   * Overlapping calls share one clock. Pair each call with {@link uninstall}, after the services have stopped.
   */
  static install(): ShiftedClock {
    const clock = (ShiftedClock.installed ??= new ShiftedClock());
    if (clock.users++ === 0)
      loadPatch().patchClock(clock.environment.CLOCK_SHIFT_FILE, [...new Set([globalThis, outerScope])]);
    return clock;
  }

  /** The clock that the test follows, if one is installed. */
  static get current(): ShiftedClock | undefined {
    return ShiftedClock.installed;
  }

  uninstall(): void {
    if (this.users === 0 || --this.users > 0) return;
    ShiftedClock.installed = undefined;
    loadPatch().restoreClock();
  }

  /** How far this clock is ahead of the real one. */
  get offsetMs(): number {
    return this.shiftMs;
  }

  get nowMs(): number {
    return readRealClock() + this.shiftMs;
  }

  /** Moves the wall clock. Timers are unaffected. */
  advance(ms: number): void {
    this.shiftMs += ms;
    this.save();
    // Readers cache the shift for the current millisecond.
    for (const savedMs = readRealClock(); readRealClock() === savedMs;);
  }

  /** Moves the wall clock forward to a time, unless that time has passed. */
  advanceTo(timeMs: number): void {
    this.advance(Math.max(0, timeMs - this.nowMs));
  }

  /**
   * Waits until the nodes on this clock have set at least `count` send slots, and then fires every slot's timer. The
   * wall clock does not move. See `held-round.ts`.
   * @throws Error if there are fewer slots after `limitMs`, which only guards against hangs
   */
  async releaseSlots(count = 1, limitMs = 60_000): Promise<void> {
    if (!(await pollUntil(() => this.listSlots().length >= count, limitMs)))
      throw new Error(`cannot release the send slots: expected at least ${count}, found ${this.listSlots().length}`);
    this.releasePendingSlots();
  }

  /** Fires the timers of the existing slots. Use it only if the scenario may have none. */
  releasePendingSlots(): void {
    for (const name of this.listSlots()) rmSync(join(this.directory, name), { force: true });
  }

  /** Returns the files that patch-clock.cjs has created for slots, apart from those of killed nodes. */
  private listSlots(): string[] {
    const names = readdirSync(this.directory).filter((name) => name.startsWith('slot-'));
    return names.filter((name) => isRunning(Number(name.split('-')[1])));
  }

  private save(): void {
    const file = this.environment.CLOCK_SHIFT_FILE;
    writeFileSync(`${file}.next`, String(this.shiftMs));
    // On Windows, a plain rename fails while a node's worker thread is reading the file.
    renameFile(`${file}.next`, file);
  }
}
