/**
 * Determines whether this coordinator is ready to run rounds. The result appears in `/readyz`, the log and a metric
 * (docs/reference/troubleshooting.md, "Readiness and what to do").
 */
import { type Condition } from '@secagg/conditions/condition';
import { toFleetCondition } from '@secagg/host/fleet-conditions';
import { ReadinessLog } from '@secagg/host/logs';
import { type CoordinatorMetrics } from '@secagg/metrics';
import {
  certificateProblem,
  clusterUnknown,
  documentProblems,
  nameProblems,
} from '@secagg/protocol/internal/core/fleet/fleet-problems';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { freshnessOf } from '@secagg/protocol/internal/core/fleet/freshness';
import { type CoordinatorReason, type NotReady } from '@secagg/schema/internal/readiness';
import { type Logger } from 'pino';
import { type ClusterPlan, type TriggeredCluster } from '../cluster-config';
import { summarise } from '../conditions/render';
import { planConflict, shuttingDown, storeUnwritable } from '../conditions/service-conditions';
import { type RuntimeState } from '../state/runtime-state';
import { planProblems, planProblemText } from '../planning/plan-problems';
import { type JoiningPeriod } from '../fleet/joining';

type Problem = NotReady<CoordinatorReason>;

const toProblem = (condition: Condition): Problem => summarise(condition) as Problem;

const CLUSTER_SETTING = 'clusters in the configuration file';

/** A store check is a write that any client can trigger, so requests within this interval share one check. */
const STORE_CHECK_MS = 500;
/** The minimum interval between checks for a scrape of the metrics. */
const BACKGROUND_CHECK_MS = 10_000;

export class Readiness {
  private readonly log: ReadinessLog;
  private isWritable = true;
  private isCheckRequested = false;
  private isCheckingInBackground = false;
  private storeCheck: { readonly atMs: number; readonly done: Promise<void> } | undefined;
  /** The cached problems with each cluster's plan, and the fleet documents that they were checked against. */
  private planCache: { readonly view: FleetView; readonly problems: ReadonlyMap<string, Condition[]> } | undefined;

  constructor(
    private readonly runtime: RuntimeState,
    private readonly clusters: readonly TriggeredCluster[],
    private readonly closing: AbortSignal,
    logger: Logger,
    metrics: Pick<CoordinatorMetrics, 'notReady'>,
    private readonly joining: Pick<JoiningPeriod, 'isActive'>,
  ) {
    this.log = new ReadinessLog(logger, (reasons) => metrics.notReady(reasons));
  }

  /** Whether the last store check failed. */
  get isStoreUnwritable(): boolean {
    return !this.isWritable;
  }

  /** Logs any change in readiness, and starts a store check if one is needed. Call this regularly. */
  check(): void {
    if (this.isCheckRequested || !this.isWritable) this.startStoreCheck();
    if (this.joining.isActive) this.log.reportWhileJoining(this.problems());
    else this.log.report(this.problems());
  }

  /** Call this after a database operation has failed, so that the status is correct even if nothing probes it. */
  requestStoreCheck(): void {
    this.isCheckRequested = true;
  }

  /**
   * Starts a store check if one is due. Scrapes call this, because not every deployment has a readiness probe. A scrape
   * cannot wait for the check: a hung database would time it out, and the alerts would report a stopped coordinator.
   */
  checkStoreInBackground(): void {
    if (performance.now() - (this.storeCheck?.atMs ?? -Infinity) > BACKGROUND_CHECK_MS) this.startStoreCheck();
  }

  private startStoreCheck(): void {
    if (this.isCheckingInBackground) return;
    this.isCheckingInBackground = true;
    void this.checkStore().finally(() => {
      this.isCheckingInBackground = false;
    });
  }

  /** Returns the known readiness problems without checking the store. */
  problems(): Problem[] {
    return this.listConditions().map(toProblem);
  }

  listConditions(): Condition[] {
    const { journal, context, now } = this.runtime;
    const { state } = journal;
    const certificate = certificateProblem(state.view, context.identity, 'coordinator', now());
    return [
      ...this.getServiceProblems(),
      ...documentProblems(state.view, freshnessOf(state, now()), now()).map(this.addRemedies),
      ...(certificate ? [this.addRemedies(certificate)] : []),
      ...[...this.getPlanProblems(state.view).values()].flat(),
      ...this.getNameProblems(state.view),
    ];
  }

  /** Checks that the store is writable, and returns any problems that prevent serving requests. */
  async checkStore(): Promise<Problem[]> {
    if (!this.storeCheck || performance.now() - this.storeCheck.atMs > STORE_CHECK_MS) {
      this.isCheckRequested = false;
      this.storeCheck = { atMs: performance.now(), done: this.runtime.store.check() };
    }
    try {
      await this.storeCheck.done;
      this.isWritable = true;
    } catch {
      this.isWritable = false;
    }
    return this.getServiceProblems().map(toProblem);
  }

  private getServiceProblems(): Condition[] {
    return [...(this.closing.aborted ? [shuttingDown()] : []), ...(this.isWritable ? [] : [storeUnwritable()])];
  }

  plansChanged(): void {
    this.planCache = undefined;
  }

  /** Returns the problems with the plan of each configured cluster. */
  getPlanProblems(view: FleetView): ReadonlyMap<string, Condition[]> {
    if (this.planCache?.view !== view)
      this.planCache = {
        view,
        problems: new Map(this.clusters.map(({ plan }) => [plan.cluster, this.checkPlan(view, plan)])),
      };
    return this.planCache.problems;
  }

  private getNameProblems(view: FleetView): Condition[] {
    const planned = new Set<string>(this.clusters.map(({ plan }) => plan.cluster));
    const members = view.policy.clusters.flatMap((cluster) => (planned.has(cluster.cluster) ? cluster.members : []));
    return nameProblems(view, { members }, this.runtime.now()).map(this.addRemedies);
  }

  private checkPlan(view: FleetView, plan: ClusterPlan): Condition[] {
    const { cluster } = plan;
    if (!view.policy.clusters.some((entry) => entry.cluster === cluster))
      return [this.addRemedies(clusterUnknown(view, cluster, CLUSTER_SETTING))];
    return planProblems(view, plan).map((problem) => planConflict({ cluster, violation: planProblemText(problem) }));
  }

  private readonly addRemedies = (problem: Parameters<typeof toFleetCondition>[0]): Condition =>
    toFleetCondition(problem, {
      id: this.runtime.context.identity.id,
      owner: 'operator',
      clusterSetting: CLUSTER_SETTING,
    });
}
