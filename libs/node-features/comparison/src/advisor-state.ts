/**
 * The stored state of a node's comparisons, which contains no prompts or answers. The names of its fields are part of
 * the stored format.
 */
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { createLedger, type SpendingLedger } from './budget';
import { type Evaluation, createEvaluation } from './evaluation';
import { type Counts, scaleCounts } from './counts';
import { scaleFindings } from './findings';
import { type Notice } from './notice';
import { scaleFields } from './tally';

export const HALF_LIFE_DAYS = 14;
/** The half-life of the counts that describe the current traffic. */
const RECENT_HALF_LIFE_DAYS = 1;
const AGEING_INTERVAL_MS = HOUR_MS;

/** An evaluation on live traffic. */
export interface LiveEvaluation extends Evaluation {
  /**
   * The models that have been recommended, to which traffic may have moved. The value is the model's share of its own
   * and the baseline's requests before the recommendation.
   */
  readonly successors: Map<string, number>;
  /** The evaluation's recent requests, by the model that served them. */
  readonly servedBy: Counts;
  /** The recent samples, by caller. */
  readonly callers: Counts;
  /** Each challenger's tests, by caller. */
  readonly evidence: Map<string, Counts>;
  /** The money that monitoring has earned from the bill and not yet spent. It is negative after a test. */
  watchUsd: number;
  notice?: Notice | undefined;
}

export interface AdvisorState {
  /** The judge whose verdicts the evaluations contain. */
  judge: string;
  agedAtMs: number;
  /** When the latest notice expires, and the next one can be accepted. */
  noticedUntilMs?: number;
  readonly ledger: SpendingLedger;
  /** The evaluation of each baseline model. */
  readonly contests: Map<string, LiveEvaluation>;
  readonly recentRequests: Counts;
}

export const createState = (judge: string, nowMs: number): AdvisorState => ({
  judge,
  agedAtMs: nowMs,
  ledger: createLedger(),
  contests: new Map(),
  recentRequests: new Map(),
});

export const createLiveEvaluation = (baseline: string): LiveEvaluation => ({
  ...createEvaluation(baseline),
  successors: new Map(),
  servedBy: new Map(),
  callers: new Map(),
  evidence: new Map(),
  watchUsd: 0,
});

/** Decays the counts, at most once an hour. */
export function ageState(state: AdvisorState, nowMs: number): void {
  if (Math.abs(nowMs - state.agedAtMs) < AGEING_INTERVAL_MS) return;
  const days = Math.max(0, nowMs - state.agedAtMs) / DAY_MS;
  const factor = 0.5 ** (days / HALF_LIFE_DAYS);
  const recentFactor = 0.5 ** (days / RECENT_HALF_LIFE_DAYS);
  state.agedAtMs = nowMs;
  scaleCounts(state.recentRequests, recentFactor);
  for (const evaluation of state.contests.values()) {
    scaleFields(evaluation.traffic, factor);
    scaleFields(evaluation.mix, factor);
    for (const findings of evaluation.findings.values()) scaleFindings(findings, factor);
    evaluation.malformed *= factor;
    evaluation.truncated *= factor;
    for (const tally of evaluation.tallies.values()) scaleFields(tally, factor);
    for (const counts of evaluation.evidence.values()) scaleCounts(counts, factor);
    scaleCounts(evaluation.servedBy, recentFactor);
    scaleCounts(evaluation.callers, recentFactor);
    // Monitoring spends evenly, so it must not save up while it cannot run.
    if (evaluation.watchUsd > 0) evaluation.watchUsd *= recentFactor;
    for (const model of evaluation.successors.keys())
      if (model !== evaluation.recommended && !evaluation.servedBy.has(model)) evaluation.successors.delete(model);
  }
}

export const serializeState = (state: AdvisorState): string =>
  JSON.stringify(state, (_, value: unknown) => (value instanceof Map ? { $map: [...value] } : value));

/** Returns the saved state of a node that has lost its ledger, and must assume that it has spent `assumedUsd`. */
export const serializeLostState = (assumedUsd: number, nowMs: number): string =>
  serializeState({ ...createState('', nowMs), ledger: { ...createLedger(), assumedUsd } });

/** Restores a saved state. The verdicts of another judge are discarded, but spending is never forgotten. */
export function restoreState(saved: string, judge: string): AdvisorState {
  const state = JSON.parse(saved, (_, value: { $map?: [string, unknown][] } | null) =>
    value?.$map ? new Map(value.$map) : value,
  ) as AdvisorState;
  // The calls that were in progress may have been billed in full.
  state.ledger.spentUsd += state.ledger.reservedUsd;
  state.ledger.reservedUsd = 0;
  // Earlier releases stored fewer fields.
  for (const [name, evaluation] of state.contests)
    state.contests.set(name, { ...createLiveEvaluation(name), ...evaluation });
  if (state.judge !== judge) for (const evaluation of state.contests.values()) discardVerdicts(evaluation);
  return { ...state, judge };
}

function discardVerdicts(evaluation: LiveEvaluation): void {
  evaluation.tallies.clear();
  evaluation.findings.clear();
  evaluation.evidence.clear();
  evaluation.malformed = 0;
  evaluation.truncated = 0;
}
