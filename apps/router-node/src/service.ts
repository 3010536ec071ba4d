/** Assembles the node. Its parts start in order and stop in reverse order. */
import { setFlagsFromString } from 'node:v8';
import { parseServiceUrl, pause } from '@secagg/client';
import { type Condition } from '@secagg/conditions';
import { createNames } from '@secagg/gateway-formats/names';
import { Reports } from '@secagg/gateway-formats/report-counts';
import {
  type HostOptions,
  loops,
  type OpenedService,
  registration,
  type ServiceContext,
  type ProcessContext,
  type Settings,
  startService,
  startTraces,
  wipeStoreKey,
} from '@secagg/host';
import { httpServers, Logins } from '@secagg/http';
import { authorityKeysOf, certificateProblem } from '@secagg/protocol';
import { fleetDocumentsMessage, SecaggError } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal';
import { Committee } from './committee/committee';
import { type Member } from './committee/member';
import { type Config, configSchema, named, type RouterNodeSettings } from './config';
import { isTransient } from './connection/coordinator-contact';
import { createDirectCalls, type DirectCalls } from './routes/direct-calls';
import { startFeatures } from './features/main';
import { Enrolment } from './fleet/enrolment';
import { FreshnessPoller } from './fleet/freshness-poller';
import { MisbehaviourTracker } from './fleet/misbehaviour-tracker';
import { ResultSchedule } from './rounds/result-schedule';
import { Gauges } from './monitoring/gauges';
import { VerdictGauge } from './monitoring/verdict-gauge';
import { buildStatus } from './routes/status';
import { type RouterNode } from './handle';
import { readStartFiles, type StartFiles } from './secrets/key-files';
import { createNode, type Node } from './node';
import { type ObservationStore } from './worker/observations/observation-service';
import { ValueLog } from './ingest/values';
import { openStores, type Stores, type WorkerOptions } from './recovery/open-stores';
import { Readiness } from './monitoring/readiness';
import { Exposure } from './rounds/exposure';
import { Participant } from './rounds/participant';
import { enforceRetention } from './rounds/retention';
import { PeriodService } from './rounds/period-service';
import { RoundFeed } from './rounds/round-feed';
import { type RouterParts } from './rounds/router-parts';
import { TrialService } from './rounds/trial-service';
import { findExhaustedBudget } from './rounds/vector-budget';
import { SHAPE_EVERY_MS, VectorService } from './rounds/vector-service';
import { createOperations } from './routes';
import { MAX_PAYLOADS_BYTES } from './routes/ingest';
import { checkExposure, checkRejection, checkValues, INGEST_SOURCES } from './monitoring/setup-warnings';
import { SignalService } from './ingest/signal-service';
import { isSignedTask } from './store/observations/periods';
import { DocumentsDirectory } from './fleet/documents-directory';
import { logCondition } from './warnings/reader';
import { budgetExhausted } from './warnings/round-conditions';

/** How long a shutdown waits for requests in progress. */
export const STOP_GRACE_MS = 5000;
/** A plan changes only when the coordinator restarts with a new one, so it is polled rarely. */
const PLAN_EVERY_MS = HOUR_MS;
/** A node that may accept vectors validates them against the plan, so it must notice a change sooner. */
const VECTOR_PLAN_EVERY_MS = 30_000;

type Loop = (signal: AbortSignal) => Promise<void>;

export type RouterNodeOptions = HostOptions & WorkerOptions;

/**
 * Starts a node in this process. libs/internal/library/src/index.ts has the public documentation.
 * @throws HostFault if a setting, file or key is invalid
 */
export function startRouterNode(
  settings: Settings<RouterNodeSettings> | ProcessContext<Config>,
  options: RouterNodeOptions = {},
): Promise<RouterNode> {
  const open = (context: ServiceContext<Config>) => openNode(context, options);
  return startService({ name: 'router-node', schema: configSchema, open }, settings, options);
}

async function openNode(context: ServiceContext<Config>, options: WorkerOptions): Promise<OpenedService<DirectCalls>> {
  const { config, logger, environment, start } = context;
  if (config.auditorsPerRound !== undefined)
    logger.warn(`${named('auditorsPerRound')} has no effect; run \`secagg audit\` on a schedule instead`);
  const files = await readStartFiles(config, environment, (problem) => logger.warn(problem));
  await start({ stop: () => wipeStoreKey(files.storeKey) });
  const traces = await startTraces('router-node', config.id, logger, environment);
  await start(traces);
  const node = createNode(context, files, traces);
  await start({ stop: () => node.client.close() });
  const stores = await openStores(node, files, options, context);
  await start({ stop: () => stores.close() }, { stop: () => stores.claims.stop() });
  const parts = wire(node, stores, files, { ...context, withoutFeatures: options.withoutFeatures });
  const { metrics, direct, vectors, face, monitors, loops, checkReadiness } = parts;
  await start(metrics, direct, { stop: () => vectors.close() }, face, monitors, loops);
  // V8 otherwise lets the garbage of large batches grow to several times the live heap before it collects it.
  if (context.ownsProcess) setFlagsFromString('--heap-growing-percent=50');
  // Comparisons allocate enough on the main thread for V8 to enlarge its young generation by about 25 MB.
  if (context.ownsProcess && config.compareTraffic) setFlagsFromString('--semi-space-growth-factor=1');
  const address = face.address();
  const coordinator = config.coordinatorUrl && parseServiceUrl(config.coordinatorUrl).shown;
  logger.info({ ...address, coordinator }, 'router-node listening');
  return { address, checkReadiness, methods: createDirectCalls(direct, vectors) };
}

/** Creates and connects the node's components without starting them. */
function wire(node: Node, stores: Stores, { listLogins }: StartFiles, context: ServiceContext<Config> & WorkerOptions) {
  const { registry } = context;
  const { config, log, metrics } = node;
  const { store, observations, claims, seats } = stores;
  const misbehaviour = new MisbehaviourTracker(store.misbehaviour, metrics, log, node.now);
  node.fleet.onRejected = (error, view) => misbehaviour.recordFromError(authorityKeysOf(view), error);
  const values = new ValueLog(metrics, log);
  const trial = new TrialService(node, observations);
  const exposure = checkExposure(config);
  for (const condition of exposure) logCondition(log, condition);
  let roundWarnings: readonly Condition[] = [];
  node.warnings.addDetector(() => [...exposure, ...checkValues(values), ...roundWarnings]);
  const prepare: ObservationStore['prepare'] = async (preparation) => {
    const prepared = await observations.prepare(preparation);
    roundWarnings = prepared.warnings;
    return prepared;
  };
  const router: RouterParts = {
    ...node,
    store,
    observations: { ...observations, prepare },
    onIngested({ isFullOfUnlisted, stale, summaries = {}, failures = [] }) {
      metrics.unlistedQuotaFull(isFullOfUnlisted);
      router.reports.setStaleCount(stale);
      for (const name of failures) log.error(`the ${name} feature failed to read a report; rounds are not affected`);
      for (const name in byName) byName[name].onReports?.(summaries[name]);
    },
    claims,
    misbehaviour,
    values,
    names: createNames(
      node.aliases,
      config,
      (key) => isSignedTask(router.periods.terms ?? router.periods.pairs, key) ?? values.isListed(key),
    ),
    reports: new Reports(metrics, node.now),
    trial,
    exposure: new Exposure(node),
    periods: new PeriodService(node, store.journal, observations),
    schedule: new ResultSchedule(),
    roundFeed: new RoundFeed(node, store.history, observations, () => {
      trial.refresh();
      for (const feature of features) feature.onRound?.();
    }),
    signals: new SignalService(node, observations, values),
    vectors: new VectorService(
      config,
      store,
      observations,
      () => participant.progress,
      (report) => findExhaustedBudget(router, report),
    ),
  };
  node.warnings.addDetector(() => {
    const exhausted = router.vectors.findExhaustedBudget();
    return exhausted ? [budgetExhausted(exhausted)] : [];
  });
  const byName = context.withoutFeatures ? {} : startFeatures(router);
  const features = Object.values(byName);
  const member: Member | undefined = seats && { ...node, store: seats, misbehaviour };
  node.fleet.add(store.journal);
  const directory =
    config.documentsDir === undefined ? undefined : new DocumentsDirectory(config.documentsDir, node.fleet, log);
  directory?.check();
  const freshness = new FreshnessPoller(node, directory);
  const participant: Participant = new Participant(router);
  const readiness = new Readiness(router, member !== undefined, participant);
  const committee = member && new Committee(member);

  const gauges = new Gauges(router);
  const logins = listLogins && new Logins(listLogins, node.context.identity.secretKey, node.now);
  const sources = { router, participant, readiness, member, features };
  const verdict = new VerdictGauge(metrics, () => buildStatus(sources, { withForecast: false }), node.now);
  for (const source of INGEST_SOURCES.values()) router.reports.initialiseMetrics(source);
  const refreshGauges = async () => {
    freshness.check();
    readiness.show();
    for (const feature of features) feature.refreshGauges?.();
    await Promise.all([gauges.refresh(), verdict.refresh()]);
  };
  const page = new URL('./dashboard/', import.meta.url);
  const operations = createOperations(sources, { logins, page }, refreshGauges);
  const fleetLoops: Loop[] = [
    (signal) => participant.run(signal),
    (signal) => freshness.run(signal),
    (signal) => new Enrolment(node).run(signal),
    (signal) => pollPlan(router, signal),
    (signal) => (committee ? committee.run(signal) : warnWithoutStoreKey(node, signal)),
  ];
  const ownLoops: Loop[] = [
    (signal) => readiness.run(signal),
    (signal) => router.roundFeed.load(signal),
    ...features.flatMap((feature) => feature.loops ?? []),
    (signal) => enforceRetention(router, signal),
  ];
  return {
    metrics: registry && registration(() => metrics.addTo(registry, refreshGauges)),
    vectors: router.vectors,
    checkReadiness: () => {
      // Start a store check, as `/readyz` does. A later call reports its result.
      readiness.storeProblems();
      return readiness.problems();
    },
    ...httpServers(operations, config, {
      logins,
      isPrivate: logins !== undefined,
      closing: new AbortController(),
      graceMs: STOP_GRACE_MS,
      log,
      metrics,
      largestBodyBytes: Math.max(MAX_PAYLOADS_BYTES, fleetDocumentsMessage.maxBytes),
      onRejected(cause, operation) {
        for (const warning of checkRejection(cause, operation)) node.warnings.raise(warning);
        const source = INGEST_SOURCES.get(operation);
        if (source && cause instanceof SecaggError) router.reports.addFailure(source, cause);
      },
    }),
    loops: loops(config.standalone ? ownLoops : [...fleetLoops, ...ownLoops]),
  };
}

async function warnWithoutStoreKey({ fleet, context, now, log }: Node, signal: AbortSignal): Promise<void> {
  const view = await fleet.untilKnown(signal).catch(() => undefined);
  if (view && !certificateProblem(view, context.identity, 'committee', now()))
    log.warn(`this node may serve on the committee, but cannot take a seat without ${named('storeKeyFile')}`);
}

/** Polls the planned catalogue, so that the operator can check the gateway's names before the first round. */
async function pollPlan(router: RouterParts, signal: AbortSignal): Promise<void> {
  const { client, config, contact, observations, values, vectors } = router;
  let budgetDueAtMs = 0;
  for (let failures = 0; !signal.aborted;) {
    let everyMs = config.privacyUnit === 'request' ? PLAN_EVERY_MS : VECTOR_PLAN_EVERY_MS;
    try {
      const requestedAtMs = performance.now();
      const plan = await client.catalogue(config.cluster, { signal, attempts: 1 });
      // Ignore errors, because the plan is used only for display and a failing store reports its own error.
      if (plan) observations.plan(plan.keys).catch(() => undefined);
      if (plan && !plan.vector) values.learn(plan, 'planned');
      router.schedule.recordFirstRound(plan?.first_round_at_ms, router.now());
      vectors.learnPlan(plan?.vector, requestedAtMs);
      if (plan?.vector) everyMs = SHAPE_EVERY_MS;
      if (requestedAtMs >= budgetDueAtMs) {
        vectors.budgetReport = plan?.vector && (await client.budget(config.cluster, { signal, attempts: 1 }));
        budgetDueAtMs = requestedAtMs + VECTOR_PLAN_EVERY_MS;
      }
      failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof SecaggError)) throw error;
      failures = isTransient(error) ? failures + 1 : 0;
    }
    const paused = failures > 0 ? contact.backOff(failures, signal) : pause(everyMs, signal);
    await paused.catch(() => undefined);
  }
}
