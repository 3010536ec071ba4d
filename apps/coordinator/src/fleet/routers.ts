/** Tracks the fleet's routers: which are eligible for a cluster, which were seen recently, and which are waiting. */
import { type FleetView, isClusterMember } from '@secagg/protocol';
import { type ClusterPolicy, type PartyId, problems, SecaggError } from '@secagg/schema';

/** Returns a cluster's policy. Throws `not_found` if the fleet policy does not list the cluster. */
export function requireCluster({ policy }: Pick<FleetView, 'policy'>, cluster: string): ClusterPolicy {
  const found = policy.clusters.find((entry) => entry.cluster === cluster);
  if (!found) throw new SecaggError('not_found', 'the cluster is not in the fleet policy');
  return found;
}

/** Returns the routers on the roster, excluding those with revoked certificates. */
export const listRosterRouters = ({ certificates, revoked }: FleetView): PartyId[] =>
  [...certificates.values()]
    .filter(({ roles, serial }) => roles.includes('router') && !revoked.has(serial))
    .map(({ id }) => id);

/** Returns the routers that may join a cluster's rounds: its listed members, or the whole roster if it lists none. */
export function eligibleRouters(view: FleetView, cluster: string): PartyId[] {
  const policy = view.policy.clusters.find((entry) => entry.cluster === cluster) ?? { members: [] };
  return listRosterRouters(view).filter((id) => isClusterMember(policy, id));
}

/** Tracks which routers are waiting for a round. */
export class WaitingRouters {
  private readonly waiting = new Map<string, Map<string, number>>();
  private readonly elsewhere = new Map<string, readonly string[]>();

  /**
   * Counts a router as waiting in a cluster until the returned function is called. Concurrent polls from one router
   * count once.
   */
  enter(cluster: string, router: string): () => void {
    const inCluster = this.waiting.get(cluster) ?? new Map<string, number>();
    this.waiting.set(cluster, inCluster);
    inCluster.set(router, (inCluster.get(router) ?? 0) + 1);
    return () => {
      const left = (inCluster.get(router) ?? 1) - 1;
      if (left > 0) inCluster.set(router, left);
      else inCluster.delete(router);
    };
  }

  /** Replaces the list of routers that are waiting for this cluster at other replicas. */
  setElsewhere(cluster: string, routers: readonly string[]): void {
    this.elsewhere.set(cluster, routers);
  }

  /** Returns the routers that are waiting at this replica, in no particular order. */
  waitingHere(cluster: string): string[] {
    return [...(this.waiting.get(cluster)?.keys() ?? [])];
  }

  isWaiting(cluster: string, router: string): boolean {
    return this.waiting.get(cluster)?.has(router) === true || this.elsewhere.get(cluster)?.includes(router) === true;
  }

  /** Counts the distinct routers that are waiting at any replica. */
  countWaiting(cluster: string): number {
    return new Set([...this.waitingHere(cluster), ...(this.elsewhere.get(cluster) ?? [])]).size;
  }
}

/** The earliest start of a period that a node accepts, and when the node reported it. */
interface PolledMark {
  readonly markMs: number;
  readonly atMs: number;
}

/** For this long, a mark can only fall. A forged poll therefore cannot postpone the rounds of nodes that poll. */
const MARK_HOLD_MS = 60_000;

function selectMark(held: PolledMark | undefined, polled: PolledMark): PolledMark {
  return held && held.markMs < polled.markMs && Math.abs(polled.atMs - held.atMs) < MARK_HOLD_MS ? held : polled;
}

/** The first and the latest of a series of marks that lag equally far behind the clock. */
interface MarkSeries {
  readonly first: PolledMark;
  readonly last: PolledMark;
}

/** Allows for the delay of a poll, and for clocks that drift. */
const LAG_TOLERANCE_MS = 30_000;

/** Only a mark that follows a node's retention continues a series. Every other mark jumps, and then stays the same. */
function extendSeries(series: MarkSeries | undefined, polled: PolledMark): MarkSeries {
  const getLag = ({ atMs, markMs }: PolledMark): number => atMs - markMs;
  const continues = series && Math.abs(getLag(polled) - getLag(series.first)) <= LAG_TOLERANCE_MS;
  return { first: continues ? series.first : polled, last: polled };
}

interface Activity {
  readonly lastMs?: number;
  /** The time of the last poll that the router's certified key signed. */
  readonly signedMs?: number;
  /** The cluster that the node last polled. */
  readonly cluster?: string;
  /** The node's software version. */
  readonly version?: string;
  /** The highest round version that the node supports. Nodes that predate version 4 do not report it. */
  readonly roundVersion?: number | undefined;
  /** The name of the local limit check that made the node decline the last round. */
  readonly declines?: string | undefined;
  readonly mark?: PolledMark | undefined;
  readonly markSeries?: MarkSeries;
  readonly refusals: number;
  readonly lastRejection?: { readonly code: string; readonly detail: string; readonly atMs: number };
}

/** A node counts as active for this long after a poll. Must exceed the longest long poll. */
export const ACTIVE_WINDOW_MS = 120_000;

/** A JSON round trip turns undefined array elements into null. */
type SerializedActivity = [
  router: string,
  lastMs: number,
  cluster: string,
  version?: string | null,
  declines?: string | null,
  mark?: PolledMark | null,
  roundVersion?: number | null,
  signedMs?: number | null,
];

/** Extracts the version from the User-Agent header that Secagg clients send. */
const VERSION = /\bsecagg\/([\w.+-]{1,32})/;
const ROUND_VERSION = /\bsecagg-round\/(\d{1,4})\b/;

/** Returns true if the client identifies itself as a release of Secagg that does not know this version of the round. */
export function predatesRoundVersion(userAgent: string | string[] | undefined, version: number): boolean {
  const products = typeof userAgent === 'string' ? userAgent : '';
  return VERSION.test(products) && Number(ROUND_VERSION.exec(products)?.[1] ?? 0) < version;
}

/**
 * Records, for operators, the activity of each router on the roster since this process started. Rejections, and the
 * polls of a router that does not sign them, are only hints.
 */
export class RouterActivity {
  private readonly known = new Map<string, Activity>();

  get(router: string): Activity {
    return this.known.get(router) ?? { refusals: 0 };
  }

  recordPoll(
    router: string,
    cluster: string,
    userAgent: string | string[] | undefined,
    nowMs: number,
    declines?: string,
  ): void {
    const products = typeof userAgent === 'string' ? userAgent : '';
    const version = VERSION.exec(products)?.[1];
    const roundVersion = Number(ROUND_VERSION.exec(products)?.[1]) || undefined;
    this.update(router, {
      lastMs: nowMs,
      cluster,
      declines,
      roundVersion,
      ...(version === undefined ? {} : { version }),
    });
  }

  /** Records that a router signed a poll. Call it before recording the poll, because it discards an unsigned mark. */
  recordSignature(router: string, nowMs: number): void {
    this.update(router, {
      signedMs: nowMs,
      ...(!this.isSigning(router, nowMs) && { mark: undefined, lastMs: undefined }),
    });
  }

  /** Returns whether unsigned polls in a router's name are ignored. This expires, so that a node can be downgraded. */
  isSigning(router: string, nowMs: number): boolean {
    return Math.abs(nowMs - (this.get(router).signedMs ?? -Infinity)) <= ACTIVE_WINDOW_MS;
  }

  recordMark(router: string, polled: PolledMark): void {
    const { mark, markSeries } = this.get(router);
    this.update(router, { mark: selectMark(mark, polled), markSeries: extendSeries(markSeries, polled) });
  }

  /** Returns the marks of a cluster's active routers. */
  listMarks(cluster: string, nowMs: number): Map<string, number | undefined> {
    return new Map(
      this.active(nowMs).flatMap(([router, { cluster: polled, mark }]) =>
        polled === cluster ? [[router, mark?.markMs]] : [],
      ),
    );
  }

  /** Returns the local limits that cause active nodes to decline a cluster's rounds. */
  declined(cluster: string, nowMs: number): Set<string> {
    return new Set(
      this.active(nowMs).flatMap(([, activity]) =>
        activity.cluster === cluster && activity.declines ? [activity.declines] : [],
      ),
    );
  }

  /** Records a rejected contribution. Overload and server errors are ignored, because the node retries those. */
  recordRejection(router: string, { code, message }: SecaggError, nowMs: number): void {
    const { status } = problems[code];
    if (status >= 500 || status === 429) return;
    const lastRejection = { code, detail: message, atMs: nowMs };
    this.update(router, { refusals: this.get(router).refusals + 1, lastRejection });
  }

  /** Counts the active routers in a cluster, or in all clusters if none is given. */
  countActive(nowMs: number, cluster?: string): number {
    return this.active(nowMs).filter(([, activity]) => cluster === undefined || activity.cluster === cluster).length;
  }

  /** Serialises the active routers for other replicas. */
  serialize(nowMs: number): string[] {
    return this.active(nowMs).map(([router, { lastMs, cluster, version, declines, mark, roundVersion, signedMs }]) =>
      JSON.stringify([router, lastMs, cluster, version, declines, mark, roundVersion, signedMs]),
    );
  }

  /** Merges the activity reported by another replica, ignoring entries that are not newer. */
  merge(entries: readonly string[]): void {
    for (const each of entries) {
      const [router, lastMs, cluster, version, declines, mark, roundVersion, signedMs] = JSON.parse(
        each,
      ) as SerializedActivity;
      const isSigned = typeof signedMs === 'number' && lastMs - signedMs <= ACTIVE_WINDOW_MS;
      if (!isSigned && this.isSigning(router, lastMs)) continue;
      if (isSigned && signedMs > (this.get(router).signedMs ?? 0)) this.recordSignature(router, signedMs);
      if (mark && mark.atMs > (this.get(router).mark?.atMs ?? 0)) this.recordMark(router, mark);
      if (lastMs > (this.get(router).lastMs ?? 0))
        this.update(router, {
          lastMs,
          cluster,
          declines: declines ?? undefined,
          roundVersion: roundVersion ?? undefined,
          ...(version ? { version } : {}),
        });
    }
  }

  private update(router: string, news: Partial<Activity>): void {
    this.known.set(router, { ...this.get(router), ...news });
  }

  private active(nowMs: number): [string, Activity][] {
    return [...this.known].filter(([, { lastMs = -Infinity }]) => nowMs - lastMs <= ACTIVE_WINDOW_MS);
  }
}
