/** The parent service: follows its cohorts, adds up their published sums, and serves the totals. */
import { join } from 'node:path';
import { CoordinatorClient, pause } from '@secagg/client';
import {
  failureFields,
  loops,
  createDataDirectory,
  type OnSignal,
  readIdentityFile,
  readStoredState,
  runService,
  type ServiceProcess,
  settingName,
  startParts,
} from '@secagg/host';
import { httpServers } from '@secagg/http';
import { createParentMetrics } from '@secagg/metrics';
import { SecaggError } from '@secagg/schema';
import { Cohort } from './cohort';
import { type Config, configSchema } from './config';
import { createOperations } from './operations';
import { ParentStore } from './store';

/** How long shutdown waits for requests in progress. */
const STOP_GRACE_MS = 5000;

async function start({ config, logger: log, exit: onFailure }: ServiceProcess<Config>) {
  const { id, identityKeyFile, dataDir, groupAccess, totalEveryMs, totalRetentionMs } = config;
  const { secretKey } = readIdentityFile(settingName('identityKeyFile'), identityKeyFile, id, undefined, groupAccess);
  createDataDirectory(settingName('dataDir'), dataDir);
  const store = await readStoredState(join(dataDir, 'parent.db'), async () => ParentStore.open(dataDir, groupAccess));
  const metrics = createParentMetrics();
  const cohorts = config.cohorts.map((cohort) => {
    const client = new CoordinatorClient({ url: cohort.coordinatorUrl });
    const onRejected = ({ code }: SecaggError) => metrics.messageRefused(code);
    return { client, cohort: new Cohort(cohort, { client, store, now: Date.now, log, onRejected }) };
  });

  /** Closes totals at each multiple of the interval. Rounds that arrive later go into the next total. */
  async function addUp(signal: AbortSignal): Promise<void> {
    for (;;) {
      await pause(totalEveryMs - (Date.now() % totalEveryMs), signal);
      try {
        const totals = store.closeTotals(Date.now());
        if (totals.length === 0) continue;
        store.release(Date.now(), totalRetentionMs);
        log.info({ totals: totals.length }, 'closed new totals');
      } catch (error) {
        if (!(error instanceof SecaggError) || error.code !== 'unavailable') throw error;
        log.error(failureFields(error), 'failed to update the totals; retrying at the next interval');
      }
    }
  }

  const followed = cohorts.map(({ cohort }) => cohort);
  const { face, monitors } = httpServers(createOperations({ id, secretKey }, store, followed, metrics), config, {
    closing: new AbortController(),
    graceMs: STOP_GRACE_MS,
    log,
    metrics,
    largestBodyBytes: 0,
  });
  const stop = await startParts([
    { name: 'database', stop: () => store.close() },
    { name: 'clients', stop: () => Promise.all(cohorts.map(({ client }) => client.close())) },
    face,
    monitors,
    loops([addUp, ...followed.map(({ follow }) => follow)], onFailure),
  ]);
  const address = face.address();
  log.info({ ...address, cohorts: cohorts.length }, 'parent is listening');
  return { close: stop };
}

/** Runs the parent as a process. */
export const run = (onSignal: OnSignal): Promise<void> =>
  runService(
    {
      name: 'parent',
      description: 'Verifies and adds up the results that several fleets have published.',
      schema: configSchema,
      check: async ({ id, identityKeyFile, groupAccess }) =>
        readIdentityFile(settingName('identityKeyFile'), identityKeyFile, id, undefined, groupAccess),
      start,
      graceMs: () => STOP_GRACE_MS,
    },
    onSignal,
  );
