/** Remembers the latest rejected request for `/metrics`, so that the status can explain how to restore a scraper. */
import { type Actor, type Condition } from '@secagg/conditions/condition';
import { scrapeRejected } from './monitor-conditions';
import { adviseOnScrapes, type MonitorSettings } from './monitor-token';

/** Exceeds five minutes, the longest interval at which Prometheus's series stay current. */
const NOTE_MS = 600_000;

export class RejectedScrapes {
  private lastMs = -Infinity;

  constructor(
    private readonly settings: MonitorSettings,
    private readonly now: () => number,
  ) {}

  record(): void {
    this.lastMs = this.now();
  }

  listConditions(owner: Actor): Condition[] {
    // Use the absolute difference, so that the note also clears if the clock was set back.
    const isRecent = Math.abs(this.now() - this.lastMs) < NOTE_MS;
    return isRecent ? [scrapeRejected({ owner, advice: adviseOnScrapes(this.settings) })] : [];
  }
}
