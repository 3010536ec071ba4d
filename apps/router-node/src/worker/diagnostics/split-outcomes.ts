/**
 * Detects failures that count under another name than the same model's successes. The node cannot move them, because
 * one request must never change how another is counted. The names are the sender's text, so only the status shows them.
 */
import { type Condition } from '@secagg/conditions/condition';
import { normaliseName } from '@secagg/gateway-formats/normalise-name';
import { type PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { toTracerName } from '@secagg/gateway-formats/unknown-names';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { failuresUnattributed } from '../../conditions/report-conditions';

const MIN_FAILURES = 20;
const MAX_ORIGINS = 100;
const MAX_NAMES = 100;

/** The calls of one LiteLLM group, or of one tracer that does not state the requested model. */
interface Origin {
  readonly answered: Set<string>;
  readonly failed: Map<string, { readonly calls: number; readonly atMs: number }>;
}

/** Returns undefined if the row's name cannot depend on its outcome. */
function findOrigin(row: ReportedRow): string | undefined {
  const { observation, servedModel } = row;
  const isSpan = row.hasUntestedTracer !== undefined;
  if (isSpan) return row.lacksRequestedModel && `tracer:${toTracerName(row.tracer)}`;
  // A failure that names its deployment has been attributed, even if that deployment has the name of the group.
  const isAttributedAnswer = observation.success && servedModel !== undefined;
  return row.lacksRequestedModel || isAttributedAnswer ? `group:${observation.model}` : undefined;
}

/** Returns true if both names count as one model. Two snapshots of a model differ if the fleet lists either of them. */
function isSameModel(first: string, second: string, matcher: PairMatcher | undefined): boolean {
  const [firstMatch, secondMatch] = [first, second].map((name) => matcher?.matchModel(name));
  if (firstMatch !== undefined || secondMatch !== undefined) return firstMatch === secondMatch;
  return normaliseName(first) === normaliseName(second);
}

export class SplitOutcomes {
  /** A rollback retains the counts, which can only make the finding appear a little earlier. */
  private readonly origins = new Map<string, Origin>();

  add(row: ReportedRow, atMs: number): void {
    const key = findOrigin(row);
    if (key === undefined) return;
    const origin: Origin = this.origins.get(key) ?? { answered: new Set(), failed: new Map() };
    // Retain the latest origins, so that idle groups cannot hide a new one.
    this.origins.delete(key);
    this.origins.set(key, origin);
    const [oldest] = this.origins.keys();
    if (this.origins.size > MAX_ORIGINS) this.origins.delete(oldest);
    const { answered, failed } = origin;
    const name = row.servedModel ?? row.observation.model;
    if (row.observation.success) {
      if (answered.size < MAX_NAMES) answered.add(name);
    } else if (failed.has(name) || failed.size < MAX_NAMES) {
      failed.set(name, { calls: (failed.get(name)?.calls ?? 0) + 1, atMs });
    }
  }

  /**
   * Finds the names that have only failures, although their origin has successes under other names.
   * @param matcher undefined unless the policy signs pairs
   */
  check(nowMs: number, matcher?: PairMatcher): Condition[] {
    const findings = new Map<string, number>();
    for (const { answered, failed } of this.origins.values()) {
      // A full list may lack the name of a success.
      if (answered.size === 0 || answered.size === MAX_NAMES) continue;
      for (const [name, { calls, atMs }] of failed) {
        if (calls < MIN_FAILURES || Math.abs(nowMs - atMs) >= DAY_MS || answered.has(name)) continue;
        if (![...answered].some((other) => isSameModel(name, other, matcher))) findings.set(name, calls);
      }
    }
    return findings.size > 0 ? [failuresUnattributed(Object.fromEntries(findings))] : [];
  }
}
