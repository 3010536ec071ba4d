/**
 * The circuit breakers of one model: a shared breaker, and one for each caller whose calls have failed recently.
 *
 * Any failure could be caused by the request, so a caller's failures first open only that caller's breaker. The shared
 * breaker opens if the evidence is sufficient without any single caller.
 */
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { BoundedMap } from '../bounded-map';
import { type FailureCause, type ModelHealth } from '../schemas';
import { AnswerTimes } from './answer-times';
import { Breaker } from './breaker';
import { type Call, findSuspectCalls, showsIncident, showsSharedIncident } from './change-detection';
import { OutageLedger } from './outage-ledger';
import { type OutageFailures } from './outcomes';

const MAX_CALLERS = 512;
/** A caller is the model's only user if no other caller has had a success for this long. */
const SOLE_CALLER_MS = 5 * MINUTE_MS;
/** A model was in use if the pipeline chose it at most this long before the incident. */
const IN_USE_MS = 10 * MINUTE_MS;

/** A breaker and the failures of its current incident. */
interface Scope {
  readonly breaker: Breaker;
  readonly ledger: OutageLedger;
}

export class ModelCircuit {
  readonly answerTimes = new AnswerTimes();
  private readonly shared: Scope;
  private readonly callers = new BoundedMap<Scope>(MAX_CALLERS);
  /**
   * The open breaker of the model's only caller. It also applies to requests that name no caller, and is shown in the
   * status.
   */
  private soleCaller: Scope | undefined;
  /** The latest success of each of the two callers that succeeded last, newest first. */
  private latestSuccesses: Call[] = [];
  private lastChosenMs = -Infinity;
  private incidents = 0;
  /** The fastest answer that could excuse one of the recorded silences. */
  private minExcusedByMs = Infinity;

  /** @param onOutageFailures receives failures that should be removed from the priors */
  constructor(
    private readonly model: string,
    private readonly onOutageFailures: (failures: OutageFailures[]) => void,
  ) {
    this.shared = { breaker: new Breaker(true), ledger: new OutageLedger(model) };
  }

  /** Returns the open breaker that applies to a caller, if there is one. */
  findOpenBreaker(caller: string | undefined, nowMs: number): Breaker | undefined {
    const own = caller === undefined ? this.soleCaller : this.callers.get(caller);
    return [this.shared, own].find((scope) => scope && this.isOpen(scope, nowMs))?.breaker;
  }

  noteChosen(nowMs: number): void {
    this.lastChosenMs = nowMs;
  }

  /** Returns true if the pipeline chose the model shortly before or during the breaker's incident. */
  wasInUse({ incident }: Breaker): boolean {
    return incident !== undefined && this.lastChosenMs >= incident.sinceMs - IN_USE_MS;
  }

  record(call: Call): void {
    this.minExcusedByMs = Math.min(this.minExcusedByMs, call.excusedByMs ?? Infinity);
    if (!call.failure && call.latencyMs >= this.minExcusedByMs) this.excuseSilences(call);
    const own = call.caller === undefined ? undefined : this.callers.get(call.caller);
    if (!call.failure) {
      if (own !== this.soleCaller) this.soleCaller = undefined;
      this.latestSuccesses = [call, ...this.latestSuccesses.filter(({ caller }) => caller !== call.caller)].slice(0, 2);
    }
    if (this.isOpen(this.shared, call.reportedAtMs)) {
      if (call.failure !== 'request') this.recordDuringIncident(this.shared, call);
    } else if (own && call.caller !== undefined && this.isOpen(own, call.reportedAtMs)) {
      this.callers.set(call.caller, own);
      this.recordDuringIncident(own, call);
      if (call.failure && own !== this.soleCaller) this.attributeFailure(own, call);
    } else if (!this.shared.breaker.isStale(call) && !own?.breaker.isStale(call)) {
      this.recordWhileHealthy(own, call);
    }
  }

  retractRejection(call: Call): void {
    const own = call.caller === undefined ? undefined : this.callers.get(call.caller);
    if (own) this.retract(own, (other) => other === call);
  }

  /** Returns undefined if no call has been reported. */
  getStatus(nowMs: number): ModelHealth | undefined {
    const affected = this.callers.entries().filter(([, scope]) => this.isOpen(scope, nowMs)).length;
    const breaker = this.findOpenBreaker(undefined, nowMs) ?? this.shared.breaker;
    const { incident, calls } = breaker;
    if (calls.length + affected + this.incidents === 0) return undefined;
    return {
      model: this.model,
      health: breaker.getHealth(nowMs),
      since: incident ? new Date(incident.sinceMs).toISOString() : null,
      cause: incident?.cause ?? null,
      recent_calls: calls.length,
      recent_failures: calls.filter(({ failure }) => failure).length,
      affected_callers: affected,
      incidents: this.incidents,
    };
  }

  private excuseSilences({ latencyMs, firstContentMs = latencyMs }: Call): void {
    this.minExcusedByMs = Infinity;
    for (const scope of [this.shared, ...this.callers.entries().map(([, own]) => own)]) {
      this.retract(
        scope,
        ({ excusedByMs = Infinity, isStream }) => excusedByMs <= (isStream ? firstContentMs : latencyMs),
      );
      for (const { excusedByMs = Infinity } of scope.breaker.calls)
        this.minExcusedByMs = Math.min(this.minExcusedByMs, excusedByMs);
    }
  }

  private retract(scope: Scope, isExcused: (call: Call) => boolean): void {
    scope.breaker.retract(isExcused);
    if (scope === this.soleCaller && !scope.breaker.incident) this.soleCaller = undefined;
  }

  private recordWhileHealthy(existing: Scope | undefined, call: Call): void {
    const { caller, failure, reportedAtMs: nowMs } = call;
    const own = existing ?? (failure && caller !== undefined ? this.createScope(caller) : undefined);
    own?.breaker.add(call);
    if (failure !== 'request') this.shared.breaker.add(call);
    if (failure && failure !== 'request' && showsSharedIncident(this.shared.breaker.calls)) {
      this.openShared(failure, nowMs);
    } else if (own && caller !== undefined) {
      if (failure && showsIncident(own.breaker.calls)) {
        this.open(own, failure, nowMs);
        this.attributeFailure(own, call);
      }
      const isSettled = findSuspectCalls(own.breaker.calls).evidence === 0 && !own.breaker.closedRecently(nowMs);
      if (isSettled) this.callers.delete(caller);
      else this.callers.set(caller, own);
    }
  }

  /**
   * Creates a caller's breaker with that caller's recent calls. If the failure was reported late, the successes that
   * followed it then count against it.
   */
  private createScope(caller: string): Scope {
    const calls = this.shared.breaker.calls.filter((call) => call.caller === caller);
    return { breaker: new Breaker(false, calls), ledger: new OutageLedger(this.model, true) };
  }

  /**
   * Handles a failure of a caller whose breaker is open. If other callers are succeeding, the failure is removed from
   * the priors, so that it does not lower the model's rank for them. Otherwise, the caller's incident is reported as an
   * incident of the model.
   */
  private attributeFailure(scope: Scope, call: Call): void {
    if (this.hasOtherUsers(call)) this.removeFailuresFromPriors(scope);
    else if (call.failure !== 'request' && !this.soleCaller) {
      this.soleCaller = scope;
      this.incidents += 1;
    }
  }

  /** Opens the shared breaker and discards the callers' breakers, so that the model recovers for everyone together. */
  private openShared(cause: FailureCause, nowMs: number): void {
    if (!this.soleCaller) this.incidents += 1;
    this.soleCaller = undefined;
    this.open(this.shared, cause, nowMs);
    for (const [caller, scope] of this.callers.entries()) {
      this.removeFailuresFromPriors(scope);
      this.callers.delete(caller);
    }
  }

  private open({ breaker, ledger }: Scope, cause: FailureCause, nowMs: number): void {
    for (const call of findSuspectCalls(breaker.calls).calls) ledger.add(call);
    breaker.open(cause, nowMs);
  }

  private recordDuringIncident(scope: Scope, call: Call): void {
    scope.breaker.add(call);
    scope.ledger.add(call);
    if (scope.breaker.trackRecovery(call)) this.close(scope, call.reportedAtMs);
  }

  private isOpen(scope: Scope, nowMs: number): boolean {
    if (scope.breaker.isExpired(nowMs)) this.close(scope, nowMs);
    return scope.breaker.incident !== undefined;
  }

  private close(scope: Scope, nowMs: number): void {
    this.removeFailuresFromPriors(scope);
    if (scope !== this.shared) {
      // The failures that opened a caller's breaker are no longer evidence for the shared one.
      const caller = scope.breaker.calls.at(0)?.caller;
      this.shared.breaker.calls = this.shared.breaker.calls.filter((call) => !call.failure || call.caller !== caller);
    }
    if (scope === this.soleCaller) this.soleCaller = undefined;
    scope.breaker.close(nowMs);
  }

  /**
   * Requests the removal of the incident's failures from the priors. If the pipeline was not using the model, the
   * failures stay, because they may be its normal behaviour.
   */
  private removeFailuresFromPriors({ breaker, ledger }: Scope): void {
    const failures = ledger.drain();
    if (failures.length > 0 && this.wasInUse(breaker)) this.onOutageFailures(failures);
  }

  private hasOtherUsers({ caller, reportedAtMs }: Call): boolean {
    return this.latestSuccesses.some(
      (call) => call.caller !== caller && reportedAtMs - call.reportedAtMs < SOLE_CALLER_MS,
    );
  }
}
