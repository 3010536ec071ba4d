/** Assembles the node. Its parts start in order and stop in reverse order. */
import { parseServiceUrl, pause } from '@secagg/client';
import { collectRegularly, hashToken, loops, type ServiceEnvironment, startParts, startTraces } from '@secagg/host';
import { httpServers, Logins } from '@secagg/http';
import { authorityKeysOf, certificateProblem } from '@secagg/protocol';
import { fleetDocumentsMessage, SecaggError } from '@secagg/schema';
import { PriorCache } from './beliefs/prior-cache';
import { followTotals } from './beliefs/totals';
import { Committee } from './committee/committee';
import { type Member } from './committee/member';
import { type Config, named } from './config';
import { isTransient } from './connection/coordinator-contact';
import { Enrolment } from './fleet/enrolment';
import { DocumentsDirectory, FreshnessWatch } from './fleet/freshness-watch';
import { Readiness } from './readiness';
import { Standing } from './fleet/standing';
import { Gauges } from './gauges';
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
import { VectorService } from './rounds/vector-service';
import { createOperations } from './routes';
import { MAX_PAYLOADS_BYTES } from './routes/ingest';
import { type RoutingFeedback } from './routing/feedback';
import { RoutingService } from './routing/routing-service';

/** How long a shutdown waits for requests in progress. */
export const STOP_GRACE_MS = 5000;
/** A plan changes only when the coordinator restarts with a new one, so it is polled rarely. */
const PLAN_EVERY_MS = 3_600_000;
/** A node that may accept vectors validates them against the plan, so it must notice a change sooner. */
const VECTOR_PLAN_EVERY_MS = 30_000;

export interface RunningNode {
  /** The listening port, or 0 on a Unix socket. */
  readonly port: number;
  close(): Promise<void>;
}

export interface NodeEnvironment extends ServiceEnvironment {
  /** The bundle of observations-worker.ts. */
  readonly workerScript: URL | string;
  /** The directory of the built dashboard. If omitted, no dashboard is served. */
  readonly page?: URL;
}

/** @throws HostFault if a file or key is invalid */
export async function startRouterNode(config: Config, host: NodeEnvironment): Promise<RunningNode> {
  const { logger, onFailure, now = Date.now, collectGarbage, environment = process.env } = host;
  if (config.auditorsPerRound !== undefined)
    logger.warn(`${named('auditorsPerRound')} has no effect; run \`secagg audit\` on a schedule instead`);
  const files = await readStartFiles(config, environment, (problem) => logger.warn(problem));
  const traces = await startTraces('router-node', config.id, logger, environment);
  const node = createNode(config, files, logger, traces, now, collectGarbage);
  const stores = await openStores(node, files, host.workerScript, onFailure);
  const { face, monitors, loops } = wire(node, stores, files.token, host.page, onFailure);
  const close = await startParts([
    { name: 'traces', stop: () => traces.stop() },
    { name: 'stores', stop: () => stores.close() },
    { name: 'coordinator client', stop: () => node.client.close() },
    { name: 'data releases', stop: () => stores.releases.stop() },
    face,
    monitors,
    loops,
  ]);
  const address = face.address();
  logger.info({ ...address, coordinator: parseServiceUrl(config.coordinatorUrl).shown }, 'router-node listening');
  return { port: 'port' in address ? address.port : 0, close };
}

/** Creates and connects the node's components without starting them. */
function wire(
  node: Node,
  stores: Stores,
  token: StartFiles['token'],
  page: URL | undefined,
  onFailure: (error: unknown) => void,
) {
  const { config, log, metrics } = node;
  const { store, observations, releases, seats } = stores;
  const standing = new Standing(store.misbehaviour, metrics, log, node.now);
  node.fleet.onRejected = (error, view) => standing.recordFromError(authorityKeysOf(view), error);
  const fleetId = () => (store.journal.hasBegun ? store.journal.state.view.fleet : undefined);
  const priors = new PriorCache(store.history, observations, fleetId, node.now, log, config);
  const values = new ValueLog(metrics, log);
  const routing = new RoutingService(node, priors, observations);
  const router: Router = {
    ...node,
    store,
    observations: withIngestListener(observations, (feedback) => {
      if (feedback) routing.learn(feedback);
      priors.changed();
    }),
    releases,
    standing,
    values,
    names: createNames(node.aliases, config, (key) => values.isListed(key)),
    reports: new Reports(metrics),
    priors,
    routing,
    vectors: new VectorService(config, store, observations, () => participant.progress),
  };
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
  const operations = createOperations(sources, { logins, page }, () => {
    freshness.check();
    readiness.show();
    return gauges.refresh();
  });
  return {
    ...httpServers(operations, config, {
      logins,
      isPrivate: logins !== undefined,
      closing: new AbortController(),
      graceMs: STOP_GRACE_MS,
      log,
      metrics,
      largestBodyBytes: Math.max(MAX_PAYLOADS_BYTES, fleetDocumentsMessage.maxBytes),
    }),
    loops: loops(
      [
        (signal) => participant.run(signal),
        (signal) => freshness.run(signal),
        (signal) => new Enrolment(node).run(signal),
        (signal) => readiness.run(signal),
        (signal) => watchPlan(router, signal),
        (signal) => priors.run(signal),
        (signal) => routing.usage.run(signal),
        (signal) => followTotals(router, signal),
        (signal) => enforceRetention(router, signal),
        (signal) => collectRegularly(node.collectGarbage, signal),
        (signal) => (committee ? committee.run(signal) : warnWithoutStoreKey(node, signal)),
      ],
      onFailure,
    ),
  };
}

/** Wraps the store so that a listener runs after each ingested batch, before the client gets its response. */
function withIngestListener(store: ObservationStore, listener: (feedback?: RoutingFeedback) => void): ObservationStore {
  const notify = async <T extends { readonly feedback?: RoutingFeedback }>(pending: Promise<T>): Promise<T> => {
    const result = await pending;
    listener(result.feedback);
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
  const everyMs = config.privacyUnit === 'router' ? VECTOR_PLAN_EVERY_MS : PLAN_EVERY_MS;
  for (let failures = 0; !signal.aborted; ) {
    try {
      const plan = await client.catalogue(config.cluster, { signal, attempts: 1 });
      // Ignore errors, because the plan is used only for display and a failing store reports its own error.
      if (plan) observations.plan(plan.keys).catch(() => undefined);
      if (plan && !plan.vector) values.learn(plan, 'planned');
      vectors.learn(plan?.vector);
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
