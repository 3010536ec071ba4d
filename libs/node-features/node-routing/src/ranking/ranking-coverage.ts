/** Detects gateways that report routed requests without their ranking id, which the node mistakes for named calls. */
import { type Condition } from '@secagg/conditions/condition';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { routedWithoutRankingId } from '../conditions';

const PERIOD_MS = HOUR_MS;
/** Requests that are in progress, cancelled or answered from a cache have no report either, so allow for some. */
const TOLERATED_RANKINGS = 20;
const TOLERATED_SHARE = 0.25;

const createCounts = () => ({ rankings: 0, withId: 0, withoutId: 0 });

export class RankingCoverage {
  private current = createCounts();
  private previous = createCounts();
  private period = 0;

  constructor(private readonly now: () => number) {}

  addRanking(): void {
    this.advance().rankings += 1;
  }

  addReports({ withId, withoutId }: { readonly withId: number; readonly withoutId: number }): void {
    const counts = this.advance();
    counts.withId += withId;
    counts.withoutId += withoutId;
  }

  /** Evaluates the current and the previous hour. */
  listWarnings(): Condition[] {
    const current = this.advance();
    const [rankings, withId, withoutId] = (['rankings', 'withId', 'withoutId'] as const).map(
      (name) => current[name] + this.previous[name],
    );
    const tolerated = withId === 0 ? 0 : Math.max(TOLERATED_RANKINGS, TOLERATED_SHARE * rankings);
    return Math.min(rankings - withId, withoutId) > tolerated ? [routedWithoutRankingId()] : [];
  }

  private advance(): ReturnType<typeof createCounts> {
    const period = Math.floor(this.now() / PERIOD_MS);
    if (period !== this.period) {
      this.previous = period === this.period + 1 ? this.current : createCounts();
      this.current = createCounts();
      this.period = period;
    }
    return this.current;
  }
}
