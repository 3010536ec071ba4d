/** The routing feature on the observation store's thread: it reads reports, stores statistics and computes priors. */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type WorkerFeature, type WorkerHost } from '@secagg/node-feature/worker';
import { roundKey } from '@secagg/protocol';
import { type OutageFailures } from '@secagg/routing';
import { type ComparedScore } from '@secagg/routing/internal';
import { type OwnComparison, type PoolableRound, selectCompatible } from '@secagg/schema/internal';
import {
  type HistoryRequest,
  PriorCalculator,
  type PriorsRequest,
  type ProvisionalRequest,
} from './beliefs/prior-calculator';
import { compareWithOthers } from './own-values/compare-with-others';
import { type LowerModel } from './own-values/conditions';
import { COMPARED_ROUNDS, listLowerModels } from './own-values/lower-models';
import { computeOwnSuccess } from './own-values/own-success';
import { cachePerRound } from './own-values/round-cache';
import { listSlowerPairs, type SlowerPair } from './own-values/slower-pairs';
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

export function openRouting(host: WorkerHost, settings: Settings) {
  const tables = new RequestTables(host, Math.max(1, Math.floor(settings.priorHalfLifeHours / SPANS)) * HOUR_MS);
  const { own, compared, keyLimit } = tables;
  const priors = new PriorCalculator(own, host.listRounds);
  const listRecent = (count: number) =>
    selectCompatible(host.listRounds().rounds.slice(0, count)) as (PoolableRound & KnownRound)[];
  // The feature stores no part for signals, because the priors would subtract it without having its requests.
  const readPart = (known: KnownRound): Float64Array | undefined =>
    known.isOurs ? (own.readPart(roundKey(known.cluster, known.round)) ?? host.readContribution(known)) : undefined;
  const listKnown = () => host.listRounds().rounds;
  const ownSuccess = cachePerRound(listKnown, (count) => computeOwnSuccess(listRecent(count), readPart));
  const lowerModels = cachePerRound(listKnown, (count) => listLowerModels(listRecent(count), readPart));
  const slowerPairs = cachePerRound(listKnown, (count) => listSlowerPairs(listRecent(count), readPart));
  return {
    jobs: {
      priors: (request?: PriorsRequest) => priors.part(request),
      provisionalPriors: (request: ProvisionalRequest) => priors.computeProvisional(request),
      history: (request: HistoryRequest) => priors.history(request),
      compareWithOthers({ model, rounds }: { model: string; rounds: number }): OwnComparison {
        return compareWithOthers(model, listRecent(rounds), readPart);
      },
      listLowerModels: (): LowerModel[] => lowerModels.read(COMPARED_ROUNDS),
      listSlowerPairs: (): SlowerPair[] => slowerPairs.read(COMPARED_ROUNDS),
      readOwnSuccess: ownSuccess.read,
      removeOutageFailures: (failures: readonly OutageFailures[]) =>
        host.database.transaction(() => removeOutageFailures(own, failures)),
      ...createStateJobs(host),
    },
    readReport: readCallDetails,
    // Every joined score is committed by now, because a transaction never spans an `await`.
    summarise: (rows) => ({ feedback: collectFeedback(rows), compared: compared.drain() }),
    apply: (event) => tables.apply(event),
    deleteExpiredChunk(nowMs) {
      // If no further round arrives, the cached values must still expire with the node's parts.
      ownSuccess.clear();
      lowerModels.clear();
      slowerPairs.clear();
      dropExpiredUsage(host, nowMs);
      // Statistics outlive the age limit, because priors fall back on them if no newer reports arrive.
      if (own.dropOlder(nowMs - 4 * settings.priorAgeLimitHours * HOUR_MS)) keyLimit.reset();
      return compared.deleteExpiredChunk(nowMs - settings.requestWindowHours * HOUR_MS);
    },
    listKeysSince: (sinceMs) => own.listKeysSince(sinceMs),
  } satisfies WorkerFeature<CallDetails, RoutingSummary>;
}
