/** Applies the core's events to the tables in which routing records the gateway's requests. */
import { type ScoredRequest } from '@secagg/node-feature/core-types';
import { type AddedRequest, type StoreEvent, type WorkerHost } from '@secagg/node-feature/worker';
import { addStatistics, noOwnStatistics, type OwnStatistics, statisticsOf } from '@secagg/priors';
import { scored } from '@secagg/priors/internal/evidence';
import { type RewardObservation } from '@secagg/schema';
import { ANONYMOUS, type CallerParts } from './caller-parts';
import { ComparedRequests } from './compared-requests';
import { OwnKeyLimit } from './own-key-limit';
import { OwnRequests } from './own-requests';

export class RequestTables {
  readonly own: OwnRequests;
  readonly keyLimit: OwnKeyLimit;
  readonly compared: ComparedRequests;

  constructor(
    { database, seal, catalogue, readTicket }: Omit<WorkerHost, 'listRounds' | 'readContribution'>,
    spanMs?: number,
  ) {
    this.own = new OwnRequests(database, seal, spanMs);
    this.keyLimit = new OwnKeyLimit(this.own, catalogue);
    this.compared = new ComparedRequests(database, seal, readTicket);
  }

  apply(event: StoreEvent): void {
    const { own, keyLimit, compared } = this;
    switch (event.kind) {
      case 'added':
        return this.add(event.requests, event.nowMs);
      case 'routed':
        return compared.add(event.observation, event.id, event.nowMs);
      case 'scored':
        if (event.request) this.amend(event.request, scored(event.request.before, event.quality));
        return compared.score(event.id, event.quality);
      case 'withdrawn':
        return this.withdraw(event.request, event.observation);
      case 'corrected':
        return this.amend(event.request, addStatistics(statisticsOf(event.after), statisticsOf(event.before), -1));
      case 'moved':
        return compared.move(event.from, event.to);
      case 'contributed':
        return own.putPart(event.roundKey, event.vector, event.nowMs);
      case 'returned':
        return own.removePart(event.roundKey);
      case 'renamed':
        own.rename(event.getNewKey);
        return keyLimit.reset();
      case 'cleared':
        own.clear();
        return keyLimit.reset();
      case 'committed':
        return compared.commit();
      case 'rolledBack':
        compared.rollBack();
        return keyLimit.reset();
      case 'catalogueChanged':
        return keyLimit.reset();
    }
  }

  private add(requests: readonly AddedRequest[], nowMs: number): void {
    const statistics = new Map<string, CallerParts>();
    for (const { id, key, caller, observation, outputTokens } of requests) {
      const added = statisticsOf(outputTokens ? { ...observation, output_tokens: outputTokens } : observation);
      const parts = statistics.get(key) ?? new Map<string, OwnStatistics>();
      const part = caller ?? ANONYMOUS;
      statistics.set(key, parts.set(part, addStatistics(parts.get(part) ?? noOwnStatistics, added)));
      this.compared.add(observation, id, nowMs);
    }
    for (const [key, parts] of this.keyLimit.admit(statistics)) this.own.addByCaller(key, parts, nowMs);
  }

  /** Without the observation, only the score can be subtracted. */
  private withdraw(request: ScoredRequest, observation: RewardObservation | undefined): void {
    const score = request.before === undefined ? undefined : scored(undefined, request.before);
    const counted = observation ? statisticsOf(observation) : score;
    if (counted) this.amend(request, addStatistics(noOwnStatistics, counted, -1));
  }

  private amend({ key, receivedAtMs, caller }: Omit<ScoredRequest, 'before'>, change: OwnStatistics): void {
    this.own.amend(key, change, receivedAtMs, caller);
  }
}
