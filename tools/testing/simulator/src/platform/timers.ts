/** Implements the Node.js timer functions on virtual time. */
import { type Party } from './party';
import { type Entry, type Scheduler } from './scheduler';

type Callback = (...args: unknown[]) => void;

/**
 * Services poll the clock up to twenty times per second. Intervals are stretched to this minimum, as they might be on a
 * busy machine, to make simulations cheaper.
 */
const MIN_INTERVAL_MS = 250;

/** The handle returned by `setTimeout`, `setInterval` and `setImmediate`. */
class Timer {
  private entry: Entry | undefined;

  constructor(
    private readonly scheduler: Scheduler,
    private readonly owner: Party,
    private readonly delayMs: number,
    private readonly act: () => void,
    private readonly repeats: boolean,
  ) {
    this.refresh();
  }

  refresh(): this {
    this.clear();
    this.entry = this.scheduler.after(this.delayMs, this.owner, () => {
      if (this.repeats) this.refresh();
      this.act();
    });
    return this;
  }

  clear(): void {
    if (this.entry) this.entry.act = undefined;
  }

  ref = (): this => this;
  unref = (): this => this;
  hasRef = (): boolean => true;
}

export function createTimers(scheduler: Scheduler) {
  const timer = (ms: number, act: () => void, repeats = false): Timer =>
    new Timer(scheduler, scheduler.running, ms, act, repeats);
  const clear = (given: Timer | undefined) => given?.clear();
  const wait = (ms: number, value?: unknown, { signal }: { signal?: AbortSignal } = {}): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const stop = () => {
        waiting.clear();
        reject(signal?.reason);
      };
      const waiting = timer(ms, () => {
        signal?.removeEventListener('abort', stop);
        resolve(value);
      });
      if (signal?.aborted) stop();
      else signal?.addEventListener('abort', stop, { once: true });
    });
  return {
    /** Replacements for the global timer functions. */
    globals: {
      setTimeout: (act: Callback, ms = 1, ...args: unknown[]) => timer(Math.max(1, ms), () => act(...args)),
      setInterval: (act: Callback, ms = 1, ...args: unknown[]) =>
        timer(Math.max(MIN_INTERVAL_MS, ms), () => act(...args), true),
      setImmediate: (act: Callback, ...args: unknown[]) => timer(0, () => act(...args)),
      clearTimeout: clear,
      clearInterval: clear,
      clearImmediate: clear,
    },
    /** Replacement for node:timers/promises. */
    promises: {
      setTimeout: (ms = 1, value?: unknown, options?: { signal?: AbortSignal }) =>
        wait(Math.max(1, ms), value, options),
      setImmediate: (value?: unknown, options?: { signal?: AbortSignal }) => wait(0, value, options),
    },
  };
}
