/** Reports requests that do not reach the coordinator although others do, so that the node still appears ready. */
import { type Condition } from '@secagg/conditions/condition';
import { WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { type SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { contributionUnacknowledged, proxyError } from '../conditions/network-conditions';
import { logCondition } from '../conditions/reader';

/** A restart or a race with an idle timeout can drop a connection or two. */
const MIN_DROPS = 3;

interface ProxyError {
  readonly warning: Condition;
  /** Undefined if the proxy dropped the connections. */
  readonly status: number | undefined;
  readonly atMs: number;
}

/** Consecutive requests of one kind that lost their connections. */
interface DropSeries {
  readonly count: number;
  readonly lastAtMs: number;
  /** Whether the coordinator has responded to another request since the first drop, and was therefore running. */
  hasOtherResponse: boolean;
}

export class NetworkWarnings {
  /** The latest error of a proxy, for each kind of request that has not reached the coordinator since. */
  private readonly proxyErrors = new Map<string, ProxyError>();
  private readonly loggedAtMs = new Map<ProxyError['status'], number>();
  private readonly drops = new Map<string, DropSeries>();
  private latestDelivery: { readonly round: number; readonly error?: SecaggError } = { round: 0 };
  private latestFailure: { readonly round: number; readonly error: SecaggError } | undefined;

  constructor(
    private readonly now: () => number,
    private readonly log: Pick<Logger, 'warn'>,
  ) {}

  /** Records the outcome of a request of the given kind. */
  recordRequest(kind: string, error?: SecaggError): void {
    const { dropped, foreign, unreachable, status, advice } = error?.details ?? {};
    if (dropped === true) return this.recordDrop(kind, String(advice));
    this.drops.delete(kind);
    if (foreign === true) return this.recordProxyError(kind, Number(status), String(advice));
    if (unreachable === true) return;
    this.proxyErrors.delete(kind);
    for (const series of this.drops.values()) series.hasOtherResponse = true;
  }

  /** Records that a contribution was acknowledged, or the error with which it missed its deadline. */
  recordDelivery(round: number, error?: SecaggError): void {
    if (round >= this.latestDelivery.round) this.latestDelivery = { round, error };
  }

  /** Records a failed attempt to deliver a contribution, which may explain why its round lacks the node. */
  recordFailedAttempt(round: number, error: SecaggError): void {
    // A late retry is rejected because of the earlier failure, which is the better explanation.
    if (this.latestFailure?.round !== round || error.code !== 'stale_round') this.latestFailure = { round, error };
  }

  findFailedAttempt(round: number): SecaggError | undefined {
    return this.latestFailure?.round === round ? this.latestFailure.error : undefined;
  }

  list(): Condition[] {
    const recent = [...this.proxyErrors.values()].filter(({ atMs }) => this.isRecent(atMs));
    const warnings = [...new Map(recent.map(({ status, warning }) => [status, warning])).values()];
    const { round, error } = this.latestDelivery;
    if (error) warnings.push(contributionUnacknowledged({ round, message: error.message }));
    return warnings;
  }

  private recordDrop(kind: string, advice: string): void {
    const previous = this.drops.get(kind);
    const { count, hasOtherResponse } =
      previous && this.isRecent(previous.lastAtMs) ? previous : { count: 0, hasOtherResponse: false };
    this.drops.set(kind, { count: count + 1, lastAtMs: this.now(), hasOtherResponse });
    if (count + 1 >= MIN_DROPS && hasOtherResponse) this.recordProxyError(kind, undefined, advice);
  }

  private recordProxyError(kind: string, status: ProxyError['status'], advice: string): void {
    const warning = proxyError({ kind, status, advice });
    this.proxyErrors.set(kind, { warning, status, atMs: this.now() });
    if (this.isRecent(this.loggedAtMs.get(status) ?? -Infinity)) return;
    this.loggedAtMs.set(status, this.now());
    logCondition(this.log, warning);
  }

  private isRecent(atMs: number): boolean {
    return Math.abs(this.now() - atMs) < WARNING_TTL_MS;
  }
}
