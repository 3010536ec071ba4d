/** Writes the configuration files of the processes under test. */
import { readFileSync } from 'node:fs';
import { type CrashFleet } from './crash-fleet';
import {
  FIRST_SLOTS,
  fleetTerms,
  getSlotKey,
  isRecommended,
  LATENCY_BOUND_S,
  MAX_REQUESTS_PER_ROUTER,
  SEND_DELAY_MS,
  UNITS_PER_REQUEST,
} from './terms';

const listKeys = (slots: ReadonlyMap<string, readonly number[]>): string[] =>
  [...slots].flatMap(([router, all]) =>
    all.map((slot) => {
      const { model, task } = getSlotKey(router, slot);
      return `${model}:${task}`;
    }),
  );

/** Sets the model–task pairs from each node's slots. The change takes effect when the coordinator next starts. */
export function changeKeys(fleet: CrashFleet, slots: ReadonlyMap<string, readonly number[]>): void {
  const config = JSON.parse(readFileSync(fleet.at('coordinator.json'), 'utf8')) as { clusters: object[] };
  const clusters = config.clusters.map((cluster) => ({ ...cluster, keys: listKeys(slots) }));
  fleet.configureCoordinator({ ...config, clusters });
}

/** @param settings overrides for the defaults, which are tuned for a real-time crash test */
export function writeCoordinatorConfig(fleet: CrashFleet, settings: object = {}): string {
  const { noise, privacyUnit, minParticipants, rho, durationMs, undecidedTimeoutMs } = fleetTerms(fleet.kind);
  const keys = listKeys(new Map(fleet.routers.map((router) => [router, FIRST_SLOTS])));
  return fleet.configureCoordinator({
    logLevel: 'debug',
    freshnessFile: fleet.at('freshness.cbor'),
    ...(fleet.token !== undefined && { loginsFile: fleet.at('logins') }),
    epochSetupTimeoutMs: 8000,
    clusters: [
      {
        cluster: fleet.cluster,
        keys,
        fields: { latencyBoundSeconds: LATENCY_BOUND_S, unitsPerRequest: UNITS_PER_REQUEST },
        maxRequestsPerRouter: MAX_REQUESTS_PER_ROUTER,
        minParticipantsPerGroup: minParticipants,
        maxParticipants: fleet.routers.length,
        sendDelayMs: SEND_DELAY_MS,
        durationMs,
        privacy: {
          unit: privacyUnit,
          rho: noise ? rho : 'unsafe-none',
          ...(privacyUnit === 'router' ? { routerClipNorm: 2 ** 40 } : {}),
        },
      },
    ],
    timings: { reportGraceMs: 400, answerGraceMs: 700, proposalTimeoutMs: undecidedTimeoutMs / 4, undecidedTimeoutMs },
    finishedRoundRetentionMs: 4000,
    ...settings,
  });
}

/** @param coordinatorUrl an address for the coordinator that stays valid across restarts */
export function writeNodeConfig(fleet: CrashFleet, id: string, coordinatorUrl: string, settings: object = {}): string {
  const { noise, privacyUnit, minParticipants, leastParticipants, assumedColluders, maxRoundRho, budgetRho } =
    fleetTerms(fleet.kind);
  const isLast = id === fleet.routers[fleet.routers.length - 1];
  return fleet.configureRouter(id, coordinatorUrl, {
    logLevel: 'debug',
    // Only committee members need a store key. Omit it for other nodes to test that they work without one.
    ...(fleet.members.some((member) => member === id) ? {} : { storeKeyFile: undefined }),
    privacyUnit,
    maxRoundRho,
    budgetRho,
    minHonestPerGroup: (isLast ? minParticipants : leastParticipants) - assumedColluders,
    unsafeNoNoise: !noise,
    pollWaitMs: 2000,
    retryMaxMs: 250,
    // A short slot lets more rounds run between kills. The checks treat a node that misses it like a node that is down,
    // so a busy machine only costs further rounds. A test that needs every node in a given round must hold that round.
    prepareMs: isRecommended(fleet.kind) ? 500 : 300,
    // With signed pairs, this capacity adds another 500 ms.
    ...(isRecommended(fleet.kind) && { maxObservations: 10_000 }),
    sendSpreadMs: 100,
    epochGraceMs: 2500,
    eventsPerSnapshot: 9,
    ...settings,
  });
}
