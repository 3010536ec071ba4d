/** Assembles the coordinator service. Its parts start in order and stop in reverse order. */
import { statSync } from 'node:fs';
import {
  every,
  FreshnessLog,
  type HostOptions,
  type OpenedService,
  readServiceSettings,
  registration,
  type ServiceContext,
  ProcessContext,
  type Settings,
  splitSettings,
  startService,
  startTraces,
  createLoginReader,
} from '@secagg/host';
import { httpServers, Logins } from '@secagg/http';
import { createMetrics } from '@secagg/metrics';
import { epochInForce, freshnessOf, freshnessProblem, secondsLeft, waitingEnrolments } from '@secagg/protocol';
import { SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { ReadAccess } from './access/read-access';
import { type Config, configSchema, type CoordinatorSettings, formatSetting } from './config';
import { type RuntimeState } from './runtime-state';
import { Contacts, persistContacts } from './fleet/contacts';
import { JoiningPeriod } from './fleet/joining';
import { assessHealth } from './fleet/health';
import { listInvalidSenders } from './fleet/invalid-inputs';
import { AutoEpochs } from './fleet/epochs';
import { MemberLiveness } from './fleet/member-liveness';
import { EvidenceRecorder } from './fleet/misbehaviour';
import { Readiness } from './fleet/readiness';
import { RouterActivity } from './fleet/router-activity';
import { WaitingRouters } from './fleet/waiting-routers';
import { type Coordinator } from './handle';
import { attachLogsAndMetrics } from './logs-and-metrics';
import { type LoadedState, loadState } from './load-state';
import { RegressionReports } from './regressions/regression-reports';
import { computeBudgetMetrics } from './rounds/budget';
import { ClusterReloader, LiveClusters } from './rounds/clusters';
import { getActiveDuration } from './rounds/duration';
import { HARD_CAP_BYTES } from './rounds/contributions';
import { isFinal } from './rounds/live-rounds';
import { scheduleWarnings } from './rounds/plan-problems';
import { ProofSource, ViewSource } from './rounds/proofs';
import { createRetentionTask } from './rounds/retention';
import { RoundLister, ServedSignals } from './rounds/results';
import { RoundDriver } from './rounds/round-driver';
import { RoundFinisher } from './rounds/round-finisher';
import { traceRounds } from './rounds/round-traces';
import { RoundTriggers } from './rounds/start-rounds';
import { logUnsignedModels } from './rounds/unsigned-models';
import { createOperations } from './routes';
import { certifiedLogin } from './routes/operator-requests';

interface Methods extends Pick<Coordinator, 'reload'> {
  /** Deletes expired rounds now, without waiting for the periodic job. */
  applyRetention(): Promise<unknown>;
}

export type Service = Coordinator & Methods;

/**
 * Starts a coordinator in this process. libs/internal/library/src/index.ts has the public documentation.
 * @throws HostFault if a setting, file, key or database is unusable
 */
export function startCoordinator(
  settings: Settings<CoordinatorSettings> | ProcessContext<Config>,
  options: HostOptions = {},
): Promise<Service> {
  // The executable's settings come entirely from its environment.
  const source = settings instanceof ProcessContext ? {} : settings;
  const open = (context: ServiceContext<Config>) => openCoordinator(context, source);
  return startService({ name: 'coordinator', schema: configSchema, open }, settings, options);
}

async function openCoordinator(
  context: ServiceContext<Config>,
  settings: Settings<object>,
): Promise<OpenedService<Methods>> {
  const { config, environment, start } = context;
  const clusters = new LiveClusters(config.clusters);
  const logger = context.logger.child({}, { serializers: { cluster: clusters.getName, next_rounds: clusters.named } });
  const traces = await startTraces('coordinator', config.id, logger, environment);
  let hasStarted = false;
  await start({ stop: () => hasStarted && logger.info('coordinator has stopped') }, traces);
  const opened = await loadState({ ...context, logger });
  const { runtime } = opened;
  const { parts, face, readiness, methods } = wire({ ...context, logger }, opened, clusters, settings);
  traceRounds(runtime, traces);
  await start(...parts);
  hasStarted = true;
  const { journal, now } = runtime;
  const address = face.address();
  logger.info(
    {
      ...address,
      fleet: journal.state.view.fleet,
      epoch: epochInForce(journal.state, now())?.body.epoch ?? null,
      rounds: journal.state.rounds.size,
    },
    'coordinator is listening',
  );
  return { address, checkReadiness: () => readiness.checkStore().then(() => readiness.problems()), methods };
}

/** Creates and connects the coordinator's parts, and lists them in the order in which they must start. */
function wire(
  { config, logger, environment, registry, ownsProcess }: ServiceContext<Config>,
  { backend, runtime, scores }: LoadedState,
  clusters: LiveClusters,
  settings: Settings<object>,
) {
  const { journal, store, now } = runtime;
  const closing = new AbortController();
  const metrics = createMetrics({ app: 'coordinator', processMetrics: ownsProcess });
  const waiting = new WaitingRouters();
  const routerActivity = new RouterActivity();
  const activeRouters = (cluster?: string) => routerActivity.countActive(now(), cluster);
  const joining = new JoiningPeriod(() => journal.state.latestRound.size > 0);
  const observer = attachLogsAndMetrics(runtime, metrics, logger, joining, activeRouters);
  const { roundFailed, unexpected } = observer;

  const misbehaviour = new EvidenceRecorder(runtime, logger, metrics.misbehaviourProven);
  const driver = new RoundDriver(runtime, roundFailed);
  const refreshScores = async (cluster: string) => {
    const named = await scores.refresh(journal.state.view, cluster);
    observer.routersNamed(cluster, named);
  };
  const regressions = new RegressionReports(runtime, logger);
  const onFinished: ConstructorParameters<typeof RoundFinisher>[1] = async (record, round, result) => {
    regressions.refresh([record.cluster]);
    if (record.phase === 'published') await refreshScores(record.cluster);
    observer.roundFinished(record, round, result);
  };
  const finisher = new RoundFinisher(runtime, onFinished, roundFailed);
  const isOver = (key: string) => isFinal(journal.state.rounds.get(key)?.phase ?? 'published');
  const views = new ViewSource(store, isOver);
  journal.onEvent((event) => {
    if ('key' in event && isOver(event.key)) views.forget(event.key);
  });
  const warnAboutSchedules = () => {
    for (const entry of clusters.all)
      observer.scheduleDoesNotFit(entry.plan.cluster, scheduleWarnings(journal.state, entry, joining.isActive));
    if (joining.isActive) joining.defer('schedules', warnAboutSchedules);
  };
  warnAboutSchedules();
  logUnsignedModels(journal.state.view, clusters.all, logger);
  journal.onEvent(({ type }) => {
    if (type === 'fleet-updated') warnAboutSchedules();
  });
  const checkFreshness = followFreshness(runtime, logger);
  const readiness = new Readiness(runtime, clusters.all, closing.signal, logger, metrics, joining);
  const triggers = new RoundTriggers(
    runtime,
    clusters.all,
    waiting,
    observer.roundRefused,
    observer.roundsPutOff,
    (cluster) => routerActivity.listMarks(cluster, now()),
  );
  const memberLiveness = new MemberLiveness(now());
  const contacts = new Contacts(routerActivity, waiting, memberLiveness);
  const served = new ServedSignals(runtime, metrics);
  const shared = { clusters, waiting, routerActivity, memberLiveness, finisher, refreshScores };
  const refreshGauges = () => {
    checkFreshness();
    readiness.checkStoreInBackground();
    readiness.check();
    served.refresh().catch(() => undefined);
    regressions.refresh();
    metrics.regressions(regressions.listActive());
    metrics.nodesActive(activeRouters());
    metrics.committee(memberLiveness.getStatistics(journal.state, now()));
    for (const { plan } of clusters.all)
      metrics.roundsWaitFor(plan.cluster, triggers.next(plan.cluster)?.waitsFor ?? new Set());
    metrics.resultsBlocked(
      assessHealth(journal.state, { ...shared, contacts, readiness, triggers }, false, now()).clusters,
    );
    metrics.enrolmentsWaiting(waitingEnrolments(journal.state, now()).length);
    metrics.privacyBudget(computeBudgetMetrics(journal.state, clusters.all, now()));
    const { view, epoch } = journal.state;
    metrics.expiresIn({
      ...secondsLeft(journal.state, runtime.context.identity.id, now()),
      ...(epoch ? { epoch: (epoch.body.not_after_ms - now()) / 1000 } : {}),
    });
    const known = view.policy.clusters.map(({ cluster }) => cluster);
    metrics.clustersKnown(known);
    const senders = new Map(known.map((cluster) => [cluster, listInvalidSenders(journal.state, cluster)]));
    metrics.routersSuspected(
      new Map([...senders].map(([cluster, ids]) => [cluster, scores.count(view, cluster, ids)])),
    );
    metrics.invalidSenders(new Map([...senders].map(([cluster, ids]) => [cluster, ids.length])));
  };
  let activeSettings = settings;
  const configFile = splitSettings(settings).configFile ?? environment.SECAGG_CONFIG ?? '';
  const reloader = new ClusterReloader(config, journal, clusters, logger, () => {
    readiness.plansChanged();
    logUnsignedModels(journal.state.view, clusters.all, logger);
    warnAboutSchedules();
  });
  const replica = backend.replica?.({
    ...shared,
    runtime,
    take: (next) => reloader.apply(next, 'another replica'),
    changedMs: statSync(configFile, { throwIfNoEntry: false })?.mtimeMs,
    roundFailed,
    unexpected,
  });
  const reload = (from: Settings<object>) =>
    reloader.reload(readServiceSettings(configSchema, from, environment).config, replica?.clusters);
  const logins = new Logins(
    config.loginsFile === undefined ? () => [] : createLoginReader(formatSetting('loginsFile'), config.loginsFile),
    runtime.context.identity.secretKey,
    now,
    (name) => certifiedLogin(journal.state, name, now()),
  );
  const operations = createOperations(runtime, {
    ...shared,
    config,
    contacts,
    views,
    misbehaviour,
    scores,
    triggers,
    proofs: new ProofSource(runtime),
    rounds: new RoundLister(runtime),
    reload: () => reload(activeSettings),
    metrics,
    refreshGauges,
    readiness,
    served,
    regressions,
    logins,
    access: new ReadAccess(runtime, logins),
    page: new URL('./dashboard/', import.meta.url),
  });
  const { face, monitors } = httpServers(operations, config, {
    fresh: () => journal.fresh(),
    reading: () => journal.reading(),
    // Nodes compare their clocks with the `Date` header, so it must show the clock that dates the rounds.
    now,
    logins,
    closing,
    graceMs: config.shutdownGraceMs,
    log: logger,
    metrics,
    onRejected: (cause) => misbehaviour.recordRejection(cause),
    largestBodyBytes: HARD_CAP_BYTES,
  });

  const epochs = {
    lifetimeMs: config.epochLifetimeMs,
    get renewBeforeMs(): number {
      const durations = clusters.all.map(({ plan }) => getActiveDuration(journal.state.view, plan));
      return config.epochRenewBeforeMs ?? renewBefore(config, durations);
    },
    setupTimeoutMs: config.epochSetupTimeoutMs,
  };
  const cleanUp = createRetentionTask(runtime, config, unexpected);
  const methods: Methods = {
    async reload(next = activeSettings) {
      if (closing.signal.aborted) throw new SecaggError('unavailable', 'the service has been closed');
      await reload(next);
      activeSettings = next;
    },
    applyRetention: cleanUp.applyRetention,
  };
  const parts = [
    registry && registration(() => metrics.addTo(registry, refreshGauges)),
    replica?.clusters,
    regressions,
    // On replicas, the task runner invokes the finisher, so it does not follow the journal itself.
    { start: () => (replica ? undefined : finisher.start()), stop: () => finisher.stop() },
    replica?.tasks,
    persistContacts(runtime, contacts, unexpected),
    face,
    monitors,
    ...(replica?.activityTasks ?? []),
    driver,
    every(1000, checkFreshness, true),
    joining,
    readiness,
    config.autoEpochs ? new AutoEpochs(runtime, epochs, observer.epochStarted, unexpected, memberLiveness) : undefined,
    triggers,
    cleanUp,
  ];
  return { parts, face, readiness, methods };
}

/**
 * Returns the default renewal lead time. A round must fit in one epoch, so the next epoch has to be ready while the
 * longest round still fits in the current one.
 */
function renewBefore({ epochLifetimeMs, epochSetupTimeoutMs }: Config, durationsMs: readonly number[]): number {
  const longest = Math.max(0, ...durationsMs);
  return Math.min(
    Math.floor(epochLifetimeMs / 2),
    Math.max(Math.floor(epochLifetimeMs / 10), longest + epochSetupTimeoutMs),
  );
}

/** Returns a function that logs when the fleet documents become current or stale. */
function followFreshness({ journal, now }: RuntimeState, logger: Logger): () => void {
  const log = new FreshnessLog(logger, {
    stale:
      'no round or epoch can start; publish the latest policy, roster and freshness statement (secagg fleet publish)',
    notRequired: 'the policy does not require freshness statements, so a withheld policy or roster would go undetected',
  });
  return () => {
    const status = freshnessOf(journal.state, now());
    log.report(status, freshnessProblem(status));
  };
}
