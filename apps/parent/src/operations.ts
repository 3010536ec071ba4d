/** The parent's HTTP operations. */
import { type ParentCohorts, parentCohortsSchema } from '@secagg/coordinator-api/parent/parent-client';
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { cbor, json, describeReply, signedCbor } from '@secagg/http/content';
import { type Logins } from '@secagg/http/logins';
import { getOpenApi } from '@secagg/http/openapi';
import { defineOperation, jsonReply, messageReply, noContent, type Operation } from '@secagg/http/operation';
import { integerText, roundParameters } from '@secagg/http/parameters';
import { getHealth, getMetrics, getReadiness, getStoreReadiness, hideDetails } from '@secagg/http/probes';
import { type ParentMetrics } from '@secagg/metrics/internal/create-metrics';
import { signTotal } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { SecaggError, type Signed } from '@secagg/schema';
import { fleetId, signedMessage } from '@secagg/schema/internal/messages/fields';
import { cohortRoundMessage, totalMessage } from '@secagg/schema/internal/messages/total';
import { type NotReady } from '@secagg/schema/internal/readiness';
import { LRUCache } from 'lru-cache';
import { type Cohort } from './cohort';
import { cohortLeftOut, storeUnwritable, toNotReady } from './conditions';
import { type ParentStore } from './store';

/** @param logins The readers, if the parent requires a token. */
export function createOperations(
  identity: Identity,
  store: ParentStore,
  cohorts: readonly Cohort[],
  metrics: ParentMetrics,
  logins?: Logins,
  tasks?: Pick<BackgroundTasks, 'listConditions'>,
): Operation[] {
  // Include former cohorts whose rounds are still stored.
  const fleets = new Set([...store.fleets(), ...cohorts.map(({ config }) => config.fleet)]);
  const totals = new SignedTotals((totalMs, without) => signTotal(identity, totalMs, store.getSums(totalMs, without)));
  const operations = [
    defineOperation({
      id: 'get-total',
      path: '/v1/totals',
      summary: 'Get the first signed total after a given time',
      query: {
        after: integerText(0, Number.MAX_SAFE_INTEGER)
          .default(0)
          .describe("The `closed_ms` of the caller's latest total."),
        without: fleetId.default('').describe("A fleet whose rounds to exclude, normally the caller's own."),
      },
      replies: { 200: describeReply(signedCbor(totalMessage), 'The signed total'), 204: 'No later total exists yet' },
      async handle({ query: { after, without: fleet } }) {
        // Callers from outside the cohorts all get the same total, so they share a cache entry.
        const without = fleets.has(fleet) ? fleet : '';
        const found = store.nextTotal(after, without);
        return found === undefined ? noContent : messageReply(signedMessage, totals.get(found, without));
      },
    }),
    defineOperation({
      id: 'get-cohorts',
      path: '/v1/cohorts',
      summary: "List each cohort's latest stored round, and any problem that excludes it from the totals",
      replies: { 200: describeReply(json(parentCohortsSchema), 'The cohorts') },
      handle: async () =>
        jsonReply({
          cohorts: cohorts.map(({ config: { fleet, cluster }, newest, problem }) => ({
            fleet,
            cluster,
            round: newest?.round ?? null,
            taken_at: newest ? new Date(newest.takenMs).toISOString() : null,
            problem: problem ?? null,
          })),
          failing_tasks: tasks?.listConditions('operator').map(toNotReady) ?? [],
        } satisfies ParentCohorts),
    }),
    defineOperation({
      id: 'get-cohort-round',
      path: '/v1/fleets/:fleet/clusters/:cluster/rounds/:round',
      params: { fleet: fleetId, ...roundParameters },
      summary: 'Get the proof for a round that is included in a total',
      replies: {
        200: describeReply(cbor(cohortRoundMessage), "The proof, verifiable with the fleet authority's public key"),
        404: 'The round was never stored, or has expired',
      },
      async handle({ params: { fleet, cluster, round } }) {
        const proof = store.proof(fleet, cluster, round);
        if (!proof)
          throw new SecaggError('not_found', 'the round was never stored, or is past its retention period', { round });
        return messageReply(cohortRoundMessage, proof);
      },
    }),
    getHealth('alive'),
    getReadiness('Check that all cohorts are reachable and that their rounds verify', {}, async (call) => {
      const problems = listProblems(store, cohorts);
      if (!logins || logins.known(call.headers)) return { reasons: problems, also: {} };
      return { reasons: hideDetails(problems, "to see the details, send the parent's token"), also: {} };
    }),
    getStoreReadiness('Check that rounds can be stored', 'The store is not writable', () => storeProblems(store)),
    getMetrics(metrics, () => {
      for (const { config, newest } of cohorts) if (newest) metrics.lastRound(config.cluster, newest.takenMs);
      metrics.notReady(new Set(listProblems(store, cohorts).map(({ reason }) => reason)));
    }),
  ];
  return [...operations, getOpenApi('Secagg parent', operations)];
}

export const listProblems = (store: ParentStore, cohorts: readonly Cohort[]): NotReady[] =>
  storeProblems(store).concat(notReady(cohorts));

/** Lists the cohorts that have problems. Totals are still produced without them. */
const notReady = (cohorts: readonly Cohort[]): NotReady[] =>
  cohorts.flatMap(({ config: { fleet }, problem }) =>
    problem === undefined ? [] : toNotReady(cohortLeftOut({ fleet, cause: problem })),
  );

export function storeProblems(store: ParentStore): NotReady[] {
  try {
    store.check();
    return [];
  } catch (error) {
    return [toNotReady(storeUnwritable({ cause: error instanceof Error ? error.message : 'unknown error' }))];
  }
}

const MAX_CACHE_BYTES = 128 * 1024 * 1024;

/**
 * An LRU cache of signed totals. Every node requests the latest total without its own fleet. The cache is bounded by
 * size, because any client can request any combination of total and excluded fleet.
 */
export class SignedTotals {
  private readonly cache: LRUCache<string, Signed>;

  constructor(
    private readonly sign: (totalMs: number, without: string) => Signed,
    maxBytes = MAX_CACHE_BYTES,
  ) {
    this.cache = new LRUCache({ maxSize: maxBytes, sizeCalculation: ({ body }) => body.length });
  }

  get(totalMs: number, without: string): Signed {
    const key = `${totalMs}/${without}`;
    const total = this.cache.get(key) ?? this.sign(totalMs, without);
    this.cache.set(key, total);
    return total;
  }
}
