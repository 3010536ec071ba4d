/** Reads a table of observations, in CSV or JSON. */
import { toIncomingRow } from '@secagg/gateway-formats/observations';
import { DEFAULT_REMEMBERED_REQUESTS } from '@secagg/gateway-formats/request-ids';
import { InvalidValueError } from '@secagg/host';
import { readRows } from '@secagg/row-files';
import { SecaggError } from '@secagg/schema';
import { isWatchKey, joinKey } from '@secagg/schema/internal';
import { type AccountBuilder, type LoggedCall } from './account';
import { AmbiguousCellError, InvalidCellError } from './cell-errors';
import { ColumnFinder, findHeader } from './column-finder';
import { type ColumnMap } from './columns';
import { RowParser, type SkippedCall, type TableRow } from './row-parser';

export class TableReader {
  private readonly parser: RowParser;
  private readonly searched = new Set<AmbiguousCellError['evidence']>();
  /** Undefined for JSON. */
  private delimiter: string | undefined;

  constructor(
    private readonly open: () => AsyncIterable<Buffer>,
    private readonly map: ColumnMap | undefined,
  ) {
    this.parser = new RowParser(map?.dateOrder);
  }

  /** @throws InvalidValueError if the table is malformed or ambiguous, with a message that continues the file's name */
  async read(file: AsyncIterable<Buffer>, account: AccountBuilder): Promise<void> {
    const finder = new ColumnFinder(this.map);
    const ids = new RecentIds();
    for await (const { place, value } of this.readRows(file)) {
      const found = finder.find(value, place);
      if (typeof found === 'string') {
        account.reject(found, place);
        continue;
      }
      let result = this.tryParse(found);
      while (result instanceof AmbiguousCellError) {
        await this.searchForEvidence(result, found, place);
        result = this.tryParse(found);
      }
      if (typeof result === 'string') account.reject(result, place);
      else if ('skip' in result) account.skip(result.skip);
      else countCall(result, ids, account);
    }
    if (finder.exportName) account.format = finder.exportName;
    if (finder.unknownSuccess) account.withholdSuccess(finder.unknownSuccess);
    for (const note of [...finder.listNotes(), ...this.parser.times.notes]) account.notes.add(note);
  }

  private readRows(file: AsyncIterable<Buffer>): ReturnType<typeof readRows> {
    return readRows(file, {
      selectHeader: (candidates) => {
        const header = findHeader(candidates, this.map);
        this.delimiter = header.delimiter;
        return header;
      },
    });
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
    for await (const { place, value } of this.readRows(this.open())) {
      const found = finder.find(value, place);
      try {
        if (typeof found !== 'string') parser.observe(found.cells, found.columns);
      } catch (error) {
        if (error instanceof AmbiguousCellError) throw toFileError(error, place);
        if (!(error instanceof InvalidCellError)) throw error;
      }
      if (evidence === 'date order' ? parser.times.hasOrder : parser.numbers.hasMark) return;
    }
    // A spreadsheet with decimal commas separates its cells with another character.
    if (evidence === 'decimal mark' && hasPoint && (this.delimiter ?? ',') === ',') parser.numbers.assumePoint();
  }
}

/** Skips the calls that the node's `decideFate` keeps out of rounds. A log cannot show that a call was in the trial. */
function countCall(call: LoggedCall, ids: RecentIds, account: AccountBuilder): void {
  const { id, model, task, ranking_id: rankingId } = toIncomingRow(call.observation).observation;
  if (id !== undefined && !ids.add(id)) account.skip('duplicate');
  else if (isWatchKey(joinKey(model, task))) account.skip('reserved_name');
  else if (rankingId !== undefined) account.skip('routed');
  else account.count(call);
}

/** Remembers as many ids as a node does by default. */
class RecentIds {
  private readonly ids = new Set<string>();
  private readonly order: string[] = [];
  private next = 0;

  /** Returns false if the id is a duplicate. */
  add(id: string): boolean {
    if (this.ids.has(id)) return false;
    this.ids.delete(this.order[this.next]);
    this.ids.add(id);
    this.order[this.next] = id;
    this.next = (this.next + 1) % DEFAULT_REMEMBERED_REQUESTS;
    return true;
  }
}
