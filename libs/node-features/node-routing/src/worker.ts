/** The routing feature on the observation store's thread: it reads reports, stores statistics and computes priors. */
import { type WorkerFeature, type WorkerHost } from '@secagg/node-feature/worker';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type OutageFailures } from '@secagg/routing';
import { type ComparedScore } from '@secagg/routing/internal/report/gain-totals';
import {
  type HistoryRequest,
  PriorCalculator,
  type PriorsRequest,
  type ProvisionalRequest,
} from './beliefs/prior-calculator';
import { type CallDetails, readCallDetails } from './reports/call-details';
import { collectFeedback, type RoutingFeedback } from './reports/feedback';
import { HOUR_MS } from './retention-limits';
import { removeOutageFailures } from './store/outage-removal';
import { RequestTables } from './store/request-tables';
import { createStateJobs, dropExpiredUsage } from './store/saved-state';

/** The number of time buckets per half-life. Requests are dated at their bucket's midpoint, an error of at most 3%. */
const SPANS = 12;

type Settings = Readonly<Record<'priorHalfLifeHours' | 'priorAgeLimitHours' | 'requestWindowHours', number>>;

export interface RoutingSummary {
  readonly feedback: RoutingFeedback | undefined;
  readonly compared: readonly ComparedScore[];
}

interface RoutingWorker extends WorkerFeature<CallDetails, RoutingSummary> {
  /**
   * Returns the node's part of a round, which routing stores for the priors. It stores no part for signals, because the
   * priors would subtract it without having its requests.
   */
  readonly readPart: WorkerHost['readContribution'];
}

export function openRouting(host: WorkerHost, settings: Settings) {
  const tables = new RequestTables(host, Math.max(1, Math.floor(settings.priorHalfLifeHours / SPANS)) * HOUR_MS);
  const { own, compared, keyLimit } = tables;
  const priors = new PriorCalculator(own, host.listRounds);
  return {
    jobs: {
      priors: (request?: PriorsRequest) => priors.part(request),
      provisionalPriors: (request: ProvisionalRequest) => priors.computeProvisional(request),
      history: (request: HistoryRequest) => priors.history(request),
      removeOutageFailures: (failures: readonly OutageFailures[]) =>
        host.database.transaction(() => removeOutageFailures(own, failures)),
      ...createStateJobs(host),
    },
    readReport: readCallDetails,
    // Every joined score is committed by now, because a transaction never spans an `await`.
    summarise: (rows) => ({ feedback: collectFeedback(rows), compared: compared.drain() }),
    apply: (event) => tables.apply(event),
    deleteExpiredChunk(nowMs) {
      dropExpiredUsage(host, nowMs);
      // Statistics outlive the age limit, because priors fall back on them if no newer reports arrive.
      if (own.dropOlder(nowMs - 4 * settings.priorAgeLimitHours * HOUR_MS)) keyLimit.reset();
      return compared.deleteExpiredChunk(nowMs - settings.requestWindowHours * HOUR_MS);
    },
    listKeysSince: (sinceMs) => own.listKeysSince(sinceMs),
    readPart: ({ cluster, round }) => own.readPart(roundKey(cluster, round)),
  } satisfies RoutingWorker;
}
