/** Gives a feature its view of the core, which excludes the keys, the stores and the coordinator. */
import { type Names } from '@secagg/gateway-formats/names';
import { type FeatureHost, type RemoteJobs, type TotalStore } from '@secagg/node-feature/main';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { type Config } from '../config';
import { type ValueLog } from '../ingest/values';
import { type Node } from '../node';
import { type PeriodService } from '../rounds/period-service';
import { type RoundFeed } from '../rounds/round-feed';
import { type RoundMembers } from '../rounds/round-members';
import { type TrialService } from '../rounds/trial-service';
import { type RouterStore } from '../store/router/router-store';
import { CallTags } from '../worker/ingest/call-tags';
import { drawUniform } from '../secrets/secret-random';
import { requesterHash } from '../store/observations/rows/requester-hash';
import { type ObservationStore } from '../worker/observation-store';

export interface FeatureHostParts
  extends
    TotalStoreParts,
    Pick<Node, 'aliases' | 'context' | 'environment' | 'fleet' | 'log' | 'metrics' | 'random' | 'tasks' | 'warnings'> {
  readonly names: Names;
  readonly observations: ObservationStore;
  readonly periods: PeriodService;
  readonly roundMembers: RoundMembers;
  readonly trial: TrialService;
  readonly values: ValueLog;
}

export function createFeatureHost<Jobs>(router: FeatureHostParts, feature: string): FeatureHost<Config, Jobs> {
  const { config, log, metrics, warnings, tasks, aliases, names, trial, now, random, observations, store } = router;
  const services = { config, log, metrics, warnings, tasks, aliases, names, trial, now, random, drawUniform };
  return {
    ...services,
    jobs: new Proxy({} as RemoteJobs<Jobs>, {
      get: (_, job: string) => (argument: unknown) => observations.runFeatureJob([feature, job, argument]),
    }),
    hashCaller: requesterHash(router.context.identity.secretKey),
    createCallTag: new CallTags(router.context.identity.secretKey).create,
    getFleet: () => (store.journal.hasBegun ? store.journal.state.view.fleet : undefined),
    waitForFleet: async (signal) => (await router.fleet.untilKnown(signal)).fleet,
    environment: router.environment,
    totals: createTotalStore(router),
    listMissedRounds: () => [...router.roundFeed.missed],
    listMemberChanges: () => router.roundMembers.getHistory().changes,
    listModels: () => router.values.listModels(),
    hasSignedPairs: () => router.periods.pairs !== undefined,
  };
}

interface TotalStoreParts extends Pick<Node, 'config' | 'now'> {
  readonly roundFeed: RoundFeed;
  readonly store: RouterStore;
}

export const createTotalStore = ({ config, store, roundFeed, now }: TotalStoreParts): TotalStore => ({
  list: () => store.history.list(TOTALS),
  getCatalogue: () => store.history.newest(config.cluster)?.layout.keys,
  async add(given, rounds) {
    // Under any other name, a feature's data could steer the trial.
    const total = { ...given, cluster: TOTALS };
    await store.unlocked();
    store.transaction(() => {
      store.counted.add(total.round, rounds);
      store.history.put(total, now());
    });
    roundFeed.learn(total);
  },
});
