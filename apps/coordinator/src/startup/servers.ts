/** Creates the coordinator's HTTP servers, with their logins and operations. */
import { readFleetCommands } from '@secagg/host/fleet-commands';
import { RejectedScrapes } from '@secagg/host/monitor/rejected-scrapes';
import { createLoginReader } from '@secagg/host/public-files';
import { Logins } from '@secagg/http/logins';
import { type HttpServers, httpServers } from '@secagg/http/servers';
import { type PartyId } from '@secagg/schema';
import { AuthenticationLog } from '../access/authentication-log';
import { ReadAccess } from '../access/read-access';
import { ReplayCutoff } from '../access/replay-cutoff';
import { formatSetting } from '../config';
import { buildOverview } from '../overview/overview';
import { omitPassingStates } from '../overview/passing-states';
import { VerdictGauge } from '../overview/verdict-gauge';
import { HARD_CAP_BYTES } from '../state/contributions';
import { createOperations, type RouteParts } from '../routes';
import { certifiedLogin } from '../routes/operator-requests';
import { type Configuration } from './configuration';
import { type Monitoring } from './monitoring';
import { type RoundParts } from './rounds';
import { type Schedule } from './schedule';
import { type SharedParts } from './shared-parts';

interface Subsystems {
  readonly rounds: RoundParts;
  readonly schedule: Schedule;
  readonly monitoring: Monitoring;
  readonly configuration: Configuration;
}

export function createServers(
  shared: SharedParts,
  { rounds, schedule, monitoring, configuration }: Subsystems,
): HttpServers & Pick<RouteParts, 'refreshGauges'> {
  const { config, runtime, clusters, presence, closing, logger, metrics } = shared;
  const logins = createLogins(shared);
  const verdict = new VerdictGauge(metrics);
  const parts: RouteParts = {
    ...presence,
    ...rounds,
    config,
    clusters,
    commands: readFleetCommands(shared.environment),
    unstored: shared.unstored,
    metrics,
    triggers: schedule.triggers,
    readiness: monitoring.readiness,
    siteCertificate: monitoring.siteCertificate,
    rejectedScrapes: new RejectedScrapes(config, runtime.now),
    listStorageConditions: () => [
      ...(shared.backend.listConditions?.() ?? []),
      ...(shared.backups.check()?.conditions ?? []),
    ],
    refreshGauges: () => {
      monitoring.refreshGauges();
      if (!closing.signal.aborted)
        verdict.refreshInBackground(async () =>
          omitPassingStates(await buildOverview(runtime, parts, true), runtime.journal.state, runtime.now()),
        );
    },
    reload: configuration.reread,
    logins,
    access: new ReadAccess(runtime, logins, presence.contacts.clocks),
    replayCutoff: createReplayCutoff(shared),
    page: new URL('./dashboard/', import.meta.url),
  };
  const isOnRoster = (party: string): boolean => runtime.journal.state.view.certificates.has(party as PartyId);
  const authenticationLog = new AuthenticationLog(logger, isOnRoster);
  const servers = httpServers(createOperations(runtime, parts), config, {
    service: 'coordinator',
    // A request sees the latest state, and is answered only once the state that it has read is durable.
    fresh: () => runtime.journal.fresh(),
    reading: () => runtime.journal.reading(),
    // Nodes compare their clocks with the `Date` header, so it must show the clock that dates the rounds.
    now: runtime.now,
    logins,
    canReadMetrics: (call) => parts.access.canReadMetrics(call),
    rejectedScrapes: parts.rejectedScrapes,
    closing,
    graceMs: config.shutdownGraceMs,
    log: logger,
    metrics,
    onRejected: (cause, operation, headers) => {
      rounds.misbehaviour.recordRejection(cause);
      authenticationLog.recordRejection(cause, operation, headers);
    },
    largestBodyBytes: HARD_CAP_BYTES,
  });
  return { ...servers, refreshGauges: parts.refreshGauges };
}

function createReplayCutoff({ runtime: { journal } }: SharedParts): ReplayCutoff {
  const cutoff = new ReplayCutoff();
  cutoff.observe(journal.state);
  // Check at every event, because a state that is rebuilt after a failover emits no event for its recovery.
  journal.onEvent(() => cutoff.observe(journal.state));
  return cutoff;
}

function createLogins({ config, runtime }: SharedParts): Logins {
  const { journal, store, context, now } = runtime;
  const { loginsFile } = config;
  const listLogins = loginsFile === undefined ? () => [] : createLoginReader(formatSetting('loginsFile'), loginsFile);
  return new Logins(listLogins, context.identity.secretKey, now, {
    ended: store.endedSessions,
    certified: (name) => certifiedLogin(journal.state, name, now()),
  });
}
