/** Exports the overview's verdict, so that a problem needs no metric or alert of its own. */
import { getVerdict } from '@secagg/conditions';
import { type Due } from '@secagg/coordinator-api';
import { type CoordinatorMetrics } from '@secagg/metrics';

type Problem = Pick<Due, 'reason' | 'severity'>;

/** Disregards the states that a healthy fleet passes through, in which the operator can only wait. */
function isWell(problems: readonly Problem[]): boolean {
  const isForming = problems.some(({ reason }) => reason === 'no_routers' || reason === 'fleet_forming');
  return isForming || getVerdict(problems.filter(({ reason }) => reason !== 'budget')) === 'well';
}

export class VerdictGauge {
  private isRefreshing = false;

  constructor(private readonly metrics: Pick<CoordinatorMetrics, 'coordinatorWell'>) {}

  /** Updates the gauge for the next scrape, because the overview reads the store, and a scrape must not wait for it. */
  refreshInBackground(listProblems: () => Promise<readonly Problem[]>): void {
    if (this.isRefreshing) return;
    this.isRefreshing = true;
    void listProblems()
      // `GET /v1/overview` reports the error.
      .then(isWell, () => false)
      .then((verdict) => {
        this.metrics.coordinatorWell(verdict);
        this.isRefreshing = false;
      });
  }
}
