/** Detects that a node loses a large share of its recent reports. */
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';

/** Reports by cause, such as `invalid: success`. */
type Causes = ReadonlyMap<string, number>;

export interface Losses {
  /** The number of recent reports. */
  readonly reports: number;
  readonly lost: number;
  /** The causes, most frequent first. */
  readonly causes: readonly string[];
}

interface Batch {
  readonly atMs: number;
  readonly reports: number;
  readonly lost: number;
  readonly causes: Causes;
}

/** A finding needs at least this fraction of the reports, and at least `MIN_REPORTS` reports. */
export const MIN_SHARE = 0.1;
export const MIN_REPORTS = 20;
/** The window counts reports instead of seconds, so that it suits both a quiet and a busy gateway. */
const WINDOW_REPORTS = 100;
const MAX_AGE_MS = DAY_MS;
/** Senders flush their batches every few seconds. */
const RECURRENCE_MS = MINUTE_MS;
const MAX_BATCHES = 1000;

export class RecentLosses {
  /** The latest batch comes last. */
  private readonly batches: Batch[] = [];

  constructor(private readonly now: () => number) {}

  /** @param reports the size of the batch, including the lost reports */
  add(reports: number, causes: Causes): void {
    if (reports === 0) return;
    const lost = [...causes.values()].reduce((sum, count) => sum + count, 0);
    this.batches.push({ atMs: this.now(), reports, lost, causes });
    if (this.batches.length > MAX_BATCHES) this.batches.shift();
  }

  find(): Losses | undefined {
    const latest = summarise(this.listSince(MAX_AGE_MS), WINDOW_REPORTS);
    if (latest) return latest;
    // If a broken and a working sender alternate, each batch of the working one can fill the whole window.
    const minute = this.listSince(RECURRENCE_MS);
    const episodes = minute.filter(({ lost }, index) => lost > 0 && !minute[index + 1]?.lost);
    return episodes.length > 1 ? summarise(minute, Infinity) : undefined;
  }

  /** Lists the latest batch first. The age is absolute, so that batches also expire if the clock was set back. */
  private listSince(ageMs: number): Batch[] {
    const nowMs = this.now();
    return this.batches.filter(({ atMs }) => Math.abs(nowMs - atMs) < ageMs).reverse();
  }
}

/** Adds up the first `limit` reports. A batch that crosses the limit counts in proportion. */
function summarise(batches: readonly Batch[], limit: number): Losses | undefined {
  const byCause = new Map<string, number>();
  let reports = 0;
  let lost = 0;
  for (const batch of batches) {
    const included = Math.min(batch.reports, limit - reports);
    if (included === 0) break;
    reports += included;
    lost += (batch.lost * included) / batch.reports;
    for (const [cause, count] of batch.causes)
      byCause.set(cause, (byCause.get(cause) ?? 0) + (count * included) / batch.reports);
  }
  if (reports < MIN_REPORTS || lost / reports < MIN_SHARE) return undefined;
  const causes = [...byCause].sort(([, a], [, b]) => b - a).map(([cause]) => cause);
  return { reports, lost: Math.round(lost), causes };
}
