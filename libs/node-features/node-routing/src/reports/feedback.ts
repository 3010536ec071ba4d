/**
 * Collects what ingested rows reveal about health and affinity. This code runs in the store's thread, and the result
 * travels to the main thread with the response. Nothing flows back, so routing state never affects what a round counts.
 */
import { REPORTED_BY_HOOK } from '@secagg/gateway-formats/reported-ranking';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { type SettledRow } from '@secagg/node-feature/worker';
import { type AnsweredTurn, type CallOutcome } from '@secagg/routing';
import { type BilledCall } from '@secagg/routing/internal/cost/bills';
import { condenseOutcomes } from '@secagg/routing/internal/health/outcomes';
import { type CallDetails } from './call-details';

export interface RoutingFeedback {
  readonly outcomes: readonly CallOutcome[];
  readonly answers: readonly AnsweredTurn[];
  /** The routed calls, and the calls to the judge. */
  readonly calls: readonly BilledCall[];
  /** The number of quality scores, whether they came with an observation or separately. */
  readonly scores: number;
  /** The numbers of observations with and without a ranking id. */
  readonly reports: { readonly withId: number; readonly withoutId: number };
}

/** Returns undefined if the rows reveal nothing. Duplicates count only for affinity and spending. */
export function collectFeedback(rows: readonly SettledRow<CallDetails>[]): RoutingFeedback | undefined {
  const outcomes: CallOutcome[] = [];
  const answers: AnsweredTurn[] = [];
  const calls: BilledCall[] = [];
  const reports = { withId: 0, withoutId: 0 };
  let scores = 0;
  for (const { row, outcome, note } of rows) {
    if (note?.localFailure) outcomes.push(note.localFailure);
    if (note?.billedCall) calls.push(note.billedCall);
    if (row.kind === 'skip') continue;
    const quality = row.kind === 'score' ? row.quality : row.observation.quality;
    if (quality !== undefined && outcome !== 'duplicate') scores += 1;
    if (row.kind === 'score') continue;
    const { observation, call } = row;
    // A span of the same call may have been counted first, and spans do not identify conversations.
    if (note?.answer) answers.push(note.answer);
    if (observation.ranking_id !== undefined) reports.withId += 1;
    const billed = toBilledCall(row, outcome === 'duplicate', note?.answer?.responseIds?.at(-1));
    if (billed) calls.push(billed);
    if (outcome === 'duplicate') continue;
    if (observation.ranking_id === undefined) reports.withoutId += 1;
    outcomes.push({
      model: observation.model,
      task: observation.task,
      caller: call?.caller ?? observation.requester,
      failure: observation.success ? undefined : (note?.failure ?? 'error'),
      latencyMs: observation.latency_s === undefined ? undefined : observation.latency_s * 1000,
      endedAtMs: note?.endedAtMs,
      requestId: note?.requestId,
      firstContentMs: note?.firstContentMs,
      isInPriors: outcome === 'accepted',
    });
  }
  const isEmpty = outcomes.length + answers.length + calls.length + scores + reports.withId === 0;
  return isEmpty ? undefined : { outcomes: condenseOutcomes(outcomes), answers, calls, scores, reports };
}

function toBilledCall(row: ReportedRow, isRepeated: boolean, responseId?: string): BilledCall | undefined {
  const { observation, call } = row;
  const { model, success, cost_usd: statedUsd, fallback_of: rankingId = observation.ranking_id } = observation;
  const usage = call?.usage?.input ? call.usage : undefined;
  // If the hook reports a call, the bill comes from that report, which identifies the ranking.
  if (rankingId === undefined || rankingId === REPORTED_BY_HOOK) return undefined;
  // A gateway that receives no token counts computes a cost of 0 from them.
  const costUsd = statedUsd === 0 && call?.usage?.input === 0 ? undefined : statedUsd;
  // Providers charge for a failed call only if it produced something.
  const isFree = !success && !costUsd && !usage?.output;
  return { kind: 'answer', rankingId, model, costUsd, usage, isFree, responseId, isRepeated };
}
