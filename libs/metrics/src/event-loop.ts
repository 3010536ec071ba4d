/**
 * Measures the event loop's delay without waking an idle process 100 times a second. As with `monitorEventLoopDelay`, a
 * sample is the time between two runs of a 10 ms timer, so it includes those 10 ms.
 *
 * A coarser timer would miss short stalls and raise every sample, so the monitor slows down only while the process is
 * idle. It can then overstate a stall, but does not miss one.
 */
import { createHistogram, performance, type RecordableHistogram } from 'node:perf_hooks';

const RESOLUTION_MS = 10;
const IDLE_INTERVAL_MS = 500;
/** How long the timer runs at full resolution after a request. */
const AFTER_REQUEST_MS = 1000;
/** The same after other work. It is short, because on a loaded machine even a poll can appear to be heavy work. */
const AFTER_WORK_MS = 50;
/** The share of an interval that the loop must spend working to count as active. */
const ACTIVE_UTILISATION = 0.2;
const NS_PER_MS = 1e6;

export class EventLoopMonitor {
  /** The samples, in nanoseconds. */
  readonly histogram: RecordableHistogram = createHistogram();
  private sampledAtMs = performance.now();
  private utilisation = performance.eventLoopUtilization();
  private activeUntilMs = 0;
  private isIdle = true;
  private timer = this.schedule();

  /** Switches to full resolution, so that a burst of short tasks is not mistaken for one long task. */
  recordActivity(): void {
    this.activeUntilMs = performance.now() + AFTER_REQUEST_MS;
    this.flush();
  }

  /** Adds the current idle interval to the histogram. */
  flush(): void {
    if (!this.isIdle) return;
    clearTimeout(this.timer);
    this.sample();
  }

  private schedule(): NodeJS.Timeout {
    return setTimeout(() => this.sample(), this.isIdle ? IDLE_INTERVAL_MS : RESOLUTION_MS).unref();
  }

  private sample(): void {
    const nowMs = performance.now();
    const utilisation = performance.eventLoopUtilization();
    const elapsedMs = nowMs - this.sampledAtMs;
    const workMs = utilisation.active - this.utilisation.active;
    if (this.isIdle) this.recordIdleInterval(elapsedMs, workMs);
    else this.record(elapsedMs);
    if (workMs > ACTIVE_UTILISATION * (this.isIdle ? IDLE_INTERVAL_MS : RESOLUTION_MS))
      this.activeUntilMs = Math.max(this.activeUntilMs, nowMs + AFTER_WORK_MS);
    this.sampledAtMs = nowMs;
    this.utilisation = utilisation;
    this.isIdle = nowMs >= this.activeUntilMs;
    this.timer = this.schedule();
  }

  /** Counts all the work as one stall, which is an upper bound, and the remaining time as punctual samples. */
  private recordIdleInterval(elapsedMs: number, workMs: number): void {
    const stallMs = RESOLUTION_MS + Math.max(workMs, elapsedMs - IDLE_INTERVAL_MS);
    this.record(stallMs);
    for (let leftMs = elapsedMs - stallMs; leftMs >= RESOLUTION_MS; leftMs -= RESOLUTION_MS) this.record(RESOLUTION_MS);
  }

  private record(ms: number): void {
    // The histogram throws for more than 104 days, which a suspended machine's monotonic clock can skip.
    this.histogram.record(Math.min(Number.MAX_SAFE_INTEGER, Math.max(1, Math.round(ms * NS_PER_MS))));
  }
}
