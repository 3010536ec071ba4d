/**
 * Exports the verdict of the node's status and its differences from the fleet. The verdict comes from the whole status,
 * because a cheaper list of conditions would eventually disagree with it. The monitor token must not reveal
 * the rest of the status.
 */
import { type RouterNodeStatus } from '@secagg/client';
import { getVerdict } from '@secagg/conditions/verdict';
import { type RouterNodeMetrics } from '@secagg/metrics';

type Metrics = Pick<RouterNodeMetrics, 'nodeWell' | 'namesMismatched' | 'differencesFromFleet'>;
type Status = Pick<RouterNodeStatus, 'due' | 'below_fleet' | 'slower_than_fleet'>;

/** Scrapes within this interval share one status, because building it occupies the worker that serves the send slot. */
const MAX_AGE_MS = 10_000;

export function showVerdict(metrics: Metrics, status: Status): void {
  const { due = [] } = status;
  metrics.nodeWell(getVerdict(due) === 'well');
  metrics.namesMismatched(due.some(({ reason, severity }) => reason === 'names_unlisted' && severity !== 'note'));
  metrics.differencesFromFleet(status);
}

export class VerdictGauge {
  private updatedAtMs = -Infinity;
  private pending: Promise<void> | undefined;

  constructor(
    private readonly metrics: Metrics,
    private readonly now: () => number,
  ) {}

  async refresh(buildStatus: () => Promise<Status>): Promise<void> {
    // The age is negative if the clock has been set back.
    const ageMs = this.now() - this.updatedAtMs;
    if (ageMs >= 0 && ageMs < MAX_AGE_MS) return;
    this.pending ??= this.update(buildStatus).finally(() => (this.pending = undefined));
    await this.pending;
  }

  private async update(buildStatus: () => Promise<Status>): Promise<void> {
    try {
      showVerdict(this.metrics, await buildStatus());
    } catch {
      // The scrape still succeeds, and `GET /v1/status` reports the error.
      this.metrics.nodeWell(false);
    }
    this.updatedAtMs = this.now();
  }
}
