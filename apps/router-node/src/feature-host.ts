/** Gives a feature its view of the core, which excludes the keys, the stores and the coordinator. */
import { type FeatureHost, type RemoteJobs } from '@secagg/node-feature/main';
import { type Config } from './config';
import { CallMarks } from './observations/call-marks';
import { type Router } from './rounds/router';
import { drawUniform } from './secret-random';
import { requesterHash } from './store/row-seal';

export function createFeatureHost<Jobs>(router: Router, feature: string): FeatureHost<Config, Jobs> {
  const { config, log, metrics, warnings, aliases, names, trial, now, random, observations, store } = router;
  const services = { config, log, metrics, warnings, aliases, names, trial, now, random, drawUniform };
  return {
    ...services,
    jobs: new Proxy({} as RemoteJobs<Jobs>, {
      get: (_, job: string) => (argument: unknown) => observations.runFeatureJob([feature, job, argument]),
    }),
    hashCaller: requesterHash(router.context.identity.secretKey),
    createCallMark: new CallMarks(router.context.identity.secretKey).create,
    getFleet: () => (store.journal.hasBegun ? store.journal.state.view.fleet : undefined),
    listModels: () => router.values.listModels(),
  };
}
