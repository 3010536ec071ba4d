/** Renews the freshness statement, and logs when this node stops or resumes participating because of its age. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { FreshnessLog } from '@secagg/host/logs';
import { freshnessProblem, type FreshnessStatus } from '@secagg/protocol/internal/core/fleet/freshness';
import { clamp } from '@secagg/schema/internal/clamp';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { isTransient } from '../connection/coordinator-contact';
import { type Node } from '../node';
import { TASKS } from '../tasks';
import { type DocumentsDirectory } from './documents-directory';

const CHECK_INTERVAL_MS = 1000;
/** A poll that is due usually renews the statement, so a problem is logged only after the poll or after this time. */
const POLL_PATIENCE_MS = MINUTE_MS;
/** How many times the node polls the coordinator within the maximum age that the policy allows. */
const POLLS_WHEN_FRESH = 8;
const POLLS_WHEN_DUE = 64;
const MAX_WAIT_FRESH_MS = 15 * MINUTE_MS;
const MAX_WAIT_DUE_MS = MINUTE_MS;
/** The polling interval if the policy requires no statement. A statement still reveals newer documents. */
const WAIT_WITHOUT_POLICY_MS = HOUR_MS;

type Parts = Pick<Node, 'fleet' | 'log' | 'tasks'>;

export class FreshnessPoller {
  private readonly log: FreshnessLog;
  /** The time of the next poll, on the monotonic clock. */
  private nextPollAtMs = 0;

  constructor(
    private readonly node: Parts,
    private readonly directory: DocumentsDirectory | undefined,
  ) {
    this.log = new FreshnessLog(node.log, {
      stale:
        'not taking part: give this node the latest policy, roster and freshness statement (secagg fleet publish), ' +
        'or find out why its coordinator lacks them',
      notRequired: 'the policy requires no freshness statement, so this node cannot detect withheld documents',
    });
  }

  /** Polls the coordinator for statements. */
  async run(signal: AbortSignal): Promise<void> {
    const { fleet } = this.node;
    for (;;) {
      if (fleet.view && performance.now() >= this.nextPollAtMs) await this.ask(signal);
      await pause(CHECK_INTERVAL_MS, signal);
    }
  }

  /**
   * Reads `documentsDir`, and logs changes of the documents' freshness. This has its own loop, because a coordinator that
   * withholds a revocation could otherwise delay the directory's copy by responding slowly.
   */
  async watch(signal: AbortSignal): Promise<void> {
    let dueSinceMs: number | undefined;
    for (;;) {
      this.directory?.check();
      const nowMs = performance.now();
      const isPollDue = this.node.fleet.view !== undefined && nowMs >= this.nextPollAtMs;
      dueSinceMs = isPollDue ? (dueSinceMs ?? nowMs) : undefined;
      if (dueSinceMs === undefined || nowMs - dueSinceMs >= POLL_PATIENCE_MS) this.check();
      await pause(CHECK_INTERVAL_MS, signal);
    }
  }

  check(): void {
    const status = this.node.fleet.freshness();
    if (status) this.log.report(status, freshnessProblem(status));
  }

  private async ask(signal: AbortSignal): Promise<void> {
    const { fleet, tasks } = this.node;
    const error = await fleet.requestStatement(signal);
    const hasFailed = isTransient(error);
    if (hasFailed) tasks.recordFailure(TASKS.freshness, error);
    else tasks.recordSuccess(TASKS.freshness);
    const waitMs = Math.min(this.interval(fleet.freshness()), hasFailed ? MAX_WAIT_DUE_MS : Infinity);
    // eslint-disable-next-line no-restricted-properties -- jitter
    this.nextPollAtMs = performance.now() + waitMs * (0.75 + Math.random() / 2);
  }

  private interval(status: FreshnessStatus | undefined): number {
    const maxAgeMs = this.node.fleet.view?.policy.freshness?.max_age_ms;
    if (maxAgeMs === undefined) return WAIT_WITHOUT_POLICY_MS;
    if (status?.state === 'fresh') return clamp(maxAgeMs / POLLS_WHEN_FRESH, CHECK_INTERVAL_MS, MAX_WAIT_FRESH_MS);
    return clamp(maxAgeMs / POLLS_WHEN_DUE, CHECK_INTERVAL_MS, MAX_WAIT_DUE_MS);
  }
}
