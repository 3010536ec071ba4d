/** Measures how quickly the gateway's node responds while it does other work. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Gateway } from './gateway';
import { type Observation, REQUESTS_PER_SECOND } from './traffic';

const BATCH_SIZE = 25;
const INTERVAL_MS = (1000 * BATCH_SIZE) / REQUESTS_PER_SECOND;
const BATCHES_PER_POLL = 4;

export class Probe {
  slowestReportMs = 0;
  /** Includes the requests for the status and the metrics. */
  slowestMs = 0;
  failures = 0;

  constructor(
    private readonly gateway: Gateway,
    private readonly createBatch: (length: number) => Observation[],
  ) {}

  /** Sends reports, and polls the status and the metrics, until `work` has finished. It must not block this thread. */
  async runDuring(work: () => Promise<unknown>): Promise<void> {
    const finished = new AbortController();
    await Promise.all([this.send(finished.signal), work().finally(() => finished.abort())]);
  }

  private async send(finished: AbortSignal): Promise<void> {
    const calls: Promise<void>[] = [];
    for (let batch = 0; !finished.aborted; batch++) {
      await pause(INTERVAL_MS);
      if (batch % BATCHES_PER_POLL === 0) calls.push(this.time('/v1/status'), this.time('/metrics'));
      calls.push(this.time('/v1/observations', this.createBatch(BATCH_SIZE)));
    }
    await Promise.all(calls);
  }

  private async time(path: string, reports?: readonly Observation[]): Promise<void> {
    const startedMs = performance.now();
    await this.gateway.call(path, reports).catch(() => this.failures++);
    const elapsedMs = performance.now() - startedMs;
    this.slowestMs = Math.max(this.slowestMs, elapsedMs);
    if (reports) this.slowestReportMs = Math.max(this.slowestReportMs, elapsedMs);
  }
}
