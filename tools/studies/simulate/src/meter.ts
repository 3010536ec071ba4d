/** Measures CPU time per role, in a single process in which the roles call each other. */
import { existsSync, openSync, readSync } from 'node:fs';
import { measureVerifyMs } from '@secagg/testbed/pace';

/** A role, or a part of its work, to which CPU time is charged. */
export type CpuAccount = 'router' | 'build' | 'coordinator' | 'receive' | `member-${number}` | 'auditor';

/** Runs `work` and charges its CPU time to `role`. */
export type Run = <T>(role: CpuAccount, work: () => T) => T;

/** Returns the user and system time of all threads in the process, in microseconds. */
function processClock(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

const THREAD_TIMES = '/proc/thread-self/schedstat';
export const hasThreadClock = (): boolean => existsSync(THREAD_TIMES);

/**
 * Returns a CPU clock for the calling thread only, which Node.js does not provide. The kernel updates the value only
 * every few milliseconds, so it is accurate for totals but not for a single short operation.
 */
export function threadClock(): () => number {
  // The descriptor keeps referring to the thread that opened it.
  const descriptor = openSync(THREAD_TIMES, 'r');
  const buffer = Buffer.alloc(64);
  return () => {
    const length = readSync(descriptor, buffer, 0, buffer.length, 0);
    return Number(buffer.toString('latin1', 0, length).split(' ', 1)[0]) / 1000;
  };
}

/** Sampling the processor's speed this often takes about 1% of the time, which is not charged to any role. */
const SAMPLE_EVERY_MS = 20;

/**
 * Charges CPU time to the innermost active role. For example, the coordinator's work during a call from a member is
 * charged only to the coordinator.
 */
export class CpuMeter {
  private readonly spentUs = new Map<CpuAccount, number>();
  private readonly stack: CpuAccount[] = [];
  private last = 0;
  private verifyTimes: number[] = [];
  private sampledAtMs = -Infinity;

  constructor(private readonly clock: () => number = processClock) {}

  get role(): CpuAccount | undefined {
    return this.stack.at(-1);
  }

  /** Runs `work` as the given role and returns its result. */
  run<T>(role: CpuAccount, work: () => T): T {
    if (this.stack.length === 0 && performance.now() - this.sampledAtMs >= SAMPLE_EVERY_MS) {
      this.verifyTimes.push(measureVerifyMs());
      this.sampledAtMs = performance.now();
    }
    this.lap();
    this.stack.push(role);
    try {
      return work();
    } finally {
      this.lap();
      this.stack.pop();
    }
  }

  /** Wraps the named methods of an object so that their CPU time is charged to `role`. */
  attach<Name extends string>(
    role: CpuAccount,
    target: Record<Name, (...args: never[]) => unknown>,
    ...names: readonly Name[]
  ): void {
    for (const name of names) {
      const original = target[name];
      Object.defineProperty(target, name, {
        value: (...args: never[]) => this.run(role, () => original.apply(target, args)),
      });
    }
  }

  /** Returns the CPU time charged to a role so far, in milliseconds. */
  ms(role: CpuAccount): number {
    return (this.spentUs.get(role) ?? 0) / 1000;
  }

  /** Returns the mean time that verifying one signature took between the measured operations, in milliseconds. */
  verifyMs(): number {
    return this.verifyTimes.reduce((sum, ms) => sum + ms, 0) / this.verifyTimes.length;
  }

  reset(): void {
    this.spentUs.clear();
    this.verifyTimes = [];
    this.sampledAtMs = -Infinity;
  }

  private lap(): void {
    const now = this.clock();
    const { role } = this;
    if (role !== undefined) this.spentUs.set(role, (this.spentUs.get(role) ?? 0) + now - this.last);
    this.last = now;
  }
}
