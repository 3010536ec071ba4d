/**
 * Collects what ingested rows reveal about health and affinity. This code runs in the store's thread, and the result
 * travels to the main thread with the response. Nothing flows back, so routing state never affects what a round counts.
 */
import { type AnsweredTurn, type CallOutcome, condenseOutcomes } from '@secagg/routing';
import { type BilledCall } from '@secagg/routing/internal';
import { type IncomingRow, type ObservationRow, type RowOutcome, type SkippedRow } from '../observations/rows';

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

const createFeedback = () => ({
  outcomes: [] as CallOutcome[],
  answers: [] as AnsweredTurn[],
  calls: [] as BilledCall[],
  scores: 0,
  reports: { withId: 0, withoutId: 0 },
});

export class FeedbackCollector {
  private collected = createFeedback();

  /** Adds a row that is not an observation, but may still affect model health or spending at this gateway. */
  addSkipped({ localFailure, billedCall }: SkippedRow): void {
    if (localFailure) this.collected.outcomes.push(localFailure);
    if (billedCall) this.collected.calls.push(billedCall);
  }

  /** Adds rows that the store has processed, except those that it recognised as duplicates. */
  addRows(rows: readonly IncomingRow[], results: readonly RowOutcome[]): void {
    const { collected } = this;
    rows.forEach((row, index) => {
      const quality = row.kind === 'score' ? row.quality : row.observation.quality;
      if (quality !== undefined && results[index] !== 'duplicate') collected.scores += 1;
      if (row.kind !== 'observation') return;
      const { observation, call } = row;
      // A span of the same call may have been counted first, and spans do not identify conversations.
      if (call?.answer) collected.answers.push(call.answer);
      if (observation.ranking_id !== undefined) collected.reports.withId += 1;
      const billed = toBilledCall(row, results[index] === 'duplicate');
      if (billed) collected.calls.push(billed);
      if (results[index] === 'duplicate') return;
      if (observation.ranking_id === undefined) collected.reports.withoutId += 1;
      collected.outcomes.push({
        model: observation.model,
        task: observation.task,
        caller: call?.caller ?? observation.requester,
        failure: observation.success ? undefined : (call?.failure ?? 'error'),
        latencyMs: observation.latency_s * 1000,
        endedAtMs: call?.endedAtMs,
        requestId: call?.requestId,
        firstContentMs: call?.firstContentMs,
        isInPriors: results[index] === 'accepted' || results[index] === 'unlisted',
      });
    });
  }

  /** Returns what has been collected since the last call, as a property to spread into the response. */
  drain(): { feedback?: RoutingFeedback } {
    const feedback = { ...this.collected, outcomes: condenseOutcomes(this.collected.outcomes) };
    this.collected = createFeedback();
    const { outcomes, answers, calls, scores, reports } = feedback;
    return outcomes.length + answers.length + calls.length + scores + reports.withId > 0 ? { feedback } : {};
  }
}

function toBilledCall({ observation, call }: ObservationRow, isRepeated: boolean): BilledCall | undefined {
  const { model, success, cost_usd: statedUsd, fallback_of: rankingId = observation.ranking_id } = observation;
  const usage = call?.usage?.input ? call.usage : undefined;
  if (rankingId === undefined) return undefined;
  // A gateway that receives no token counts computes a cost of 0 from them.
  const costUsd = statedUsd === 0 && call?.usage?.input === 0 ? undefined : statedUsd;
  // Providers charge for a failed call only if it produced something.
  const isFree = !success && !costUsd && !usage?.output;
  const responseId = call?.answer?.responseIds?.at(-1);
  return { kind: 'answer', rankingId, model, costUsd, usage, isFree, responseId, isRepeated };
}
