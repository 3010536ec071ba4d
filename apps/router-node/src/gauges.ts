import { type PublishedSignal, signalSummary } from '@secagg/client';
import { secondsLeft } from '@secagg/protocol';
import { selectExportedPairs } from './beliefs/exported-pairs';
import { type Router } from './rounds/router';

/** Updates the metrics that no event drives, whenever they are scraped. */
export class Gauges {
  /** The round of the signal that the metrics show, so that each signal is parsed only once. */
  private round: number | undefined;
  /** The entity tag of the priors that the metrics show. */
  private priorsTag: string | undefined;

  constructor(private readonly router: Router) {}

  async refresh(): Promise<void> {
    const { fleet, contact, metrics, context, now } = this.router;
    const { known } = fleet;
    if (known) metrics.expiresIn(secondsLeft(known, context.identity.id, now()));
    metrics.coordinatorContact(contact.reachable, contact.clockOffsetSeconds);
    this.showSignal();
    this.showRouting();
    this.showUsage();
    this.showPriors();
    await this.showObservations();
  }

  private showSignal(): void {
    const { store, config, metrics } = this.router;
    const latest = store.aggregates.latest(config.cluster);
    if (!latest || latest.round === this.round) return;
    this.round = latest.round;
    metrics.signalServed(config.cluster, signalSummary(JSON.parse(latest.json) as PublishedSignal));
  }

  private showRouting(): void {
    const { routing, values, metrics } = this.router;
    const status = routing.getStatus();
    const listed = values.listModels();
    metrics.routingState({
      models: status.models.map(({ model, cause, affected_callers: affectedCallers }) => ({
        model: listed.has(model) ? model : undefined,
        cause,
        affectedCallers,
      })),
      decisions: status.decisions,
      conversationSwitches: status.conversation_switches,
      lateReports: status.late_reports,
    });
  }

  private showUsage(): void {
    const { routing, values, aliases, metrics } = this.router;
    const { requests, ...scores } = routing.usage.counters;
    const { cost, quality } = routing.usage.report('day');
    const listed = values.listModels();
    metrics.routingUsage({
      requests: [...requests].map(([candidate, count]) => {
        const model = aliases.model(candidate);
        return { model: listed.has(model) ? model : undefined, count };
      }),
      ...scores,
      cost,
      quality,
    });
  }

  private showPriors(): void {
    const served = this.router.priors.current?.private;
    if (!served || served.etag === this.priorsTag) return;
    this.priorsTag = served.etag;
    this.router.metrics.pairEstimates(selectExportedPairs(served.pack.priors));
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
