/** Writes the configuration files of the processes under test. */
import { writeMonitorToken } from '@secagg/test-support/monitor-token';
import { type CrashFleet } from './crash-fleet';
import { acceptsSignals, fleetTerms, hasProofs, isRecommended, SEND_DELAY_MS } from './terms';

/** @param settings overrides for the defaults, which are tuned for a real-time crash test */
export function writeCoordinatorConfig(fleet: CrashFleet, settings: object = {}): string {
  const { noise, minParticipants, rho, durationMs, undecidedTimeoutMs } = fleetTerms(fleet.kind);
  return fleet.configureCoordinator({
    logLevel: 'debug',
    monitorTokenFile: writeMonitorToken(fleet.folder),
    freshnessFile: fleet.at('freshness.cbor'),
    ...(fleet.token !== undefined && { loginsFile: fleet.at('logins') }),
    epochSetupTimeoutMs: 8000,
    clusters: [
      {
        cluster: fleet.cluster,
        models: fleet.routers,
        minParticipantsPerGroup: minParticipants,
        maxParticipants: fleet.routers.length,
        sendDelayMs: SEND_DELAY_MS,
        durationMs,
        privacy: { rho: noise ? rho : 'unsafe-none' },
      },
    ],
    timings: { reportGraceMs: 400, answerGraceMs: 700, proposalTimeoutMs: undecidedTimeoutMs / 4, undecidedTimeoutMs },
    finishedRoundRetentionMs: 4000,
    ...settings,
  });
}

/** @param coordinatorUrl an address for the coordinator that stays valid across restarts */
export function writeNodeConfig(fleet: CrashFleet, id: string, coordinatorUrl: string, settings: object = {}): string {
  const { noise, minParticipants, leastParticipants, assumedColluders, maxRoundRho, budgetRho } = fleetTerms(
    fleet.kind,
  );
  const isLast = id === fleet.routers[fleet.routers.length - 1];
  return fleet.configureRouter(id, coordinatorUrl, {
    logLevel: 'debug',
    monitorTokenFile: writeMonitorToken(fleet.folder),
    // Only committee members need a store key. Omit it for other nodes to test that they work without one.
    ...(fleet.members.some((member) => member === id) ? {} : { storeKeyFile: undefined }),
    // A gateway that repeats a signal after a crash then receives a receipt, instead of an error.
    ...(acceptsSignals(fleet.kind) && { severalSenders: true }),
    maxRoundRho,
    budgetRho,
    minHonestPerGroup: (isLast ? minParticipants : leastParticipants) - assumedColluders,
    unsafeNoNoise: !noise,
    pollWaitMs: 2000,
    retryMaxMs: 250,
    // A short slot lets more rounds run between kills. The checks treat a node that misses it like a node that is down,
    // so a busy machine only costs further rounds. A test that needs every node in a given round must hold that round.
    prepareMs: isRecommended(fleet.kind) || hasProofs(fleet.kind) ? 500 : 300,
    // Without quotas, this capacity adds another 500 ms.
    maxObservations: 10_000,
    sendSpreadMs: 100,
    epochGraceMs: 2500,
    eventsPerSnapshot: 9,
    ...settings,
  });
}
