/**
 * Records in memory what each router on the roster has done since this process started: its last poll, its mark and its
 * rejected contributions. The operator's reports use all of this, and the schedule uses the marks.
 *
 * A poll names its router, but a fleet that anyone can read accepts unsigned polls, which an attacker can forge. Unsigned
 * polls and rejections are therefore only hints. Once a router signs a poll, unsigned polls in its name are ignored for
 * `ACTIVE_WINDOW_MS`. The route applies this rule to its own polls (routes/rounds.ts), and `merge` applies it to the
 * polls that other replicas have served.
 */
import { type Decline } from '@secagg/conditions/declines';
import { type SecaggError } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { extendSeries, type MarkSeries, type PolledMark, selectMark } from './polled-marks';
import { parseRelease, type UserAgent } from './user-agent';

/** A node counts as active for this long after a poll. Must exceed the longest long poll. */
export const ACTIVE_WINDOW_MS = 2 * MINUTE_MS;

/** Maps the checks that a poll can name to their causes. An unknown name may come from another release. */
const DECLINES = new Map<string | undefined, Decline>([
  ['limits.accepted_terms', 'consent'],
  ['limits.budget', 'budget'],
  ['limits.round_cost', 'limits'],
  ['limits.honest_quorum', 'limits'],
  ['limits.noise', 'limits'],
  ['limits.privacy_unit', 'limits'],
]);

export type RouterMark = PolledMark & { readonly decline?: Decline | undefined };

interface Activity {
  /** The time of the last poll. */
  readonly lastMs?: number;
  /** The time of the last poll that the router's certified key signed. */
  readonly signedMs?: number;
  /** The cluster that the node last polled. */
  readonly cluster?: string;
  /** The node's software version. A poll that states no version leaves it unchanged. */
  readonly version?: string;
  /** The local limit check that makes the node decline rounds. A node that declines sends no contribution. */
  readonly declines?: string | undefined;
  /** The earliest start of a period that the node accepts (polled-marks.ts). */
  readonly mark?: PolledMark | undefined;
  readonly markSeries?: MarkSeries;
  /** The number of contributions that the coordinator rejected. `lastRejection` describes the latest of them. */
  readonly refusals: number;
  readonly lastRejection?: { readonly code: string; readonly detail: string; readonly atMs: number };
}

/**
 * The JSON array in which replicas exchange a router's activity. Replicas of different releases can share a database,
 * so add new elements only at the end. JSON converts undefined elements to null.
 */
type SerializedActivity = [
  router: string,
  lastMs: number,
  cluster: string,
  version?: string | null,
  declines?: string | null,
  mark?: PolledMark | null,
  unused?: number | null,
  signedMs?: number | null,
];

export class RouterActivity {
  private readonly byRouter = new Map<string, Activity>();

  get(router: string): Activity {
    return this.byRouter.get(router) ?? { refusals: 0 };
  }

  recordPoll(router: string, cluster: string, userAgent: UserAgent, nowMs: number, declines?: string): void {
    const version = parseRelease(userAgent);
    this.update(router, {
      lastMs: nowMs,
      cluster,
      declines,
      ...(version !== undefined && { version }),
    });
  }

  /**
   * Records that a router signed a poll. If the router was not signing until now, its stored mark and poll time may be
   * forged, so they are discarded. `markSeries` is retained, because it affects only a report, and a mark with a
   * different lag restarts it. Call this before recording the poll itself.
   */
  recordSignature(router: string, nowMs: number): void {
    if (this.isSigning(router, nowMs)) this.update(router, { signedMs: nowMs });
    else this.update(router, { signedMs: nowMs, mark: undefined, lastMs: undefined });
  }

  /** Returns whether unsigned polls in a router's name are ignored. */
  isSigning(router: string, nowMs: number): boolean {
    const { signedMs } = this.get(router);
    return signedMs !== undefined && Math.abs(nowMs - signedMs) <= ACTIVE_WINDOW_MS;
  }

  recordMark(router: string, polled: PolledMark): void {
    const { mark, markSeries } = this.get(router);
    this.update(router, { mark: selectMark(mark, polled), markSeries: extendSeries(markSeries, polled) });
  }

  /** Records a rejected contribution. Overload and server errors are ignored, because the node retries those. */
  recordRejection(router: string, { code, message }: SecaggError, nowMs: number): void {
    const { status } = problems[code];
    if (status >= 500 || status === 429) return;
    const lastRejection = { code, detail: message, atMs: nowMs };
    this.update(router, { refusals: this.get(router).refusals + 1, lastRejection });
  }

  /** Returns a cluster's active routers, each with its mark and its reason to decline if it has reported a mark. */
  listMarks(cluster: string, nowMs: number): Map<string, RouterMark | undefined> {
    const marks = new Map<string, RouterMark | undefined>();
    for (const [router, { mark }] of this.listActive(nowMs, cluster))
      marks.set(router, mark && { ...mark, decline: this.findDecline(router) });
    return marks;
  }

  /** Returns the local limits that cause active nodes to decline a cluster's rounds. */
  declined(cluster: string, nowMs: number): Set<string> {
    const limits = new Set<string>();
    for (const [, { declines }] of this.listActive(nowMs, cluster)) if (declines) limits.add(declines);
    return limits;
  }

  /** Returns why a router declined rounds at its last poll, however old it is. Only a signed poll can give a cause. */
  findDecline(router: string): Decline | undefined {
    const { declines, lastMs = 0 } = this.get(router);
    return this.isSigning(router, lastMs) ? DECLINES.get(declines) : undefined;
  }

  /** Counts the active routers in a cluster, or in all clusters if none is given. */
  countActive(nowMs: number, cluster?: string): number {
    return this.listActive(nowMs, cluster).length;
  }

  /** Serialises the active routers for other replicas, each as a {@link SerializedActivity}. */
  serialize(nowMs: number): string[] {
    return this.listActive(nowMs).map(([router, activity]) => {
      const { lastMs, cluster, version, declines, mark, signedMs } = activity;
      return JSON.stringify([router, lastMs, cluster, version, declines, mark, null, signedMs]);
    });
  }

  /** Merges the activity that another replica has serialised. */
  merge(entries: readonly string[]): void {
    for (const entry of entries) this.mergeEntry(JSON.parse(entry) as SerializedActivity);
  }

  /** Adopts the entry's signature, mark and poll, each only if it is newer than the stored one. */
  private mergeEntry(entry: SerializedActivity): void {
    const [router, lastMs, cluster, version, declines, mark, , signedMs] = entry;
    // The other replica records only signed polls during the window that follows a signature.
    const isSigned = typeof signedMs === 'number' && lastMs - signedMs <= ACTIVE_WINDOW_MS;
    if (!isSigned && this.isSigning(router, lastMs)) return;

    // Each comparison reads the activity again, because `recordSignature` can discard the mark and the poll time.
    if (isSigned && signedMs > (this.get(router).signedMs ?? 0)) this.recordSignature(router, signedMs);
    if (mark && mark.atMs > (this.get(router).mark?.atMs ?? 0)) this.recordMark(router, mark);
    if (lastMs > (this.get(router).lastMs ?? 0)) {
      this.update(router, {
        lastMs,
        cluster,
        declines: declines ?? undefined,
        ...(version ? { version } : {}),
      });
    }
  }

  private update(router: string, changes: Partial<Activity>): void {
    this.byRouter.set(router, { ...this.get(router), ...changes });
  }

  /** Returns the routers that have polled within `ACTIVE_WINDOW_MS`, optionally only those of one cluster. */
  private listActive(nowMs: number, cluster?: string): [router: string, activity: Activity][] {
    return [...this.byRouter].filter(([, activity]) => {
      if (cluster !== undefined && activity.cluster !== cluster) return false;
      return activity.lastMs !== undefined && nowMs - activity.lastMs <= ACTIVE_WINDOW_MS;
    });
  }
}
