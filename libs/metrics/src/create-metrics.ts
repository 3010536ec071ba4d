import { type EvidenceKind, type ProblemCode, SecaggError } from '@secagg/schema';
import { checkFunction } from '@secagg/schema/internal/bytes';
import { EVIDENCE_KINDS } from '@secagg/schema/internal/evidence-kinds';
import { checkOptions, type OptionList } from '@secagg/schema/internal/options';
import { problems } from '@secagg/schema/internal/problems';
import { coordinatorReasons, parentReasons, routerNodeReasons } from '@secagg/schema/internal/readiness';
import { backupMetrics } from './backups';
import { fleetMetrics } from './fleet';
import { Instruments } from './instruments';
import { lifetimeMetrics } from './lifetimes';
import { differenceMetrics } from './own-comparison';
import { addProcessMetrics } from './process-metrics';
import { budgetMetric, lastRoundMetric, roundMetrics, signalMetric, waitMetrics } from './rounds';
import { contactMetrics, ingestMetrics } from './router-node';
import { comparisonMetrics } from './comparison';
import { regressionMetric } from './regressions';
import { routingMetrics } from './routing';
import { fleetResultMetrics } from './fleet-result';
import { pairEstimateMetrics } from './pair-estimates';
import { routingUsageMetrics } from './routing-usage';
import { type ApplicationRegistry } from './share-metrics';
import { tlsExpiryMetric } from './tls';
import { version } from '../package.json';

/*
 * The metrics objects have one function for each event. Their arguments are counts, durations, problem codes, clusters
 * of the fleet policy and keys of a public catalogue. Labels are limited to `cluster`, `key` and values from fixed
 * lists. A router id or a value from a contribution therefore cannot appear in the output.
 */

export interface MetricsOptions<App extends 'coordinator' | 'router-node'> {
  readonly app: App;
  /**
   * Your application's prom-client registry, to which the metrics are added. Process metrics are never added, and
   * `http_request_duration_seconds` gets the prefix `secure_agg_`, so that no name conflicts with yours.
   */
  readonly registry?: ApplicationRegistry;
  /**
   * Whether `exposition()` includes the process's CPU, memory, event loop and garbage collection metrics. Defaults to
   * true unless `registry` is set.
   */
  readonly processMetrics?: boolean;
}

const OPTIONS: OptionList<MetricsOptions<'coordinator'>> = { app: 'plain', registry: 'plain', processMetrics: 'plain' };

/**
 * Creates the Prometheus metrics of a coordinator or a node, with one function for each event.
 * @throws SecaggError `invalid` if `app` is unknown, or if `registry` already contains the metrics of another
 * service. The event functions throw the same error for an argument that they cannot record.
 * @example
 * ```ts
 * import { createMetrics } from '@secagg/metrics';
 * import { register } from 'prom-client';
 *
 * const metrics = createMetrics({ app: 'coordinator', registry: register });
 * metrics.messageRefused('bad_signature');
 * console.log(await register.metrics());
 * ```
 */
export function createMetrics(options: MetricsOptions<'coordinator'>): CoordinatorMetrics;
export function createMetrics(options: MetricsOptions<'router-node'>): RouterNodeMetrics;
export function createMetrics(options: MetricsOptions<'coordinator' | 'router-node'>) {
  checkOptions('createMetrics', options, OPTIONS);
  const { app, registry, processMetrics = registry === undefined } = options;
  if (app !== 'coordinator' && app !== 'router-node')
    throw new SecaggError('invalid', `invalid option app: expected 'coordinator' or 'router-node', got ${String(app)}`);
  const metrics = app === 'coordinator' ? coordinatorMetrics(processMetrics) : routerNodeMetrics(processMetrics);
  if (registry) metrics.addTo(registry);
  return withCodedErrors(metrics);
}

type EventFunction = (...args: unknown[]) => unknown;

/** Converts the `TypeError` that a missing or mistyped argument causes, mostly in prom-client, to a coded error. */
function withCodedErrors<Metrics extends object>(metrics: Metrics): Metrics {
  const wrap =
    (name: string, record: EventFunction) =>
    (...args: unknown[]): unknown => {
      try {
        return record(...args);
      } catch (error) {
        if (!(error instanceof TypeError)) throw error;
        throw new SecaggError('invalid', `invalid arguments of ${name}: ${error.message}`);
      }
    };
  return Object.fromEntries(
    Object.entries(metrics).map(([name, value]) => [
      name,
      typeof value === 'function' ? wrap(name, value as EventFunction) : value,
    ]),
  ) as Metrics;
}

export type CoordinatorMetrics = ReturnType<typeof coordinatorMetrics>;

export function coordinatorMetrics(includeProcess: boolean) {
  const instruments = new Instruments();
  const { contributionCounted, contributionChecked, roundEnded, participantsOfLast } = roundMetrics(instruments);
  const { participation, ...fleet } = fleetMetrics(instruments);
  // `secure_agg_failures_total` also counts rejected messages and failed starts, so it cannot replace this counter.
  const failed = instruments.clusterCounter(
    'federation_rounds_failed_total',
    'Rounds that were aborted or remained undecided',
  );
  return {
    ...commonMetrics(instruments, 'coordinator', coordinatorReasons, includeProcess),
    ...fleet,
    ...waitMetrics(instruments),
    backups: backupMetrics(instruments),
    /** Records a contribution that was checked in `seconds` and durably accepted. Do not call this for a retry. */
    contributionAccepted: (cluster: string, seconds: number) => {
      contributionCounted(cluster);
      contributionChecked(seconds);
    },
    /** Records the time taken to check a rejected contribution. `messageRefused` counts the rejection. */
    contributionChecked,
    /**
     * Records a completed round.
     * @param rate the number of participants divided by the number of active routers
     */
    roundCompleted: (cluster: string, seconds: number, participants: number, rate: number) => {
      roundEnded(cluster, seconds, participants);
      participation(cluster, rate);
    },
    /** Records a round that was aborted or remained undecided. `roundFailed` counts the reason. */
    roundUnpublished: (cluster: string) => failed.inc({ cluster }),
    /** Records the participation in a round that another replica published. */
    participants: (cluster: string, participants: number, rate: number) => {
      participantsOfLast(cluster, participants);
      participation(cluster, rate);
    },
    lastRound: lastRoundMetric(instruments),
  };
}

export type RouterNodeMetrics = ReturnType<typeof routerNodeMetrics>;

export function routerNodeMetrics(includeProcess: boolean) {
  const instruments = new Instruments();
  const { contributionCounted, contributionChecked, roundEnded } = roundMetrics(instruments);
  const common = commonMetrics(instruments, 'router-node', routerNodeReasons, includeProcess);
  return {
    ...common,
    contributionSent: contributionCounted,
    /** Records a contribution that this committee member checked in `seconds` and accepted. */
    contributionChecked,
    /**
     * Records a rejection of this node's own contribution. With `seconds`, records a contribution that this committee
     * member excluded.
     */
    contributionRefused: (code: ProblemCode, seconds?: number) => {
      common.messageRefused(code);
      if (seconds !== undefined) contributionChecked(seconds);
    },
    roundVerified: roundEnded,
    ...contactMetrics(instruments),
    ...ingestMetrics(instruments),
    ...routingMetrics(instruments),
    ...routingUsageMetrics(instruments),
    ...pairEstimateMetrics(instruments),
    ...fleetResultMetrics(instruments),
    ...comparisonMetrics(instruments),
    differencesFromFleet: differenceMetrics(instruments),
  };
}

/** The metrics of the parent service, which adds up the results of cohorts. */
export type ParentMetrics = ReturnType<typeof createParentMetrics>;

export function createParentMetrics({ processMetrics = true } = {}) {
  const instruments = new Instruments();
  return {
    ...serviceMetrics(instruments, 'parent', parentReasons, processMetrics),
    lastRound: lastRoundMetric(instruments),
  };
}

/** Creates the metrics that coordinators and nodes share. */
function commonMetrics(instruments: Instruments, service: string, reasons: readonly string[], includeProcess: boolean) {
  const serviceFunctions = serviceMetrics(instruments, service, reasons, includeProcess);
  const implausible = instruments.clusterCounter(
    'secure_agg_rounds_implausible_total',
    'Published (coordinator) or verified (node) rounds with no usable result, because honest routers cannot have ' +
      'produced their sums',
  );
  const misbehaviour = instruments.counter(
    'secure_agg_misbehaviour_proven_total',
    'Cases of misbehaviour proven by signed statements, by kind',
    ['kind'],
  );
  for (const kind of EVIDENCE_KINDS) misbehaviour.inc({ kind }, 0);
  return {
    ...serviceFunctions,
    /** Records a round that ended without a result, or whose result failed verification. */
    roundFailed: serviceFunctions.messageRefused,
    /** Initialises the counters of this process's clusters to zero. */
    clustersKnown: (clusters: Iterable<string>) => instruments.openClusters(clusters),
    privacyBudget: budgetMetric(instruments),
    misbehaviourProven: (kind: EvidenceKind) => misbehaviour.inc({ kind }),
    roundImplausible: (cluster: string) => implausible.inc({ cluster }),
    expiresIn: expiryMetric(instruments),
    tlsExpiry: tlsExpiryMetric(instruments),
    lifetimes: lifetimeMetrics(instruments),
    regressions: regressionMetric(instruments),
    signalServed: signalMetric(instruments),
  };
}

/** The seconds until each item expires. Items that the party does not need, or does not have yet, are absent. */
interface SecondsLeft {
  readonly policy?: number;
  readonly roster?: number;
  /** The party's own certificate. */
  readonly certificate?: number;
  /** The statement that the policy and roster are current. The party stops working if it expires. */
  readonly freshness?: number;
  /** The delegated key that signs the statements. */
  readonly freshness_key?: number;
  readonly epoch?: number;
}

function expiryMetric(instruments: Instruments): (left: SecondsLeft) => void {
  const gauge = instruments.gauge(
    'secure_agg_expires_in_seconds',
    'Seconds until the policy, roster, own certificate, freshness statement or (at a coordinator) online key or ' +
      'epoch expires; 0 or less after expiry. Absent if the item is not needed',
    ['document'],
  );
  return (left) => {
    gauge.reset();
    for (const [document, seconds] of Object.entries(left)) gauge.set({ document }, seconds as number);
  };
}

/**
 * Creates the metrics that every service has.
 * @param reasons the reasons for which the service can be not ready
 */
function serviceMetrics(
  instruments: Instruments,
  service: string,
  reasons: readonly string[],
  includeProcess: boolean,
) {
  instruments
    .gauge('secure_agg_build_info', 'Always 1; the labels give the service and its version', ['service', 'version'])
    .set({ service, version }, 1);
  if (includeProcess) addProcessMetrics(instruments.registry);
  const duration = instruments.histogram(
    'http_request_duration_seconds',
    'Time from receiving the request headers to the response, by operation and status class; excludes long polls',
    [0.005, 0.025, 0.1, 0.5, 2.5, 10],
    ['operation', 'status'],
  );
  const notReady = instruments.gauge(
    'secure_agg_not_ready',
    '1 for each reason why the service is not ready, as listed by /readyz, and 0 otherwise',
    ['reason'],
  );
  for (const reason of reasons) notReady.set({ reason }, 0);
  return {
    contentType: instruments.registry.contentType as string,
    /** Returns all metrics of the process in the Prometheus text format. */
    exposition: () => {
      instruments.updateGauges();
      return instruments.registry.metrics();
    },
    /** Runs `update` before each scrape, instead of any earlier function. The aggregator classes set their gauges in it. */
    beforeScrape: (update: () => void) => {
      checkFunction('update', update);
      instruments.updateGauges = update;
    },
    /**
     * Adds the metrics to an application's registry, like the `registry` option. Returns a function that removes them.
     * @param refresh Runs before each scrape of the registry.
     */
    addTo: (registry: ApplicationRegistry, refresh?: () => unknown) => instruments.share(registry, refresh),
    /** Lists the metrics, for the documentation. */
    describe: () => instruments.describe(),
    /** Counts a failure by its problem code, or by one of the three reasons of GAP-372. */
    messageRefused: failureCounters(instruments),
    /**
     * Initialises the durations of successful responses to zero. Call it once, before the first request. The other
     * status classes would add over a thousand series, and `secure_agg_failures_total` counts rejections from zero.
     */
    operationsKnown: (operations: readonly string[]) => {
      for (const operation of operations) duration.zero({ operation, status: '2xx' });
    },
    /**
     * Records a response, including a rejection. Long polls are not recorded, because the client chooses their
     * duration.
     */
    requestAnswered: (operation: string, status: number, seconds: number) =>
      duration.observe({ operation, status: `${Math.floor(status / 100)}xx` }, seconds),
    notReady: (found: ReadonlySet<string>) => {
      for (const reason of reasons) notReady.set({ reason }, Number(found.has(reason)));
    },
  };
}

/** GAP-372's third reason, `insufficient_participants`, is also a problem code. */
type FailureCode = ProblemCode | 'unauthorized' | 'validation_error';

function getReason(code: FailureCode): string {
  if (code === 'unauthorized' || code === 'validation_error') return code;
  if (Object.hasOwn(problems, code)) return problems[code].metric;
  const expected = 'the code of a SecaggError, unauthorized, insufficient_participants or validation_error';
  const actual = typeof code === 'string' ? JSON.stringify(code.slice(0, 80)) : typeof code;
  throw new SecaggError('invalid', `invalid code: expected ${expected}, got ${actual}`, { path: 'code' });
}

const AUTHENTICATION: ReadonlySet<FailureCode> = new Set<FailureCode>([
  'unauthorized',
  'bad_token',
  'unknown_party',
  'bad_certificate',
  'bad_signature',
  'wrong_role',
  'expired',
  'revoked',
]);
const MALFORMED: ReadonlySet<FailureCode> = new Set<FailureCode>([
  'malformed',
  'not_canonical',
  'too_large',
  'invalid',
]);

/**
 * Returns a function that counts a failure by its problem code. The counters for failed authentications and malformed
 * messages derive from the same code, so the three counters always agree. Every reason starts at zero, because a rate
 * would miss the first failure of a series that did not exist before.
 */
function failureCounters(instruments: Instruments): (code: ProblemCode | 'unauthorized' | 'validation_error') => void {
  const failures = instruments.counter('secure_agg_failures_total', 'Rejected messages and failed rounds, by reason', [
    'reason',
  ]);
  const authentication = instruments.counter(
    'federation_failed_authentications_total',
    'Messages rejected because of their sender, token, certificate, role or signature',
  );
  const malformed = instruments.counter(
    'federation_malformed_messages_total',
    'Messages that could not be decoded or had a field out of range',
  );
  for (const { metric: reason } of Object.values(problems)) failures.inc({ reason }, 0);
  return (code) => {
    failures.inc({ reason: getReason(code) });
    if (AUTHENTICATION.has(code)) authentication.inc();
    if (MALFORMED.has(code)) malformed.inc();
  };
}
