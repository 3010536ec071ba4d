/** Builds the response to a batch, row by row. */
import { type IngestAnswer } from '@secagg/schema/internal/ingest-answer';
import { type IncomingRow, type ReportedRow, type RowOutcome, type SkipReason } from './rows';
import { countValues, FieldCounts, listCounts, MAX_KEYS, type ValueBounds, type ValueNotes } from './value-counts';
import { type SecaggError } from '@secagg/schema';
import { type CallResult, OutcomeCounts } from './outcome-counts';
import { TaskCounts } from './report-counts';

/** The maximum number of rejected rows that are listed. Further ones are only counted. */
const MAX_LISTED = 10_000;

export class IngestResponseBuilder {
  accepted = 0;
  private readonly skipped = new Map<string, number>();
  private readonly rejected: IngestAnswer['rejected'] = [];
  private notListed = 0;
  private unlisted = 0;
  private outcomes: OutcomeCounts | undefined;
  private tasks: TaskCounts | undefined;
  private readonly clipped = new FieldCounts(MAX_KEYS);
  private readonly dropped = new FieldCounts(MAX_KEYS);

  /** @param isUnlisted returns true if the fleet's catalogue lacks the name of a report */
  constructor(private readonly isUnlisted: (row: ReportedRow) => boolean = () => false) {}

  /** Counts a report with an unlisted name whatever its outcome, so that a retry receives the same count. */
  checkName(row: IncomingRow): void {
    if (row.kind === 'observation' && this.isUnlisted(row)) this.unlisted += 1;
  }

  skip(reason: SkipReason, count = 1): void {
    if (count > 0) this.skipped.set(reason, (this.skipped.get(reason) ?? 0) + count);
  }

  /**
   * Records the store's outcome for each row.
   * @returns statistics on the values of the accepted rows
   */
  settle(
    rows: readonly { readonly row: IncomingRow }[],
    outcomes: readonly RowOutcome[],
    bounds: ValueBounds,
  ): ValueNotes {
    const accepted: ReportedRow[] = [];
    rows.forEach(({ row }, i) => {
      const outcome = outcomes[i];
      this.checkName(row);
      if (outcome !== 'accepted') this.skip(outcome === 'taken' ? 'request_taken' : outcome);
      else {
        this.accepted += 1;
        if (row.kind === 'observation') accepted.push(row);
      }
    });
    for (const { taskOrigin, observation } of accepted)
      if (taskOrigin) (this.tasks ??= new TaskCounts()).add(taskOrigin, observation.task);
    const notes = countValues(accepted, bounds);
    for (const count of listCounts(notes.clipped)) this.clipped.add(...count);
    for (const count of listCounts(notes.dropped)) this.dropped.add(...count);
    const counts = this.outcomes ?? new OutcomeCounts();
    this.outcomes = undefined;
    for (const { observation } of accepted)
      counts.addCall('accepted', { model: observation.model, success: Boolean(observation.success) });
    return { ...notes, outcomes: counts.list() };
  }

  /** True if a call has been rejected since the last call of `settle`. */
  get hasUnsettledCalls(): boolean {
    return this.outcomes !== undefined;
  }

  /** @param call the model and the outcome that the report shows, if any */
  reject(index: number, { code, message, details }: SecaggError, call?: CallResult): void {
    if (call) (this.outcomes ??= new OutcomeCounts()).addCall('rejected', call);
    if (this.rejected.length >= MAX_LISTED) this.notListed += 1;
    else
      this.rejected.push({ index, code, message, ...(typeof details.path === 'string' ? { path: details.path } : {}) });
  }

  build(): IngestAnswer {
    const clipped = this.clipped.counts;
    const dropped = this.dropped.counts;
    return {
      accepted: this.accepted,
      skipped: Object.fromEntries(this.skipped),
      rejected: this.rejected,
      ...(this.notListed > 0 ? { rejected_not_listed: this.notListed } : {}),
      ...(this.unlisted > 0 ? { unlisted: this.unlisted } : {}),
      ...(this.tasks ? { tasks: this.tasks.report } : {}),
      ...(hasSome(clipped) ? { clipped } : {}),
      ...(hasSome(dropped) ? { dropped } : {}),
    };
  }
}

const hasSome = (counts: object): boolean => Object.keys(counts).length > 0;
