/** Creates the readiness checks, and updates the gauges before each scrape. */
import { FreshnessLog } from '@secagg/host/logs';
import { type Part } from '@secagg/host/parts';
import { waitingEnrolments } from '@secagg/protocol/internal/core/coordinator/enrolments';
import { freshnessOf, freshnessProblem, secondsLeft } from '@secagg/protocol/internal/core/fleet/freshness';
import { findOnlineKey, measureLifetimes } from '@secagg/protocol/internal/core/fleet/lifetimes';
import { listNodes } from '../fleet/contacts';
import { listDueCertificates } from '../overview/fleet-actions';
import { assessHealth } from '../overview/health';
import { hasQuarantine, listInvalidSenders } from '../fleet/invalid-inputs';
import { Readiness } from '../monitoring/readiness';
import { SITE_CHECK_INTERVAL_MS, SiteCertificate } from '../monitoring/site-certificate';
import { computeBudgetMetrics } from '../planning/budget';
import { TASKS } from '../tasks';
import { type RoundParts } from './rounds';
import { type Schedule } from './schedule';
import { type SharedParts } from './shared-parts';

const CHECK_INTERVAL_MS = 1000;

export interface Monitoring {
  readonly readiness: Readiness;
  /** Logs changes of readiness and of the fleet documents' freshness, and the warnings that were deferred. */
  readonly checks: Part;
  readonly siteCertificate: SiteCertificate;
  readonly siteChecks: Part;
  readonly refreshGauges: () => void;
}

export function createMonitoring(shared: SharedParts, rounds: RoundParts, schedule: Schedule): Monitoring {
  const { backend, runtime, clusters, closing, logger, metrics, joining } = shared;
  const checkFreshness = createFreshnessCheck(shared);
  const readiness = new Readiness(runtime, clusters.all, closing.signal, logger, metrics, joining);
  backend.failures.onFailure((kind) => {
    readiness.requestStoreCheck();
    if (kind === 'internal') metrics.roundFailed('internal');
  });
  runtime.tasks.ignoreOutages(() => readiness.isStoreUnwritable);
  const siteCertificate = new SiteCertificate(shared.environment);
  const siteChecks = runtime.tasks.every(TASKS.siteCertificate, SITE_CHECK_INTERVAL_MS, () =>
    siteCertificate.refresh(),
  );
  const refreshGauges = (): void => {
    checkFreshness();
    readiness.checkStoreInBackground();
    readiness.check();
    refreshResultGauges(shared, rounds);
    refreshPresenceGauges(shared);
    refreshScheduleGauges(shared, schedule, readiness);
    refreshFleetGauges(shared);
    refreshInvalidInputGauges(shared);
    metrics.tlsExpiry(siteCertificate.expiries, runtime.now());
    metrics.backups(shared.backups.check());
  };
  const checks = runtime.tasks.every(TASKS.readiness, CHECK_INTERVAL_MS, () => {
    checkFreshness();
    joining.check();
    readiness.check();
  });
  return { readiness, checks, siteCertificate, siteChecks, refreshGauges };
}

function createFreshnessCheck({ runtime, logger }: SharedParts): () => void {
  const log = new FreshnessLog(logger, {
    stale:
      'no round or epoch can start; publish the latest policy, roster and freshness statement (secagg fleet publish)',
    notRequired: 'the policy does not require freshness statements, so a withheld policy or roster would go undetected',
  });
  return () => {
    const status = freshnessOf(runtime.journal.state, runtime.now());
    log.report(status, freshnessProblem(status));
  };
}

// Each method of `metrics` below sets the gauge of that name.

function refreshResultGauges({ metrics }: SharedParts, { served, regressions }: RoundParts): void {
  // A scrape must not wait for the store. If this read fails, the next scrape repeats it.
  served.refresh().catch(() => undefined);
  regressions.refresh();
  metrics.regressions(regressions.listActive());
}

function refreshPresenceGauges({ runtime, presence, metrics }: SharedParts): void {
  const { state } = runtime.journal;
  const nowMs = runtime.now();
  metrics.nodesActive(presence.routerActivity.countActive(nowMs));
  const isMissing = (party: string): boolean => presence.contacts.get(party, nowMs).isConnected === false;
  metrics.nodesMissing(listNodes(state.view).filter(isMissing).length);
  presence.memberLiveness.updateIdleMembers(state, nowMs);
  metrics.committee(presence.memberLiveness.getStatistics(state, nowMs));
}

function refreshScheduleGauges(
  { runtime, clusters, presence, unstored, metrics }: SharedParts,
  { triggers }: Schedule,
  readiness: Readiness,
): void {
  for (const { plan } of clusters.all)
    metrics.roundsWaitFor(plan.cluster, triggers.next(plan.cluster)?.waitsFor ?? new Set());
  const sources = { ...presence, clusters, readiness, triggers, unstored };
  const health = assessHealth(runtime.journal.state, sources, { withParties: false, nowMs: runtime.now() });
  metrics.resultsBlocked(health.clusters);
}

function refreshFleetGauges({ runtime, clusters, metrics }: SharedParts): void {
  const { state } = runtime.journal;
  const nowMs = runtime.now();
  metrics.enrolmentsWaiting(waitingEnrolments(state, nowMs).length);
  metrics.privacyBudget(computeBudgetMetrics(state, clusters.all, nowMs));
  metrics.certificatesDue(listDueCertificates(state.view, nowMs).length);
  metrics.lifetimes(measureLifetimes(state, runtime.context.identity.id, nowMs));
  const onlineKey = findOnlineKey(state);
  metrics.expiresIn({
    ...secondsLeft(state, runtime.context.identity.id, nowMs),
    ...(onlineKey && { freshness_key: (onlineKey.not_after_ms - nowMs) / 1000 }),
    ...(state.epoch ? { epoch: (state.epoch.body.not_after_ms - nowMs) / 1000 } : {}),
  });
  metrics.clustersKnown(state.view.policy.clusters.map(({ cluster }) => cluster));
}

function refreshInvalidInputGauges({ runtime, metrics }: SharedParts): void {
  const { state } = runtime.journal;
  const counts = state.view.policy.clusters.map(
    ({ cluster }) => [cluster, listInvalidSenders(state, cluster).length] as const,
  );
  metrics.invalidSenders(new Map(counts));
  metrics.routersQuarantined(
    new Map(counts.map(([cluster, count]) => [cluster, hasQuarantine(state.view, cluster) ? count : 0])),
  );
}
