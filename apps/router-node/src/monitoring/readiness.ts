/**
 * Determines whether this node is ready (docs/reference/troubleshooting.md, "Readiness and what to do").
 *
 * Readiness relies partly on unsigned responses, so the node's behaviour must never depend on it. Otherwise, an
 * attacker could silence a node by disrupting a few requests.
 */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type Condition } from '@secagg/conditions/condition';
import { toFleetCondition } from '@secagg/host/fleet-conditions';
import { JOINING_MS, ReadinessLog } from '@secagg/host/logs';
import {
  certificateProblem,
  clusterUnknown,
  documentProblems,
  nameProblems,
} from '@secagg/protocol/internal/core/fleet/fleet-problems';
import { clusterPolicy, type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { SecaggError } from '@secagg/schema';
import { type NotReady } from '@secagg/schema/internal/readiness';
import { named } from '../config';
import { isAwaitingApproval } from '../fleet/enrolment';
import { type Node } from '../node';
import { type Participant } from '../rounds/participant';
import { getRouterState } from '../rounds/router-state';
import { toNotReady } from '../conditions/reader';
import {
  fleetUnknown,
  notAMember,
  ownLimits,
  storeKeyMissing,
  storeUnwritable,
} from '../conditions/readiness-conditions';
import { type RouterStore } from '../store/router/router-store';
import { type ObservationStore } from '../worker/observation-store';

const CHECK_INTERVAL_MS = 1000;
/** How long to wait for a lock, because another process may hold one briefly. */
const STORE_LOCK_TIMEOUT_MS = 2000;
/** The minimum interval between store checks. Each check is a write, so it runs only on demand. */
const STORE_CHECK_INTERVAL_MS = 1000;
const FAILED_STORE_CHECK_INTERVAL_MS = 10_000;
/** How long the log waits for the outcome of the first poll, before which a node is never ready. */
const CONNECTING_MS = 10_000;

const isFromRequest = (error: unknown): boolean =>
  error instanceof SecaggError && (error.details.unreachable === true || error.details.status !== undefined);

export interface ReadinessSources extends Pick<
  Node,
  'config' | 'contact' | 'context' | 'fleet' | 'log' | 'metrics' | 'now'
> {
  readonly observations: ObservationStore;
  readonly store: RouterStore;
}

export class Readiness {
  private readonly log: ReadinessLog;
  private isWritable = true;
  private isChecking = false;
  private checkedAtMs = -Infinity;

  constructor(
    private readonly router: ReadinessSources,
    private readonly hasSeats: boolean,
    private readonly participant: Pick<Participant, 'declined'>,
  ) {
    this.log = new ReadinessLog(router.log, router.metrics.notReady);
  }

  async run(signal: AbortSignal): Promise<void> {
    const startedAtMs = performance.now();
    for (;;) {
      await pause(CHECK_INTERVAL_MS, signal);
      if (!this.isWritable && performance.now() - this.checkedAtMs > FAILED_STORE_CHECK_INTERVAL_MS)
        void this.checkStore();
      this.report(performance.now() - startedAtMs);
    }
  }

  private report(uptimeMs: number): void {
    const { config, contact } = this.router;
    const found = this.problems();
    const isConnecting = uptimeMs < CONNECTING_MS && contact.polls.isFirstPending;
    const isUnapproved = uptimeMs < JOINING_MS && found.length === 1 && isAwaitingApproval(config, found[0]);
    const lacksCommittee = found.some(({ reason }) => reason === 'too_few_candidates');
    if (isConnecting || isUnapproved) this.log.show(found);
    else if (uptimeMs < JOINING_MS && lacksCommittee && getRouterState(this.router.store).highestEpoch === 0)
      this.log.reportWhileJoining(found);
    else this.log.report(found);
  }

  /** Updates the gauge of the reasons why the node is not ready. */
  updateGauge(): void {
    this.log.show(this.problems());
  }

  problems(): NotReady[] {
    return this.listConditions().map(toNotReady);
  }

  /** Returns the known reasons why this node is not ready, without accessing the disk. */
  listConditions(): Condition[] {
    const { config, fleet, contact, now } = this.router;
    const ofStore = this.isWritable ? [] : [storeUnwritable()];
    if (config.standalone) return ofStore;
    const { view } = fleet;
    const freshness = fleet.freshness();
    return [
      ...ofStore,
      ...(view && freshness
        ? [...documentProblems(view, freshness, now()).map(this.toCondition), ...this.findDocumentProblems(view)]
        : [fleetUnknown()]),
      ...this.findLimitProblems(),
      ...contact.polls.problems(),
    ];
  }

  /** Returns whether a reason why this node is not ready explains the error of a background task. */
  explains(error: unknown): boolean {
    const isStale = error instanceof SecaggError && error.code === 'stale_documents';
    if (!isStale && !isFromRequest(error)) return !this.isWritable;
    // A node that is not ready may be unable to reach the coordinator, or may not be allowed to read from it. Its own
    // limits explain no failed request, and they can apply indefinitely.
    return this.listConditions().some(({ reason }) => reason !== ownLimits.declaration.reason);
  }

  /** Checks whether a task's error comes from a full disk, which would otherwise be detected only by a probe. */
  checkStoreAfter(error: unknown): void {
    if (!isFromRequest(error)) this.checkStoreInBackground();
  }

  /** Returns the result of the last store check. Waiting for a new check would reveal how busy this node is. */
  storeProblems(): NotReady[] {
    this.checkStoreInBackground();
    return this.isWritable ? [] : [toNotReady(storeUnwritable())];
  }

  /** Starts a store check unless the last one is recent. */
  checkStoreInBackground(): void {
    if (performance.now() - this.checkedAtMs > STORE_CHECK_INTERVAL_MS) void this.checkStore();
  }

  private async checkStore(): Promise<void> {
    if (this.isChecking) return;
    this.isChecking = true;
    this.checkedAtMs = performance.now();
    const { store, observations } = this.router;
    try {
      await store.unlocked(STORE_LOCK_TIMEOUT_MS);
      // Yield first, so that the pending response is sent before the write.
      await pause(0);
      store.check();
      await observations.check();
      this.isWritable = true;
    } catch {
      this.isWritable = false;
    } finally {
      this.isChecking = false;
    }
  }

  private findLimitProblems(): Condition[] {
    const { declined } = this.participant;
    return declined ? [ownLimits(declined)] : [];
  }

  private findDocumentProblems(view: FleetView): Condition[] {
    const { config, context, now } = this.router;
    const { identity } = context;
    const has = (role: 'router' | 'committee') => certificateProblem(view, identity, role, now());
    const asRouter = has('router');
    const asMember = has('committee');
    const { candidates } = view.policy.committee;
    const isCandidate = candidates.includes(identity.id);
    const found: Condition[] = [];
    // A node that only serves on the committee does not need the router role.
    if (asRouter && (asMember || !isCandidate)) found.push(this.toCondition(asRouter));
    else if (isCandidate && asMember) found.push(this.toCondition(asMember));
    if (isCandidate && !asMember && !this.hasSeats) found.push(storeKeyMissing());
    if (asRouter) return found;
    const cluster = view.policy.clusters.find((entry) => entry.cluster === config.cluster);
    if (!cluster) return [...found, this.toCondition(clusterUnknown(view, config.cluster, named('cluster')))];
    const { members } = clusterPolicy(view, config.cluster);
    if (members.length > 0 && !members.includes(identity.id))
      found.push(notAMember({ id: identity.id, version: view.policy.version, cluster: config.cluster, members }));
    return [...found, ...nameProblems(view, cluster, now()).map(this.toCondition)];
  }

  private readonly toCondition = (problem: Parameters<typeof toFleetCondition>[0]): Condition =>
    toFleetCondition(problem, { id: this.router.config.id, owner: 'node_owner', clusterSetting: named('cluster') });
}
