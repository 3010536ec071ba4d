import { type PublishedSignal, signalSummary } from '@secagg/client';
import { secondsLeft } from '@secagg/protocol';
import { type Router } from '../rounds/router';

/** Updates the metrics that no event drives, whenever they are scraped. */
export class Gauges {
  /** The round of the signal that the metrics show, so that each signal is parsed only once. */
  private round: number | undefined;

  constructor(private readonly router: Router) {}

  async refresh(): Promise<void> {
    const { config, fleet, contact, metrics, context, now } = this.router;
    const { known } = fleet;
    if (known) metrics.expiresIn(secondsLeft(known, context.identity.id, now()));
    if (!config.standalone) metrics.coordinatorContact(contact.reachable, contact.clockOffsetSeconds);
    this.showSignal();
    await Promise.all([this.showObservations(), this.router.signals.refresh()]);
  }

  private showSignal(): void {
    const { store, config, metrics } = this.router;
    const latest = store.aggregates.latest(config.cluster);
    if (!latest || latest.round === this.round) return;
    this.round = latest.round;
    metrics.signalServed(config.cluster, signalSummary(JSON.parse(latest.json) as PublishedSignal));
  }

  private async showObservations(): Promise<void> {
    const { observations, metrics } = this.router;
    const { names, taken, unlistedSkipped, expired } = await observations.status();
    const { catalogue, listed, unlisted } = names;
    metrics.observationsHeld({
      waiting: catalogue === null ? { unknown: listed + unlisted } : { listed, unlisted },
      taken,
      dropped: { unlisted: unlistedSkipped, expired },
    });
  }
}
