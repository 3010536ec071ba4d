/**
 * Determines whether this coordinator is ready to run rounds. The result appears in `/readyz`, the log and a metric
 * (docs/reference/troubleshooting.md, "Readiness and what to do").
 */
import { ReadinessLog, Watch } from '@secagg/host';
import { type CoordinatorMetrics } from '@secagg/metrics';
import {
  certificateProblem,
  clusterUnknown,
  documentProblems,
  type FleetView,
  freshnessOf,
  nameProblems,
} from '@secagg/protocol';
import { type CoordinatorReason, type NotReady } from '@secagg/schema';
import { type Logger } from 'pino';
import { type ClusterPlan, type TriggeredCluster } from '../cluster-config';
import { type RuntimeState } from '../runtime-state';
import { planProblems, planProblemText } from '../rounds/plan-problems';
import { type JoiningPeriod } from './joining';

type Problem = NotReady<CoordinatorReason>;

/** A store check is a write that any client can trigger, so requests within this interval share one check. */
const STORE_CHECK_MS = 500;
/** How often a failed store is rechecked in the background. */
const FAILED_STORE_CHECK_MS = 10_000;

export class Readiness extends Watch {
  private readonly log: ReadinessLog;
  private isWritable = true;
  private storeCheck: { readonly atMs: number; readonly done: Promise<void> } | undefined;
  /** The cached problems with each cluster's plan, and the fleet documents that they were checked against. */
  private planCache: { readonly view: FleetView; readonly problems: ReadonlyMap<string, Problem[]> } | undefined;

  constructor(
    private readonly runtime: RuntimeState,
    private readonly clusters: readonly TriggeredCluster[],
    private readonly closing: AbortSignal,
    logger: Logger,
    metrics: Pick<CoordinatorMetrics, 'notReady'>,
    private readonly joining: Pick<JoiningPeriod, 'isActive'>,
  ) {
    super(1000);
    this.log = new ReadinessLog(logger, (reasons) => metrics.notReady(reasons));
  }

  /** Logs any change in readiness. */
  check(): void {
    if (!this.isWritable && performance.now() - (this.storeCheck?.atMs ?? 0) > FAILED_STORE_CHECK_MS)
      void this.checkStore();
    if (this.joining.isActive) this.log.reportWhileJoining(this.problems());
    else this.log.report(this.problems());
  }

  /** Returns the known readiness problems without checking the store. */
  problems(): Problem[] {
    const { journal, context, now } = this.runtime;
    const { state } = journal;
    const certificate = certificateProblem(state.view, context.identity, 'coordinator', now());
    return [
      ...this.getServiceProblems(),
      ...documentProblems(state.view, freshnessOf(state, now()), now()),
      ...(certificate ? [certificate] : []),
      ...[...this.getPlanProblems(state.view).values()].flat(),
      ...this.getNameProblems(state.view),
    ];
  }

  /** Checks that the store is writable, and returns any problems that prevent serving requests. */
  async checkStore(): Promise<Problem[]> {
    if (!this.storeCheck || performance.now() - this.storeCheck.atMs > STORE_CHECK_MS)
      this.storeCheck = { atMs: performance.now(), done: this.runtime.store.check() };
    try {
      await this.storeCheck.done;
      this.isWritable = true;
    } catch {
      this.isWritable = false;
    }
    return this.getServiceProblems();
  }

  private getServiceProblems(): Problem[] {
    return [...(this.closing.aborted ? [shuttingDown] : []), ...(this.isWritable ? [] : [unwritable])];
  }

  plansChanged(): void {
    this.planCache = undefined;
  }

  /** Returns the problems with the plan of each configured cluster. */
  getPlanProblems(view: FleetView): ReadonlyMap<string, Problem[]> {
    if (this.planCache?.view !== view)
      this.planCache = {
        view,
        problems: new Map(this.clusters.map(({ plan }) => [plan.cluster, checkPlan(view, plan)])),
      };
    return this.planCache.problems;
  }

  private getNameProblems(view: FleetView): Problem[] {
    const planned = new Set<string>(this.clusters.map(({ plan }) => plan.cluster));
    const members = view.policy.clusters.flatMap((cluster) => (planned.has(cluster.cluster) ? cluster.members : []));
    return nameProblems(view, { members }, this.runtime.now());
  }
}

function checkPlan(view: FleetView, plan: ClusterPlan): Problem[] {
  const known = view.policy.clusters.some(({ cluster }) => cluster === plan.cluster);
  if (!known) return [clusterUnknown(view, plan.cluster, 'clusters in the configuration file')];
  return planProblems(view, plan).map((problem) => ({
    reason: 'plan_conflict',
    detail: `the plan for cluster ${plan.cluster} violates the fleet policy: ${planProblemText(problem)}`,
    action:
      'change the plan in the configuration file and reload it (SIGHUP), or publish a policy that allows it; ' +
      'the cluster runs no rounds until then',
  }));
}

const shuttingDown: Problem = {
  reason: 'shutting_down',
  detail: 'the service is shutting down',
  action: 'wait, or use another replica',
};
const unwritable: Problem = {
  reason: 'store_unwritable',
  detail: 'the journal is not writable',
  action: 'check the disk, or the database and its connection',
};
