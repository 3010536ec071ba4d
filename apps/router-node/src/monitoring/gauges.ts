import { type PublishedSignal } from '@secagg/client';
import { signalSummary } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { secondsLeft } from '@secagg/protocol/internal/core/fleet/freshness';
import { measureLifetimes } from '@secagg/protocol/internal/core/fleet/lifetimes';
import { splitSignalKey } from '@secagg/schema';
import { listPublishedKeys, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type SignalService } from '../ingest/signal-service';
import { type Node } from '../node';
import { type BudgetGaugeParts, updateBudgetGauges } from '../rounds/budget';
import { readScheduleFacts, type ResultSchedule, type ScheduleSources } from '../rounds/result-schedule';
import { type StoreStatus } from '../worker/messages';

export interface GaugeSources
  extends BudgetGaugeParts, ScheduleSources, Pick<Node, 'certificates' | 'contact' | 'fleet'> {
  readonly schedule: ResultSchedule;
  readonly signals: SignalService;
}

/** Updates the metrics that no event drives, whenever they are scraped. */
export class Gauges {
  /** The round of the signal that the metrics show, so that each signal is parsed only once. */
  private shown: { readonly round: number; readonly timeMs: number } | undefined;

  constructor(private readonly router: GaugeSources) {}

  /** @param held the status of the store, which the verdict of the same scrape also uses */
  async refresh(held: Promise<StoreStatus>): Promise<void> {
    // Handle `held` first. If it rejected after another step had thrown, the unhandled rejection would stop the node.
    await Promise.all([held.then((status) => this.showObservations(status)), this.showRouter()]);
  }

  private async showRouter(): Promise<void> {
    const { config, fleet, contact, certificates, metrics, context, now } = this.router;
    const { known } = fleet;
    metrics.tlsExpiry(certificates.list(), now());
    if (known) {
      metrics.expiresIn(secondsLeft(known, context.identity.id, now()));
      metrics.lifetimes(measureLifetimes(known, context.identity.id, now()));
    }
    if (!config.standalone) metrics.coordinatorContact(contact.reachable, contact.clockOffsetSeconds);
    if (!config.standalone) this.showSchedule();
    if (!config.standalone && this.router.store.journal.hasBegun) updateBudgetGauges(this.router);
    this.showSignal();
    await this.router.signals.refresh();
  }

  private showSchedule(): void {
    const { config, metrics, schedule } = this.router;
    const facts = readScheduleFacts(this.router);
    metrics.resultOverdue(config.cluster, schedule.describe(facts).is_overdue);
    metrics.resultMaxAge(config.cluster, schedule.getMaxAgeMs(facts) / 1000);
  }

  private showSignal(): void {
    const { store, config, metrics, now } = this.router;
    const isCurrent = store.aggregates.latestRound(config.cluster) === this.shown?.round;
    const latest = isCurrent ? undefined : store.aggregates.latest(config.cluster);
    if (latest) {
      const stored = JSON.parse(latest.json) as PublishedSignal;
      metrics.signalServed(config.cluster, signalSummary(stored));
      this.showResult(serveSignal(stored, undefined, store.history.get(config.cluster, latest.round)));
      this.shown = { round: latest.round, timeMs: Date.parse(stored.signal.timestamp) };
    }
    if (this.shown) metrics.fleetResultAge(config.cluster, (now() - this.shown.timeMs) / 1000);
  }

  private showResult(served: PublishedSignal): void {
    const { config, metrics } = this.router;
    metrics.fleetResult(
      config.cluster,
      listPublishedKeys(served).map((key) => ({
        ...splitSignalKey(key),
        requests: served.details[key].unclamped.total_samples,
        spans: served.details[key].spans,
        read: (quantity) => readDisplayedValue(served, key, quantity),
      })),
    );
  }

  private showObservations(held: StoreStatus): void {
    const { metrics } = this.router;
    const { names, taken, unlistedSkipped, unlistedExpired, expired } = held;
    const { catalogue, listed, unlisted } = names;
    metrics.observationsHeld({
      waiting: catalogue === null ? { unknown: listed + unlisted } : { listed, unlisted },
      taken,
      dropped: { unlisted: unlistedSkipped + unlistedExpired, expired: expired - unlistedExpired },
    });
  }
}
