/** Assembles the node. Its parts start in order and stop in reverse order. */
import { parseServiceUrl, pause } from '@secagg/client';
import {
  hashToken,
  type HostOptions,
  loops,
  type OpenedService,
  registration,
  type ServiceContext,
  type ServiceProcess,
  type Settings,
  startService,
  startTraces,
  wipeStoreKey,
} from '@secagg/host';
import { httpServers, Logins } from '@secagg/http';
import { authorityKeysOf, certificateProblem } from '@secagg/protocol';
import { fleetDocumentsMessage, SecaggError } from '@secagg/schema';
import { describeAdvice, listAdviceWarnings } from './beliefs/advice-status';
import { PriorCache } from './beliefs/prior-cache';
import { followTotals } from './beliefs/totals';
import { Committee } from './committee/committee';
import { type Member } from './committee/member';
import { type Config, configSchema, named, type RouterNodeSettings } from './config';
import { isTransient } from './connection/coordinator-contact';
import { createDirectCalls, type DirectCalls } from './direct-calls';
import { Enrolment } from './fleet/enrolment';
import { DocumentsDirectory, FreshnessWatch } from './fleet/freshness-watch';
import { Readiness } from './readiness';
import { Standing } from './fleet/standing';
import { Gauges } from './gauges';
import { type RouterNode } from './handle';
import { readStartFiles, type StartFiles } from './key-files';
import { createNode, type Node } from './node';
import { createNames } from './observations/names';
import { type ObservationStore } from './observations/observation-service';
import { Reports } from './observations/reports';
import { enforceRetention } from './rounds/retention';
import { ValueLog } from './observations/values';
import { openStores, type Stores } from './open-stores';
import { Participant } from './rounds/participant';
import { type Router } from './rounds/router';
import { findExhaustedBudget } from './rounds/vector-budget';
import { SHAPE_EVERY_MS, VectorService } from './rounds/vector-service';
import { createOperations } from './routes';
import { MAX_PAYLOADS_BYTES } from './routes/ingest';
import { type BatchOutcome } from './observations/messages';
import { RoutingService } from './routing/routing-service';
import { checkExposure, checkValues, ModelsInUse } from './setup-warnings';
import { SignalService } from './signals/signal-service';
import { type Warning } from './warnings';

/** How long a shutdown waits for requests in progress. */
export const STOP_GRACE_MS = 5000;
/** A plan changes only when the coordinator restarts with a new one, so it is polled rarely. */
const PLAN_EVERY_MS = 3_600_000;
/** A node that may accept vectors validates them against the plan, so it must notice a change sooner. */
const VECTOR_PLAN_EVERY_MS = 30_000;

type Loop = (signal: AbortSignal) => Promise<void>;

export interface RouterNodeOptions extends HostOptions {
  /** The bundle of observations-worker.ts. By default, it is next to this module. */
  readonly workerScript?: URL | string;
}

/**
 * Starts a node in this process. apps/library/src/index.ts has the public documentation.
 * @throws HostFault if a setting, file or key is invalid
 */
export function startRouterNode(
  settings: Settings<RouterNodeSettings> | ServiceProcess<Config>,
  options: RouterNodeOptions = {},
): Promise<RouterNode> {
  const { workerScript = new URL('./observations-worker.js', import.meta.url) } = options;
  const open = (context: ServiceContext<Config>) => openNode(context, workerScript);
  return startService({ name: 'router-node', schema: configSchema, open }, settings, options);
}

async function openNode(
  context: ServiceContext<Config>,
  workerScript: URL | string,
): Promise<OpenedService<DirectCalls>> {
  const { config, logger, environment, start } = context;
  if (config.auditorsPerRound !== undefined)
    logger.warn(`${named('auditorsPerRound')} has no effect; run \`secagg audit\` on a schedule instead`);
  const files = await readStartFiles(config, environment, (problem) => logger.warn(problem));
  await start({ name: 'store key', stop: () => wipeStoreKey(files.storeKey) });
  const traces = await startTraces('router-node', config.id, logger, environment);
  await start({ name: 'traces', stop: () => traces.stop() });
  const node = createNode(context, files, traces);
  await start({ name: 'coordinator client', stop: () => node.client.close() });
  const stores = await openStores(node, files, workerScript, context);
  await start(
    { name: 'stores', stop: () => stores.close() },
    { name: 'data releases', stop: () => stores.releases.stop() },
  );
  const { metrics, direct, vectors, face, monitors, loops, checkReadiness } = wire(node, stores, files.token, context);
  await start(metrics, direct, { name: 'vector calls', stop: () => vectors.close() }, face, monitors, loops);
  const address = face.address();
  const coordinator = config.coordinatorUrl && parseServiceUrl(config.coordinatorUrl).shown;
  logger.info({ ...address, coordinator }, 'router-node listening');
  return { address, checkReadiness, methods: createDirectCalls(direct, vectors) };
}

/** Creates and connects the node's components without starting them. */
function wire(node: Node, stores: Stores, token: StartFiles['token'], { registry, onFailure }: ServiceContext<Config>) {
  const { config, log, metrics } = node;
  const { store, observations, releases, seats } = stores;
  const standing = new Standing(store.misbehaviour, metrics, log, node.now);
  node.fleet.onRejected = (error, view) => standing.recordFromError(authorityKeysOf(view), error);
  const fleetId = () => (store.journal.hasBegun ? store.journal.state.view.fleet : undefined);
  const priors = new PriorCache(store.history, observations, fleetId, node.now, log, config);
  const values = new ValueLog(metrics, log);
  const routing = new RoutingService(node, priors, observations);
  const modelsInUse = new ModelsInUse(values, node.now);
  const exposure = checkExposure(config);
  for (const { code, detail, action } of exposure) log.warn({ code }, `${detail}; ${action}`);
  node.warnings.watch(() => [...exposure, ...modelsInUse.check(), ...checkValues(values)]);
  let roundWarnings: readonly Warning[] = [];
  node.warnings.watch(() => [...roundWarnings, ...routing.coverage.listWarnings()]);
  const prepare: ObservationStore['prepare'] = async (preparation) => {
    const prepared = await observations.prepare(preparation);
    roundWarnings = prepared.warnings;
    return prepared;
  };
  node.warnings.watch(() =>
    listAdviceWarnings(
      describeAdvice(config.fleetAdvice, priors.current?.agreement),
      priors.current?.published.pack.rounds ?? [],
      routing.usage.getScoreStatus().routed_requests > 0,
    ),
  );
  const router: Router = {
    ...node,
    store,
    observations: withIngestListener({ ...observations, prepare }, ({ feedback, compared = [] }) => {
      routing.usage.addComparedScores(compared);
      if (feedback) routing.learn(feedback);
      for (const { model, failure } of feedback?.outcomes ?? []) if (!failure) modelsInUse.add(model);
      priors.changed();
    }),
    releases,
    standing,
    values,
    modelsInUse,
    names: createNames(node.aliases, config, (key) => values.isListed(key)),
    reports: new Reports(metrics),
    priors,
    routing,
    signals: new SignalService(node, observations, values),
    vectors: new VectorService(
      config,
      store,
      observations,
      () => participant.progress,
      (report) => findExhaustedBudget(router, report),
    ),
  };
  node.warnings.watch(() => [router.vectors.findExhaustedBudget() ?? []].flat());
  const member: Member | undefined = seats && { ...node, store: seats, standing };
  node.fleet.add(store.journal);
  const directory =
    config.documentsDir === undefined ? undefined : new DocumentsDirectory(config.documentsDir, node.fleet, log);
  directory?.check();
  const freshness = new FreshnessWatch(node, directory);
  const participant: Participant = new Participant(router);
  const readiness = new Readiness(router, member !== undefined, participant);
  const committee = member && new Committee(member);

  const gauges = new Gauges(router);
  // Any client that has the node's token acts as its operator.
  const owner =
    token === undefined ? undefined : ({ name: config.id, role: 'operator', tokenHash: hashToken(token) } as const);
  const logins = owner && new Logins(() => [owner], node.context.identity.secretKey, node.now);
  const sources = { router, participant, readiness, member };
  const refreshGauges = () => {
    freshness.check();
    readiness.show();
    return gauges.refresh();
  };
  const page = new URL('./dashboard/', import.meta.url);
  const operations = createOperations(sources, { logins, page }, refreshGauges);
  const fleetLoops: Loop[] = [
    (signal) => participant.run(signal),
    (signal) => freshness.run(signal),
    (signal) => new Enrolment(node).run(signal),
    (signal) => watchPlan(router, signal),
    (signal) => (committee ? committee.run(signal) : warnWithoutStoreKey(node, signal)),
  ];
  const ownLoops: Loop[] = [
    (signal) => readiness.run(signal),
    (signal) => priors.run(signal),
    (signal) => routing.usage.run(signal),
    (signal) => routing.saveCosts(signal),
    (signal) => followTotals(router, signal),
    (signal) => enforceRetention(router, signal),
  ];
  return {
    metrics: registry && registration('shared metrics', () => metrics.addTo(registry, refreshGauges)),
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
    }),
    loops: loops(config.standalone ? ownLoops : [...fleetLoops, ...ownLoops], onFailure),
  };
}

type Ingested = Pick<BatchOutcome, 'feedback' | 'compared'>;

/** Wraps the store so that a listener runs after each ingested batch, before the client gets its response. */
function withIngestListener(store: ObservationStore, listener: (result: Ingested) => void): ObservationStore {
  const notify = async <T extends Ingested>(pending: Promise<T>): Promise<T> => {
    const result = await pending;
    listener(result);
    return result;
  };
  return { ...store, accept: (batch) => notify(store.accept(batch)), ingest: (step) => notify(store.ingest(step)) };
}

async function warnWithoutStoreKey({ fleet, context, now, log }: Node, signal: AbortSignal): Promise<void> {
  const view = await fleet.untilKnown(signal).catch(() => undefined);
  if (view && !certificateProblem(view, context.identity, 'committee', now()))
    log.warn(`this node may serve on the committee, but cannot take a seat without ${named('storeKeyFile')}`);
}

/** Polls the planned catalogue, so that the operator can check the gateway's names before the first round. */
async function watchPlan(router: Router, signal: AbortSignal): Promise<void> {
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
