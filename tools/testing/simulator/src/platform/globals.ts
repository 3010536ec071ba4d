/** Simulated replacements for the Node.js globals: clock, timers, random numbers and `process`. */
import { type Scheduler } from './scheduler';
import { createTimers } from './timers';

/** The start time of every simulation: 2026-01-05 00:00 UTC. */
export const BEGINNING_MS = Date.UTC(2026, 0, 5);

export function createGlobals(scheduler: Scheduler): Readonly<Record<string, unknown>> {
  const nowMs = () => Math.floor(BEGINNING_MS + scheduler.nowMs + (scheduler.current?.clockMs() ?? 0));
  const getUptimeMs = (): number => scheduler.nowMs - (scheduler.current?.startedMs ?? 0);
  class SimulatedDate extends Date {
    constructor(...given: unknown[]) {
      if (given.length === 0) super(nowMs());
      else super(...(given as [number]));
    }

    static override now(): number {
      return nowMs();
    }
  }
  /**
   * Replaces `AbortSignal.any`. Node.js retains combined signals that have listeners, which would leak crashed parties.
   */
  const any = (signals: readonly AbortSignal[]): AbortSignal => {
    const either = new AbortController();
    for (const signal of signals) {
      const abort = () => either.abort(signal.reason);
      if (signal.aborted) abort();
      else signal.addEventListener('abort', abort, { once: true });
    }
    return either.signal;
  };
  const math = Object.create(Math, { random: { value: () => scheduler.running.uniform() } }) as typeof Math;
  return {
    ...createTimers(scheduler).globals,
    Date: SimulatedDate,
    Math: math,
    AbortSignal: Object.create(AbortSignal, { any: { value: any } }) as typeof AbortSignal,
    performance: { now: getUptimeMs, timeOrigin: BEGINNING_MS },
    process: {
      env: { TEST_SUITE: process.env.TEST_SUITE },
      argv: ['node', 'simulated'],
      pid: 1,
      platform: 'linux',
      uptime: () => getUptimeMs() / 1000,
      versions: process.versions,
    },
    // All traffic must go through the simulated network.
    fetch: undefined,
    WebSocket: undefined,
  };
}
