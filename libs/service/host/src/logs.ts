/** Logging shared by all services: rejections, failures, readiness and the freshness of fleet documents. */
import { type SecaggError } from '@secagg/schema';
import { type NotReady } from '@secagg/schema/internal/readiness';
import { type Logger } from 'pino';

/**
 * Returns the log fields for a failure: `code`, `detail` and, if known, `check` and `party`. Unexpected errors also get
 * `error`, with the original stack trace. Error details never contain values from a contribution.
 */
export const failureFields = (problem: SecaggError, cause: unknown = problem) => ({
  code: problem.code,
  detail: problem.message,
  check: problem.details.check,
  party: problem.details.party,
  ...(cause === problem ? {} : { error: cause }),
});

/** @param cause the original error. If it differs from `problem`, the failure is internal and is logged as an error. */
export const logRejection = (log: Logger, problem: SecaggError, cause: unknown, operation: string): void =>
  log[cause === problem ? 'debug' : 'error']({ operation, ...failureFields(problem, cause) }, 'request rejected');

/** How long after its start a service waits for a new fleet's nodes before it warns that they are missing. */
export const JOINING_MS = 300_000;

const MISSING_NODES: ReadonlySet<string> = new Set(['members_unknown', 'too_few_candidates']);

/** Reports a service's readiness as a metric, and logs one line per change regardless of how often it is polled. */
export class ReadinessLog {
  private lastLogged = '';
  private hasLoggedWait = false;

  constructor(
    private readonly log: Logger,
    private readonly metric: (reasons: ReadonlySet<string>) => void,
  ) {}

  /** Updates the metric. */
  show(found: readonly NotReady[]): void {
    this.metric(new Set(found.map(({ reason }) => reason)));
  }

  /** Like `report`, but does not warn if the only problem is that nodes are missing. */
  reportWhileJoining(found: readonly NotReady[]): void {
    const isWaiting = found.length > 0 && found.every(({ reason }) => MISSING_NODES.has(reason));
    if (!isWaiting) return this.report(found);
    this.show(found);
    if (!this.hasLoggedWait) this.log.info('waiting for nodes to join');
    this.hasLoggedWait = true;
  }

  /** Updates the metric, and logs a line if the reasons have changed. */
  report(found: readonly NotReady[]): void {
    this.show(found);
    const reasons = [...new Set(found.map(({ reason }) => reason))].sort();
    const now = found.map(getChangeKey).sort().join();
    if (now === this.lastLogged) return;
    this.lastLogged = now;
    if (found.length === 0) this.log.info('ready again');
    else
      this.log.warn(
        { reasons, detail: found.map(({ detail }) => detail), action: found.map(({ action }) => action) },
        'not ready',
      );
  }
}

/** Ignores the details of coordinator errors, which vary between attempts. Details from signed documents are stable. */
const getChangeKey = ({ reason, detail }: NotReady): string =>
  reason.startsWith('coordinator_') ? reason : `${reason}: ${detail}`;

/** Logs one line each time the fleet documents become stale or current. */
export class FreshnessLog {
  private lastLogged: string | undefined;

  /**
   * @param texts the messages to log if the documents are stale, and if the policy does not require freshness
   * statements
   */
  constructor(
    private readonly log: Logger,
    private readonly texts: { readonly stale: string; readonly notRequired: string },
  ) {}

  /** @param problem undefined while the documents are current */
  report(
    { state, stopsAtMs = 0 }: { readonly state: string; readonly stopsAtMs?: number },
    problem: string | undefined,
  ): void {
    const before = this.lastLogged;
    if (state === before) return;
    this.lastLogged = state;
    if (problem !== undefined)
      this.log.error({ freshness: state, detail: problem, code: 'stale_documents' }, this.texts.stale);
    else if (state === 'grace')
      this.log.warn(
        { freshness: state, stops_at: new Date(stopsAtMs).toISOString() },
        'a new freshness statement is due',
      );
    else if (state === 'not_required') this.log.info(this.texts.notRequired);
    else if (before !== undefined) this.log.info({ freshness: state }, 'the fleet documents are current again');
  }
}
