/** Stores the body of `POST /v1/exported-calls`. A batch commits together with the record of its calls, so it can be repeated. */
import { type ExportAnswer } from '@secagg/client/internal/router-node/replies';
import { type Aliases } from '@secagg/gateway-formats/aliases';
import { parseExportedCalls } from '@secagg/gateway-formats/exported-calls';
import { IngestResponseBuilder } from '@secagg/gateway-formats/ingest-response';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { SecaggError } from '@secagg/schema';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type BatchOutcome, type RawBatch } from '../messages';
import { type ReportWriter } from './report-writer';
import { type RowAdder } from './row-adder';

export type ExportBatch = Pick<RawBatch, 'body' | 'bounds'>;
export type ExportOutcome = BatchOutcome & { readonly answer: ExportAnswer };

export class ExportBatches {
  constructor(
    private readonly tables: Pick<ObservationTables, 'exports' | 'features' | 'periods'>,
    private readonly writer: Pick<ReportWriter, 'write'>,
    private readonly aliases: Aliases | undefined,
    private readonly isUnlisted: (row: ReportedRow) => boolean,
  ) {}

  /**
   * Resolves when the batch is on disk.
   * @throws SecaggError `policy` if a gateway reports to this node, or if the body cannot be parsed
   */
  async accept(batch: ExportBatch): Promise<ExportOutcome> {
    const result = await this.writer.write(batch.body.length, (rows) => this.store(rows, batch));
    if (result instanceof SecaggError) throw result;
    const { settled, ...outcome } = result;
    return { ...outcome, summaries: this.tables.features.summarise(settled) };
  }

  /** Returns a rejection instead of throwing it, which would roll back the group's transaction. */
  private store(rows: RowAdder, { body, bounds }: ExportBatch) {
    const { exports, periods } = this.tables;
    const nowMs = periods.stamp();
    const parsed = exports.checkGateway(nowMs) ?? parseExportedCalls(body, this.aliases);
    if (parsed instanceof SecaggError) return parsed;

    const response = new IngestResponseBuilder(this.isUnlisted);
    const outside = { no_time: 0, too_old: 0, future: 0 };
    const checkTime = exports.createTimeCheck(nowMs);
    const timely = parsed.flatMap((call, index) => {
      if ('problem' in call) {
        response.reject(index, call.problem, call.call);
        return [];
      }
      const problem = checkTime(call.timeMs);
      if (problem) outside[problem] += 1;
      return problem ? [] : call;
    });
    const isNew = exports.add(timely, nowMs);
    for (const [index, { row }] of timely.entries()) if (!isNew[index]) response.checkName(row);
    const added = timely.filter((_, index) => isNew[index]).map(({ row }) => row);
    response.skip('duplicate', timely.length - added.length);

    const outcomes = rows.add(added);
    const settled = added.map((row, index) => ({ row, outcome: outcomes[index] }));
    const notes = response.settle(settled, outcomes, bounds);
    const answer = { ...response.build(), outside, earliest_ms: exports.findEarliest(nowMs) ?? null };
    return { answer, notes, settled };
  }
}
