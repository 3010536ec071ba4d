/** Reads a table of observations, in CSV or JSON. */
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type CsvHeader, type FileRow, type HeaderCandidate, type LogRules } from '@secagg/row-files';
import { SecaggError } from '@secagg/schema';
import { isWatchTask } from '@secagg/schema/internal/signal/watch-keys';
import { type AccountBuilder, type LoggedCall } from './account';
import { repairId, ROUNDED_IDS_NOTE } from './call-ids';
import { AmbiguousCellError, InvalidCellError } from './cell-errors';
import { ColumnFinder, findHeader } from './column-finder';
import { type ColumnMap } from './columns';
import { type LogFiles, type LogRow, type ProgressListener } from './log-files';
import { RecentIds } from './recent-ids';
import { RowParser, type SkippedCall, type TableRow } from './row-parser';

/** If more rows of a CSV file are damaged, the cause is its dialect, and the readable rows are no random sample. */
const MAX_DAMAGED_SHARE = 0.1;

export class TableReader {
  private readonly parser: RowParser;
  private readonly searched = new Set<AmbiguousCellError['evidence']>();
  /** Undefined for JSON. */
  private delimiter: string | undefined;

  constructor(
    private readonly files: LogFiles,
    private readonly rules: LogRules,
    private readonly map: ColumnMap | undefined,
  ) {
    this.parser = new RowParser(map?.dateOrder);
  }

  /** @throws InvalidValueError if the table is malformed or ambiguous, with a message that continues the file's name */
  async read(account: AccountBuilder, onProgress?: ProgressListener): Promise<void> {
    const finder = new ColumnFinder(this.map);
    const ids = new RecentIds();
    let [total, damaged] = [0, 0];
    let firstDamaged: FileRow | undefined;
    for await (const rows of this.readRows(onProgress)) {
      total += rows.length;
      for (const fileRow of rows) {
        const { damage, file } = fileRow;
        if (damage !== undefined && this.delimiter !== undefined && damaged++ === 0) firstDamaged = fileRow;
        const found = damage ?? finder.find(fileRow);
        if (typeof found === 'string') {
          account.reject(found, fileRow.place);
          continue;
        }
        let result = this.tryParse(found);
        while (result instanceof AmbiguousCellError) {
          await this.searchForEvidence(result, found, fileRow.place);
          result = this.tryParse(found);
        }
        if (typeof result === 'string') {
          account.reject(result, fileRow.place);
          account.describeRejected({ ...this.parser.describeInvalid(found), rows: 1 });
        } else if ('skip' in result) account.skip(result.skip);
        else countCall(file === undefined ? result : { ...result, file }, ids, account);
      }
    }
    if (firstDamaged && damaged > 1 + MAX_DAMAGED_SHARE * total)
      throw new InvalidValueError(
        `has ${damaged} damaged rows of ${total}, starting at ${firstDamaged.place}: ${firstDamaged.damage}; ` +
          'give each row one cell for each column, with double quotes around a cell that contains the delimiter',
      );
    if (finder.exportName) account.format = finder.exportName;
    if (finder.unknownSuccess) account.withholdSuccess(finder.unknownSuccess);
    for (const note of [...finder.listNotes(), ...this.parser.times.notes]) account.notes.add(note);
  }

  private readRows(onProgress?: ProgressListener): AsyncGenerator<LogRow[]> {
    const select = (candidates: readonly HeaderCandidate[]): CsvHeader => {
      const header = findHeader(candidates, this.map);
      this.delimiter = header.delimiter;
      return header;
    };
    return this.files.readRows({ selectHeader: select, log: this.rules }, onProgress);
  }

  /** Returns a text if only this row is invalid. */
  private tryParse(row: TableRow): LoggedCall | SkippedCall | string | AmbiguousCellError {
    try {
      return this.parser.parse(row);
    } catch (error) {
      if (error instanceof AmbiguousCellError) return error;
      if (error instanceof InvalidCellError) return `${this.parser.column} ${error.message}`;
      if (error instanceof SecaggError) return error.message;
      throw error;
    }
  }

  /**
   * Reads ahead until another row decides the meaning of an ambiguous cell, as 13/02/2026 does for 01/02/2026.
   * @throws InvalidValueError if no other row can decide it
   */
  private async searchForEvidence(ambiguity: AmbiguousCellError, row: TableRow, rowPlace: string): Promise<void> {
    const { parser } = this;
    const { evidence } = ambiguity;
    const toFileError = ({ message }: Error, place: string): Error =>
      new InvalidValueError(`is ambiguous in ${place}: ${parser.column} ${message}`);
    if (evidence === undefined || this.searched.has(evidence)) throw toFileError(ambiguity, rowPlace);
    this.searched.add(evidence);
    const hasPoint = !String(row.cells[parser.column]).includes(',');

    const finder = new ColumnFinder(this.map);
    for await (const rows of this.readRows())
      for (const fileRow of rows) {
        const found = finder.find(fileRow);
        try {
          if (typeof found !== 'string') parser.observe(found.cells, found.columns);
        } catch (error) {
          if (error instanceof AmbiguousCellError) throw toFileError(error, fileRow.place);
          if (!(error instanceof InvalidCellError)) throw error;
        }
        if (evidence === 'date order' ? parser.times.hasOrder : parser.numbers.hasMark) return;
      }
    // A spreadsheet with decimal commas separates its cells with another character.
    if (evidence === 'decimal mark' && hasPoint && (this.delimiter ?? ',') === ',') parser.numbers.assumePoint();
  }
}

/** Skips the calls that the node's `decideFate` keeps out of rounds. A log cannot show that a call was in the trial. */
function countCall(parsed: LoggedCall, ids: RecentIds, account: AccountBuilder): void {
  const call = repairId(parsed);
  if (call !== parsed && call.observation.id === undefined) account.notes.add(ROUNDED_IDS_NOTE);
  const { id, task, ranking_id: rankingId, fallback_of: fallbackOf } = call.observation;
  if (id !== undefined && !ids.add(id, call.timeMs)) account.skip('duplicate');
  else if (isWatchTask(task)) account.skip('reserved_name');
  else if (rankingId !== undefined || fallbackOf !== undefined) account.skip('routed');
  else account.count(call);
}
