/**
 * The parent service: follows its cohorts, adds up their published sums, and serves the totals.
 *
 * It is a separate service, so that it does not compete with a coordinator's deadlines. It omits a node's own fleet
 * from that node's totals, because the node may lack some of those rounds. It offers no long polls, which would exhaust
 * its connections.
 */
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { readStoredState } from '@secagg/host/faults';
import { readIdentityFile } from '@secagg/host/identity-file';
import { readCoordinatorTrust } from '@secagg/host/installed-ca';
import { createDataDirectory, readTokenFile } from '@secagg/host/key-file';
import { loops } from '@secagg/host/parts';
import { hashToken } from '@secagg/host/public-files';
import { type OnSignal, runService } from '@secagg/host/run-service';
import { type Settings } from '@secagg/host/service-types';
import { settingName } from '@secagg/host/settings/setting';
import { type HostOptions, type ProcessContext, type ServiceContext, startService } from '@secagg/host/start-service';
import { Logins } from '@secagg/http/logins';
import { httpServers } from '@secagg/http/servers';
import { createParentMetrics } from '@secagg/metrics/internal/create-metrics';
import { findTermsConflict } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { type SecaggError } from '@secagg/schema';
import { Cohort } from './cohort';
import { type Config, configSchema } from './config';
import { createOperations, listProblems, storeProblems } from './operations';
import { ParentStore } from './store';

/** How long shutdown waits for requests in progress. */
const STOP_GRACE_MS = 5000;

const TOTALS_TASK = { name: 'totals', impact: 'nodes receive no new totals' };
const RETENTION_TASK = { name: 'retention', impact: 'expired totals are not deleted' };

const readIdentity = ({ id, identityKeyFile, groupAccess }: Config) =>
  readIdentityFile(settingName('identityKeyFile'), identityKeyFile, id, undefined, groupAccess);

/** Reads the token that the parent requires, and its login's token at each cohort. */
function readTokens({ tokenFile, cohorts, groupAccess }: Config): { own?: string; cohorts: (string | undefined)[] } {
  const read = (setting: string, file?: string): string | undefined =>
    file === undefined ? undefined : readTokenFile(setting, file, groupAccess);
  return {
    own: read(settingName('tokenFile'), tokenFile),
    cohorts: cohorts.map((cohort) => read(`the tokenFile of cohort ${cohort.fleet}`, cohort.tokenFile)),
  };
}

async function open({ config, logger: log, tasks, start, ownsProcess }: ServiceContext<Config>) {
  const { id, dataDir, groupAccess, totalEveryMs, totalRetentionMs } = config;
  const { secretKey } = readIdentity(config);
  const tokens = readTokens(config);
  const tokenHash = tokens.own === undefined ? undefined : hashToken(tokens.own);
  const logins = tokenHash && new Logins(() => [{ name: 'reader', role: 'viewer', tokenHash }], secretKey, Date.now);
  createDataDirectory(settingName('dataDir'), dataDir);
  const store = await readStoredState(join(dataDir, 'parent.db'), async () => ParentStore.open(dataDir, groupAccess));
  const metrics = createParentMetrics();
  const onRejected = ({ code }: SecaggError) => metrics.messageRefused(code);
  const ca = ownsProcess ? readCoordinatorTrust() : undefined;
  const clients = config.cohorts.map(
    ({ coordinatorUrl: url }, i) => new CoordinatorClient({ url, ca, token: tokens.cohorts[i] }),
  );
  const cohorts = clients.map(
    (client, i) => new Cohort(config.cohorts[i], { client, store, now: Date.now, log, onRejected }),
  );

  /** Closes totals at each multiple of the interval. Rounds that arrive later go into the next total. */
  async function addUp(signal: AbortSignal): Promise<void> {
    for (;;) {
      await pause(totalEveryMs - (Date.now() % totalEveryMs), signal);
      await tasks.runUntilDone(TOTALS_TASK, closeTotals);
      // Totals also expire while no cohort publishes a round.
      void tasks.runUntilDone(RETENTION_TASK, () => store.release(Date.now(), totalRetentionMs));
    }
  }

  function closeTotals(): void {
    const totals = store.closeTotals(Date.now());
    if (totals.length === 0) return;
    log.info({ totals: totals.length }, 'closed new totals');
    if (totals.length > 1) warnAboutTerms(totals);
  }

  function warnAboutTerms(totals: readonly number[]): void {
    // Drop each total's sums before reading the next, because they can be large.
    const parts = totals.map((totalMs) => {
      const { fields, rounds } = store.getSums(totalMs, '');
      return { fields, rounds };
    });
    const conflict = findTermsConflict(parts);
    if (conflict) log.warn(`closed separate totals, because ${conflict}`);
  }

  tasks.ignoreOutages(() => storeProblems(store).length > 0);
  tasks.onFailure(({ isPersistent }) => {
    if (isPersistent) metrics.messageRefused('internal');
  });

  const operations = createOperations({ id, secretKey }, store, cohorts, metrics, logins, tasks);
  const { api, monitors } = httpServers(operations, config, {
    service: 'parent',
    logins,
    isPrivate: logins !== undefined,
    closing: new AbortController(),
    graceMs: STOP_GRACE_MS,
    log,
    metrics,
    largestBodyBytes: 0,
  });
  await start({ stop: () => store.close() }, { stop: () => Promise.all(clients.map((client) => client.close())) });
  await start(api, monitors, loops([addUp, ...cohorts.map(({ follow }) => follow)]));
  const address = api.address();
  log.info({ ...address, cohorts: cohorts.length }, 'parent is listening');
  return { address, checkReadiness: () => listProblems(store, cohorts), methods: {} };
}

/** Starts a parent in this process. */
export const startParent = (settings: Settings<object> | ProcessContext<Config>, options: HostOptions = {}) =>
  startService({ name: 'parent', schema: configSchema, open }, settings, options);

/** Runs the parent as a process. */
export const run = (onSignal: OnSignal): Promise<void> =>
  runService(
    {
      name: 'parent',
      description: 'Verifies and adds up the results that several fleets have published.',
      schema: configSchema,
      check: async (config) => [readIdentity(config), readTokens(config)],
      start: (owner) => startParent(owner),
      graceMs: () => STOP_GRACE_MS,
    },
    onSignal,
  );
