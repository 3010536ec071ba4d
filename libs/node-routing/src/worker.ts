/** The routing feature on the observation store's thread: it reads reports, stores statistics and computes priors. */
import { type WorkerFeature, type WorkerHost } from '@secagg/node-feature/worker';
import { type OutageFailures, type StoredUsage } from '@secagg/routing';
import { type ComparedScore } from '@secagg/routing/internal';
import { type HistoryRequest, PriorMaker, type PriorsRequest, type ProvisionalRequest } from './beliefs/prior-maker';
import { type CallDetails, readCallDetails } from './reports/call-details';
import { collectFeedback, type RoutingFeedback } from './reports/feedback';
import { HOUR_MS } from './retention-limits';
import { CostProfileTable } from './store/cost-profiles';
import { removeOutageFailures } from './store/outage-removal';
import { RequestTables } from './store/request-tables';
import { RoutingUsageTable } from './store/routing-usage';

/** The number of time buckets per half-life. Requests are dated at their bucket's midpoint, an error of at most 3%. */
const SPANS = 12;

type Settings = Readonly<Record<'priorHalfLifeHours' | 'priorAgeLimitHours' | 'requestWindowHours', number>>;

export interface RoutingSummary {
  readonly feedback: RoutingFeedback | undefined;
  readonly compared: readonly ComparedScore[];
}

export function openRouting(host: WorkerHost, settings: Settings) {
  const { database, seal } = host;
  const tables = new RequestTables(host, Math.max(1, Math.floor(settings.priorHalfLifeHours / SPANS)) * HOUR_MS);
  const { own, compared, keyLimit } = tables;
  const [usage, costs] = [new RoutingUsageTable(database, seal), new CostProfileTable(database, seal)];
  const priors = new PriorMaker(own, host.listRounds);
  return {
    jobs: {
      priors: (request?: PriorsRequest) => priors.part(request),
      provisionalPriors: (request: ProvisionalRequest) => priors.computeProvisional(request),
      history: (request: HistoryRequest) => priors.history(request),
      removeOutageFailures: (failures: readonly OutageFailures[]) =>
        database.transaction(() => removeOutageFailures(own, failures)),
      loadUsage: () => usage.list(),
      saveUsage: (hours: readonly StoredUsage[]) => usage.put(hours),
      loadCosts: () => costs.read(),
      saveCosts: (text: string) => costs.put(text),
    },
    readReport: readCallDetails,
    // Every joined score is committed by now, because a transaction never spans an `await`.
    summarise: (rows) => ({ feedback: collectFeedback(rows), compared: compared.drain() }),
    apply: (event) => tables.apply(event),
    dropSomeExpired(nowMs) {
      usage.dropExpired(nowMs);
      // Statistics outlive the age limit, because priors fall back on them if no newer reports arrive.
      if (own.dropOlder(nowMs - 4 * settings.priorAgeLimitHours * HOUR_MS)) keyLimit.reset();
      return compared.dropSomeExpired(nowMs - settings.requestWindowHours * HOUR_MS);
    },
    listKeysSince: (sinceMs) => own.listKeysSince(sinceMs),
  } satisfies WorkerFeature<CallDetails, RoutingSummary>;
}
