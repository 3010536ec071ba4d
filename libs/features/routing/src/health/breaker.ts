/** The state machine of one circuit breaker: closed, open, and half-open with probes. */
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type FailureCause, type Health } from '../schemas';
import { type Call, showsIncident, SUCCESS_EVIDENCE, weighCall } from './change-detection';

const WINDOW_CALLS = 64;
/** The number of latest calls by which unhealthy models are compared. */
const COMPARED_CALLS = 10;
/** The interval between probes doubles from the first value to the second. */
export const FIRST_PROBE_MS = 5_000;
const MAX_PROBE_INTERVAL_MS = 20_000;
/**
 * Requests that avoid a failing model between two probes. Without this, a quiet gateway would probe on every request.
 */
export const MIN_REQUESTS_BETWEEN_PROBES = 3;
/** The interval between probes while they succeed. */
const RECOVERY_PROBE_INTERVAL_MS = 1_000;
/** How long a due probe is withheld from a caller that may waste it, so that another caller can send it. */
const OTHER_CALLER_WAIT_MS = 10_000;
/** The net number of successes that closes the breaker. More are needed after a relapse, to limit flapping. */
const RECOVERY_SUCCESSES = 5;
export const RELAPSE_RECOVERY_SUCCESSES = 15;
const RELAPSE_WINDOW_MS = 5 * MINUTE_MS;
/** An open breaker expires if no failure is reported for this long, which happens if the model gets no traffic. */
const EXPIRY_MS = 10 * MINUTE_MS;

interface Incident {
  readonly sinceMs: number;
  readonly requiredSuccesses: number;
  /** The breaker's `relevantFromMs` before it opened. */
  readonly earlierRelevantFromMs: number;
  cause: FailureCause;
  lastFailureMs: number;
  /** Successes since the breaker opened, less the weight of the failures in between. It is never negative. */
  successes: number;
  lastProbeMs: number;
  probeIntervalMs: number;
  /** Requests that could have probed the model since the last probe. */
  requestsSinceProbe: number;
  /** The caller whose call failed last, unless that caller has succeeded since. */
  failingCaller?: string | undefined;
  /** The caller whose call failed last. Its further failures do not undo progress until another caller fails. */
  lastFailedCaller?: string | undefined;
  /**
   * The latest probe, until its caller reports a call that counts. A rejected, blocked or cancelled probe never counts.
   * `isContested` is true if another caller has requested a probe in the meantime.
   */
  pendingProbe?: { readonly caller: string; isContested: boolean } | undefined;
}

export class Breaker {
  /** Defined while the breaker is open or half-open. */
  incident: Incident | undefined;
  /**
   * Calls that started before this time are ignored, because they describe the model before the breaker changed state.
   * The time comes from reports, so a difference between the gateway's clock and the node's has no effect.
   */
  private relevantFromMs = -Infinity;
  private closedAtMs = -Infinity;

  /**
   * @param isShared true if the breaker covers all callers, in which case no single caller can keep it open
   * @param calls the latest calls, oldest first
   */
  constructor(
    private readonly isShared: boolean,
    public calls: Call[] = [],
  ) {}

  getHealth(nowMs: number): Health {
    if (!this.incident) return 'healthy';
    return this.incident.successes > 0 || this.getProbeDelay(this.incident, nowMs) <= 0 ? 'probing' : 'unhealthy';
  }

  /** Returns true if the call started before the last change of state. */
  isStale({ endedAtMs, latencyMs, reportedAtMs }: Call): boolean {
    // The limit is in the future only if the clock was set back.
    this.relevantFromMs = Math.min(this.relevantFromMs, reportedAtMs);
    return endedAtMs - latencyMs < this.relevantFromMs;
  }

  isExpired(nowMs: number): boolean {
    return this.incident !== undefined && nowMs - this.incident.lastFailureMs >= EXPIRY_MS;
  }

  closedRecently(nowMs: number): boolean {
    return nowMs - this.closedAtMs < RELAPSE_WINDOW_MS;
  }

  /** Inserts a call in order of completion, so that a late report cannot outweigh newer calls. */
  add(call: Call): void {
    // After the clock is set back, earlier calls would otherwise count as newer than every new call.
    while ((this.calls.at(-1)?.endedAtMs ?? -Infinity) > call.reportedAtMs) this.calls.pop();
    let index = this.calls.length;
    while (index > 0 && this.calls[index - 1].endedAtMs > call.endedAtMs) index -= 1;
    this.calls.splice(index, 0, call);
    if (this.calls.length > WINDOW_CALLS) this.calls.shift();
  }

  /** Removes failures that were not the model's fault, and cancels the incident if the other calls do not show one. */
  retract(isExcused: (call: Call) => boolean): void {
    if (!this.calls.some(isExcused)) return;
    const calls = this.calls.filter((call) => !isExcused(call));
    this.calls = calls;
    if (!this.incident || calls.some((_, index) => showsIncident(calls.slice(0, index + 1)))) return;
    this.relevantFromMs = this.incident.earlierRelevantFromMs;
    this.incident = undefined;
  }

  open(cause: FailureCause, nowMs: number): void {
    const earlierRelevantFromMs = this.relevantFromMs;
    this.relevantFromMs = this.calls.at(-1)?.endedAtMs ?? nowMs;
    this.incident = {
      earlierRelevantFromMs,
      sinceMs: nowMs,
      requiredSuccesses: this.closedRecently(nowMs) ? RELAPSE_RECOVERY_SUCCESSES : RECOVERY_SUCCESSES,
      cause,
      lastFailureMs: nowMs,
      successes: 0,
      lastProbeMs: nowMs,
      probeIntervalMs: FIRST_PROBE_MS,
      requestsSinceProbe: 0,
    };
  }

  /** Evaluates a call that was reported during the incident. Returns true if the model has recovered. */
  trackRecovery(call: Call): boolean {
    const { incident } = this;
    if (!incident || this.isStale(call)) return false;
    if (call.caller === incident.pendingProbe?.caller) incident.pendingProbe = undefined;
    if (call.failure) {
      const isRepeated = this.isShared && call.caller !== undefined && call.caller === incident.lastFailedCaller;
      incident.cause = call.failure;
      incident.lastFailureMs = call.reportedAtMs;
      incident.failingCaller = call.caller;
      incident.lastFailedCaller = call.caller;
      if (!isRepeated) incident.successes = Math.max(0, incident.successes - weighCall(call) / SUCCESS_EVIDENCE);
      return false;
    }
    if (call.caller === incident.failingCaller) incident.failingCaller = undefined;
    incident.successes += 1;
    const hasRecovered = incident.successes >= incident.requiredSuccesses;
    if (hasRecovered || incident.successes === 1) this.relevantFromMs = call.endedAtMs - call.latencyMs;
    return hasRecovered;
  }

  close(nowMs: number): void {
    this.incident = undefined;
    this.closedAtMs = nowMs;
    this.calls = [];
  }

  /** Returns the failure rate since the first failure among the latest calls, so that older successes do not count. */
  getFailureRate(): number {
    const failed = this.calls.slice(-COMPARED_CALLS).map(({ failure }) => failure !== undefined);
    return failed.filter(Boolean).length / (failed.length - failed.indexOf(true));
  }

  /** Returns true if this caller's request may be a probe. */
  isProbeDue(caller: string | undefined, nowMs: number): boolean {
    const { incident } = this;
    if (!incident || (incident.successes === 0 && incident.requestsSinceProbe < MIN_REQUESTS_BETWEEN_PROBES))
      return false;
    const { pendingProbe: pending, failingCaller } = incident;
    const isContested = pending && (pending.isContested || pending.caller !== caller);
    const mustWait = this.isShared && caller !== undefined && caller === (isContested ? pending.caller : failingCaller);
    return this.getProbeDelay(incident, nowMs) <= (mustWait ? -OTHER_CALLER_WAIT_MS : 0);
  }

  /** Counts a request that could probe the model. If a probe was due, it starts the wait for the next probe. */
  countRequest(caller: string | undefined, nowMs: number): void {
    const { incident } = this;
    if (!incident) return;
    if (this.isProbeDue(caller, nowMs)) {
      incident.requestsSinceProbe = 0;
      incident.pendingProbe = caller === undefined ? undefined : { caller, isContested: false };
      incident.lastProbeMs = nowMs;
      incident.probeIntervalMs = Math.min(2 * incident.probeIntervalMs, MAX_PROBE_INTERVAL_MS);
    } else {
      incident.requestsSinceProbe += 1;
      if (incident.pendingProbe && incident.pendingProbe.caller !== caller) incident.pendingProbe.isContested = true;
      // If the clock was set back, restart the wait instead of waiting for the clock to catch up.
      incident.lastProbeMs = Math.min(incident.lastProbeMs, nowMs);
    }
  }

  /** Returns the time until the next probe, which is negative if the probe is overdue. */
  private getProbeDelay({ successes, probeIntervalMs, lastProbeMs }: Incident, nowMs: number): number {
    return lastProbeMs + (successes > 0 ? RECOVERY_PROBE_INTERVAL_MS : probeIntervalMs) - nowMs;
  }
}
