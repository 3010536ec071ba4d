/** The parent service: follows its cohorts, adds up their published sums, and serves the totals. */
import { join } from 'node:path';
import { CoordinatorClient, pause } from '@secagg/client';
import {
  createDataDirectory,
  failureFields,
  loops,
  type OnSignal,
  readIdentityFile,
  readStoredState,
  runService,
  type ServiceContext,
  settingName,
  startService,
} from '@secagg/host';
import { httpServers } from '@secagg/http';
import { createParentMetrics } from '@secagg/metrics';
import { SecaggError } from '@secagg/schema';
import { Cohort } from './cohort';
import { type Config, configSchema } from './config';
import { createOperations, listProblems } from './operations';
import { ParentStore } from './store';

/** How long shutdown waits for requests in progress. */
const STOP_GRACE_MS = 5000;

const readIdentity = ({ id, identityKeyFile, groupAccess }: Config) =>
  readIdentityFile(settingName('identityKeyFile'), identityKeyFile, id, undefined, groupAccess);

async function open({ config, logger: log, start }: ServiceContext<Config>) {
  const { id, dataDir, groupAccess, totalEveryMs, totalRetentionMs } = config;
  const { secretKey } = readIdentity(config);
  createDataDirectory(settingName('dataDir'), dataDir);
  const store = await readStoredState(join(dataDir, 'parent.db'), async () => ParentStore.open(dataDir, groupAccess));
  const metrics = createParentMetrics();
  const onRejected = ({ code }: SecaggError) => metrics.messageRefused(code);
  const clients = config.cohorts.map(({ coordinatorUrl: url }) => new CoordinatorClient({ url }));
  const cohorts = clients.map(
    (client, i) => new Cohort(config.cohorts[i], { client, store, now: Date.now, log, onRejected }),
  );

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

  const { face, monitors } = httpServers(createOperations({ id, secretKey }, store, cohorts, metrics), config, {
    closing: new AbortController(),
    graceMs: STOP_GRACE_MS,
    log,
    metrics,
    largestBodyBytes: 0,
  });
  await start({ stop: () => store.close() }, { stop: () => Promise.all(clients.map((client) => client.close())) });
  await start(face, monitors, loops([addUp, ...cohorts.map(({ follow }) => follow)]));
  const address = face.address();
  log.info({ ...address, cohorts: cohorts.length }, 'parent is listening');
  return { address, checkReadiness: () => listProblems(store, cohorts), methods: {} };
}

/** Runs the parent as a process. */
export const run = (onSignal: OnSignal): Promise<void> =>
  runService(
    {
      name: 'parent',
      description: 'Verifies and adds up the results that several fleets have published.',
      schema: configSchema,
      check: async (config) => readIdentity(config),
      start: (owner) => startService({ name: 'parent', schema: configSchema, open }, owner, {}),
      graceMs: () => STOP_GRACE_MS,
    },
    onSignal,
  );
