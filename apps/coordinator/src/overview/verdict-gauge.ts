/** Exports the overview's verdict, so that a problem needs no metric or alert of its own. */
import { getVerdict } from '@secagg/conditions/verdict';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { type CoordinatorMetrics } from '@secagg/metrics';

/** If the overview takes longer, the earlier verdict no longer counts. */
const MAX_REFRESH_MS = 60_000;

export class VerdictGauge {
  /** When the refresh in progress started, on the monotonic clock. */
  private startedAtMs: number | undefined;

  constructor(private readonly metrics: Pick<CoordinatorMetrics, 'coordinatorWell'>) {}

  /** Updates the gauge for the next scrape, because the overview reads the store, and a scrape must not wait for it. */
  refreshInBackground(listProblems: () => Promise<readonly Pick<Due, 'severity'>[]>): void {
    if (this.startedAtMs !== undefined) {
      if (performance.now() - this.startedAtMs > MAX_REFRESH_MS) this.metrics.coordinatorWell(false);
      return;
    }
    this.startedAtMs = performance.now();
    void listProblems()
      .then(
        (problems) => getVerdict(problems) === 'well',
        // `GET /v1/overview` reports the error.
        () => false,
      )
      .then((isWell) => {
        this.metrics.coordinatorWell(isWell);
        this.startedAtMs = undefined;
      });
  }
}
