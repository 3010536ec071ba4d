/**
 * Detects the tracers whose spans may distort the node's values. The findings depend on traffic and contain the sender's
 * text, so only the status shows them.
 */
import { type Condition } from '@secagg/conditions/condition';
import { nameEvidence, nameSkippedChild, type SkippedChild } from '@secagg/gateway-formats/nested-spans';
import { type ReportedRow, type SkipReason } from '@secagg/gateway-formats/rows';
import { limitName, toTracerName } from '@secagg/gateway-formats/unknown-names';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import {
  failuresWithoutModel,
  spansAllSkipped,
  spansEndEarly,
  spansLookCancelled,
  spansStartLate,
  spansWithoutResponse,
  untestedTracers,
} from '../../conditions/report-conditions';
import { AwaitedSubstitutes } from './awaited-substitutes';

const MIN_SPANS = 20;

/** The number of each tracer's spans since startup, and the arrival of the latest one. */
type Tallies = Map<string, { readonly spans: number; readonly atMs: number }>;

/** Returns the name under which the span is counted. */
function countSpan(tallies: Tallies, tracer: string | undefined, atMs: number): string {
  const name = limitName(tallies, toTracerName(tracer));
  tallies.set(name, { spans: (tallies.get(name)?.spans ?? 0) + 1, atMs });
  return name;
}

const isRecent = (atMs: number | null, nowMs: number): boolean => atMs !== null && Math.abs(nowMs - atMs) < DAY_MS;

/** Omits a tracer after a day without such spans, so that its problem clears when the owner has replaced it. */
const listRecent = (tallies: Tallies, nowMs: number): [tracer: string, spans: number][] =>
  [...tallies].filter(([, { atMs }]) => isRecent(atMs, nowMs)).map(([name, { spans }]) => [name, spans]);

const sumSpans = (counts: readonly [string, number][]): number => counts.reduce((sum, [, spans]) => sum + spans, 0);

export class TracerProblems {
  private untested: Tallies = new Map();
  private untimed: Tallies = new Map();
  private partlyTimed: Tallies = new Map();
  private readonly unattributed: Tallies = new Map();
  private readonly awaited = new AwaitedSubstitutes();
  private readonly successful: Tallies = new Map();
  private readonly unanswered: Tallies = new Map();
  private readonly cancelled: Tallies = new Map();
  /** The spans that were skipped since the last span of a call, by reason. */
  private readonly skipped: Tallies = new Map();
  private lastCallSpanMs: number | null = null;

  addCall(row: ReportedRow, atMs: number): void {
    const { tracer, hasUntestedTracer, hasUnknownLatency, hasPartialLatency } = row;
    if (hasUntestedTracer) countSpan(this.untested, tracer, atMs);
    if (hasUnknownLatency) countSpan(this.untimed, tracer, atMs);
    if (hasPartialLatency) countSpan(this.partlyTimed, tracer, atMs);
  }

  /** Records a span that describes a call, even if another report of that call arrived first. */
  addCallSpan({ observation, tracer, ids, nesting }: ReportedRow, atMs: number): void {
    this.lastCallSpanMs = atMs;
    this.skipped.clear();
    if (observation.success && tracer !== undefined) this.unanswered.delete(countSpan(this.successful, tracer, atMs));
    if (this.awaited.isEmpty) return;
    for (const { name } of ids?.links ?? []) this.addSubstitute(name);
    const evidence = nesting && nameEvidence(nesting.place, nesting.evidence);
    if (evidence !== undefined) this.addSubstitute(evidence);
  }

  addSkippedChild(child: SkippedChild): void {
    this.addSubstitute(nameSkippedChild(child));
  }

  addSkippedSpans(reason: SkipReason, spans: number, atMs: number): void {
    this.skipped.set(reason, { spans: (this.skipped.get(reason)?.spans ?? 0) + spans, atMs });
  }

  /** @param substitutes the names of the spans whose arrival would show that the failure was not lost */
  addFailureWithoutModel(tracer: string | undefined, atMs: number, substitutes: readonly string[] = []): void {
    const isNew = this.awaited.add(limitName(this.unattributed, toTracerName(tracer)), substitutes);
    if (isNew) countSpan(this.unattributed, tracer, atMs);
  }

  /** A recent success shows that the tracer records responses, so this call was cancelled or timed out. */
  addUnansweredCall(tracer: string | undefined, atMs: number): void {
    const success = this.successful.get(limitName(this.successful, toTracerName(tracer)));
    if (!success || atMs - success.atMs >= DAY_MS) countSpan(this.unanswered, tracer, atMs);
    countSpan(this.cancelled, tracer, atMs);
  }

  /** Returns a function that restores the present counts of calls. Rejected spans are never rolled back. */
  save(): () => void {
    const untested = new Map(this.untested);
    const untimed = new Map(this.untimed);
    const partlyTimed = new Map(this.partlyTimed);
    return () => {
      this.partlyTimed = partlyTimed;
      this.untested = untested;
      this.untimed = untimed;
    };
  }

  /** @param lastArrivalMs when the latest call arrived from any source, rounded up */
  check(nowMs: number, lastArrivalMs: number | null = null): Condition[] {
    const unattributed = listRecent(this.unattributed, nowMs);
    const untimed = listRecent(this.untimed, nowMs);
    const untested = listRecent(this.untested, nowMs).filter(([, spans]) => spans >= MIN_SPANS);
    const unanswered = listRecent(this.unanswered, nowMs).filter(([, spans]) => spans >= MIN_SPANS);
    const partlyTimed = listRecent(this.partlyTimed, nowMs);
    const cancelled = listRecent(this.cancelled, nowMs).filter(
      ([tracer, spans]) => spans >= MIN_SPANS && !unanswered.some(([other]) => other === tracer),
    );
    const failures = sumSpans(unattributed);
    const conditions = this.checkSkipped(nowMs, lastArrivalMs);
    if (failures >= MIN_SPANS) conditions.push(failuresWithoutModel(Object.fromEntries(unattributed)));
    if (untimed.length > 0) conditions.push(spansEndEarly(Object.fromEntries(untimed)));
    if (unanswered.length > 0) conditions.push(spansWithoutResponse(Object.fromEntries(unanswered)));
    if (partlyTimed.length > 0) conditions.push(spansStartLate(Object.fromEntries(partlyTimed)));
    if (cancelled.length > 0) conditions.push(spansLookCancelled(Object.fromEntries(cancelled)));
    if (untested.length > 0) conditions.push(untestedTracers(Object.fromEntries(untested)));
    return conditions;
  }

  /** Stops counting the failure without a model that the span with this name makes up for. */
  private addSubstitute(name: string): void {
    const tracer = this.awaited.resolve(name);
    if (tracer === undefined) return;
    const tally = this.unattributed.get(tracer);
    if (tally && tally.spans > 1) this.unattributed.set(tracer, { ...tally, spans: tally.spans - 1 });
    else this.unattributed.delete(tracer);
  }

  private checkSkipped(nowMs: number, lastArrivalMs: number | null): Condition[] {
    const skipped = listRecent(this.skipped, nowMs);
    if (skipped.length === 0 || isRecent(this.lastCallSpanMs, nowMs)) return [];
    // An application's first spans usually precede its first model call, and a hook may report the same calls.
    const isDue = sumSpans(skipped) >= MIN_SPANS && nowMs - (lastArrivalMs ?? -Infinity) >= DAY_MS;
    return [spansAllSkipped({ reasons: Object.fromEntries(skipped), isDue })];
  }
}
