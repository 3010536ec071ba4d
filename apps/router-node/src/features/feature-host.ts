/** Gives a feature its view of the core, which excludes the keys, the stores and the coordinator. */
import { type FeatureHost, type RemoteJobs, type TotalStore } from '@secagg/node-feature/main';
import { TOTALS } from '@secagg/schema/internal';
import { type Config } from '../config';
import { CallTags } from '../worker/ingest/call-tags';
import { type RouterParts } from '../rounds/router-parts';
import { drawUniform } from '../secrets/secret-random';
import { requesterHash } from '../store/observations/rows/requester-hash';

export function createFeatureHost<Jobs>(router: RouterParts, feature: string): FeatureHost<Config, Jobs> {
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

export const createTotalStore = ({ config, store, roundFeed, now }: RouterParts): TotalStore => ({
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
