/** Records what the observation store has reported about a batch, for the status, the metrics and the features. */
import { type IngestAnswer } from '@secagg/client';
import { type Reports } from '@secagg/gateway-formats/report-counts';
import { type ValueNotes } from '@secagg/gateway-formats/value-counts';
import { type IngestState } from '../worker/messages';
import { type RejectedBatches } from './rejected-batches';
import { type ValueLog } from './values';

export interface OutcomeRecorders {
  readonly values: ValueLog;
  readonly reports: Pick<Reports, 'add' | 'addOutcomes'>;
  readonly rejectedBatches: RejectedBatches;
  /** Updates the gauges, and passes the summaries of the new rows to the features. */
  readonly onIngested: (state: IngestState) => void;
}

/** The outcome of a whole batch, or of one step of a streamed body. */
interface Outcome {
  readonly source: Parameters<Reports['add']>[0];
  readonly state: IngestState;
  /** Statistics on the values of the rows that have become durable. */
  readonly notes: readonly ValueNotes[];
  /** The outcome of every row. A streamed body has it only in its last step. */
  readonly answer: IngestAnswer | undefined;
  /** True if the batch was accepted earlier under its idempotency key. */
  readonly isReplay?: boolean | undefined;
}

/**
 * Call this before the client receives its response, so that the status already includes the batch.
 * @returns the latest warnings about the values, for that response
 */
export function recordOutcome(
  { values, reports, rejectedBatches, onIngested }: OutcomeRecorders,
  { source, state, notes, answer, isReplay }: Outcome,
): string[] {
  onIngested(state);
  if (source !== 'scores') rejectedBatches.recordToken(true);
  let latestWarnings: string[] = [];
  for (const commitNotes of notes) {
    if (commitNotes.outcomes) reports.addOutcomes(commitNotes.outcomes);
    const warnings = values.add(commitNotes);
    if (warnings.length > 0) latestWarnings = warnings;
  }
  if (answer) {
    reports.add(source, isReplay ? countAsDuplicates(answer) : answer);
    const [rejection] = answer.rejected;
    if (rejection && answer.accepted === 0 && source !== 'scores') rejectedBatches.record(rejection.code);
  }
  return latestWarnings;
}

/** The response to a replay repeats the first response, but its rows have already been counted. */
function countAsDuplicates(answer: IngestAnswer): IngestAnswer {
  const duplicate = Object.values(answer.skipped).reduce((sum, count) => sum + count, answer.accepted);
  return { ...answer, accepted: 0, skipped: duplicate > 0 ? { duplicate } : {} };
}
