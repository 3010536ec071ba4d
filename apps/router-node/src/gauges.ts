import { type PublishedSignal, signalSummary } from '@secagg/client';
import { type Prior } from '@secagg/priors';
import { secondsLeft } from '@secagg/protocol';
import { selectExportedPairs } from './beliefs/exported-pairs';
import { type Router } from './rounds/router';

/** Updates the metrics that no event drives, whenever they are scraped. */
export class Gauges {
  /** The round of the signal that the metrics show, so that each signal is parsed only once. */
  private round: number | undefined;
  /** Identifies the priors and the labels that the metrics show. */
  private priorsTag: string | undefined;

  constructor(private readonly router: Router) {}

  async refresh(): Promise<void> {
    const { config, fleet, contact, metrics, context, now } = this.router;
    const { known } = fleet;
    if (known) metrics.expiresIn(secondsLeft(known, context.identity.id, now()));
    if (!config.standalone) metrics.coordinatorContact(contact.reachable, contact.clockOffsetSeconds);
    this.showSignal();
    const listed = this.listModels();
    this.showRouting(listed);
    this.showUsage(listed);
    this.showPriors(listed);
    await this.showObservations();
  }

  /**
   * Returns the models that may become labels. A standalone node has no catalogue, so it lists the models that it has
   * selected. The gateway offers those as candidates, whereas a report can contain any name that a caller has sent.
   */
  private listModels(): Set<string> {
    const { config, values, routing, aliases } = this.router;
    if (!config.standalone) return values.listModels();
    return new Set([...routing.usage.counters.requests.keys()].filter(Boolean).map((model) => aliases.model(model)));
  }

  private showSignal(): void {
    const { store, config, metrics } = this.router;
    const latest = store.aggregates.latest(config.cluster);
    if (!latest || latest.round === this.round) return;
    this.round = latest.round;
    metrics.signalServed(config.cluster, signalSummary(JSON.parse(latest.json) as PublishedSignal));
  }

  private showRouting(listed: ReadonlySet<string>): void {
    const { routing, metrics } = this.router;
    const status = routing.getStatus();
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

  private showUsage(listed: ReadonlySet<string>): void {
    const { routing, aliases, metrics } = this.router;
    const { requests, ...scores } = routing.usage.counters;
    const { cost, quality } = routing.usage.report('day');
    metrics.routingUsage({
      requests: [...requests].map(([candidate, count]) => {
        const model = aliases.model(candidate);
        return { model: listed.has(model) ? model : undefined, count };
      }),
      ...scores,
      cost: cost?.requests ? cost : null,
      quality,
    });
  }

  private showPriors(listed: ReadonlySet<string>): void {
    const { priors, config, aliases, metrics } = this.router;
    const served = priors.current?.private;
    const tag = `${served?.etag} ${listed.size}`;
    if (!served || tag === this.priorsTag) return;
    this.priorsTag = tag;
    const tasks = [config.defaultTask, ...config.foundTasks].map((task) => aliases.task(task));
    const isOwnPair = ({ model, task }: Prior) => listed.has(model) && tasks.includes(task);
    metrics.pairEstimates(selectExportedPairs(served.pack.priors, config.standalone ? isOwnPair : undefined));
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
