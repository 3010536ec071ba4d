/** Finds the columns of each row, because the rows of a JSON file can have different keys. */
import { asObject } from '@secagg/gateway-formats/json-values';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type CsvHeader, type FileRow, type HeaderCandidate } from '@secagg/row-files';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { quote } from './cell-errors';
import {
  type ColumnMap,
  type Columns,
  explainMissingFields,
  listMissingFields,
  listUnusedColumns,
  matchColumns,
  selectHeader,
} from './columns';
import { ExportColumns } from './exports/export-columns';
import { CALL_EXPORTS, type ExportName, isSpanExport, recogniseExport } from './exports/known-exports';
import { type Cells, type TableRow } from './row-parser';

const MAX_CACHED_SHAPES = 1000;
const MAX_LISTED_COLUMNS = 20;

interface Shape {
  readonly names: readonly string[];
  readonly columns: Columns;
  /** The reason to reject a row with these keys. */
  readonly problem: string | undefined;
}

function hasObject(cells: Cells): boolean {
  for (const name in cells) if (typeof cells[name] === 'object' && asObject(cells[name])) return true;
  return false;
}

/** Names the members of nested objects by their paths, as in `usage.prompt_tokens`. */
function flatten(cells: Cells): Cells {
  if (!hasObject(cells)) return cells;
  const entries = Object.entries(cells).flatMap(([name, value]): [string, unknown][] => {
    const nested = asObject(value);
    if (!nested) return [[name, value]];
    return Object.entries(flatten(nested)).map(([member, cell]) => [`${name}.${member}`, cell]);
  });
  return Object.fromEntries(entries);
}

const isSameList = (a: readonly string[], b: readonly string[]): boolean =>
  a === b || (a.length === b.length && a.every((name, i) => name === b[i]));

const formatName = (name: string): string => (/^[\w.]{1,60}$/.test(name) ? name : quote(name));

/**
 * Selects the header of a known export, or else the first line that names all required fields.
 * @throws InvalidValueError if the file has neither
 */
export function findHeader(candidates: readonly HeaderCandidate[], map: ColumnMap | undefined): CsvHeader {
  const header = candidates.find(({ names }) => recogniseExport(names));
  return header ? { ...header, usedColumns: [] } : selectHeader(candidates, map);
}

/** Returns true if a file could start with these names. */
export function isHeader(names: readonly string[], map: ColumnMap | undefined): boolean {
  try {
    findHeader([{ names, line: 1, offset: 0, delimiter: ',', continuesTable: false }], map);
    return true;
  } catch (error) {
    if (error instanceof InvalidValueError) return false;
    throw error;
  }
}

export class ColumnFinder {
  /** The export to which the file belongs. The first row with its signature decides for all further rows. */
  exportName: ExportName | undefined;
  private exportColumns: ExportColumns | undefined;
  private latestKeys: readonly string[] = [];
  private latest: Shape | undefined;
  private readonly shapes = new Map<string, Shape>();
  private readonly unused = new Set<string>();
  private readonly usedFields = new Set<string>();
  private tasklessRows = 0;

  constructor(private readonly map: ColumnMap | undefined) {}

  /** The reason for which the rows so far may hide failures. */
  get unknownSuccess(): string | undefined {
    return this.exportColumns?.unknownSuccess;
  }

  /**
   * Returns the row's cells and columns, or the reason to reject it.
   * @throws InvalidValueError if two of its keys name the same field
   */
  find(fileRow: FileRow): TableRow | string {
    const row = asObject(fileRow.value);
    if (!row) return 'a row must be an object of at most 4 MiB';
    const found = this.exportColumns?.find(row) ?? this.findInTable(row, fileRow);
    if (typeof found === 'string' || found.facts?.skip) return found;
    const task = found.columns.task === undefined ? '' : (found.cells[found.columns.task] ?? '');
    if (typeof task === 'string' && task.trim() === '') this.tasklessRows += 1;
    return found;
  }

  /** Reports what the rows so far lack, and which of their columns were ignored. */
  listNotes(): string[] {
    const notes: string[] = [];
    const unused = [...this.unused].map(formatName);
    if (unused.length > MAX_LISTED_COLUMNS) unused.splice(MAX_LISTED_COLUMNS, Infinity, 'and more');
    if (unused.length > 0) notes.push(`ignored unused columns: ${unused.join(', ')}`);
    if (this.exportColumns) notes.push(...this.exportColumns.listNotes());
    else
      for (const [field, column] of this.map?.entries ?? [])
        if (column !== '' && !this.usedFields.has(field))
          notes.push(`found no column ${formatName(column)} for ${field}`);
    if (this.tasklessRows > 0)
      notes.push(`used the task ${GENERAL_TASK} for rows that name none: ${this.tasklessRows.toLocaleString('en-US')}`);
    return notes;
  }

  private findInTable(row: Cells, fileRow: FileRow): TableRow | string {
    const keys = fileRow.keys ?? Object.keys(row);
    if (!isSameList(keys, this.latestKeys)) {
      this.latestKeys = keys;
      const name = recogniseExport(keys);
      if (name && !isSpanExport(name)) {
        this.exportName = name;
        this.exportColumns = new ExportColumns(CALL_EXPORTS[name], this.map);
        return this.exportColumns.find(row);
      }
    }
    const cells = fileRow.keys ? row : flatten(row);
    const { columns, problem } = this.findShape(cells === row ? this.latestKeys : Object.keys(cells), fileRow);
    return problem ?? { cells, columns };
  }

  private findShape(names: readonly string[], fileRow: FileRow): Shape {
    const { latest, shapes } = this;
    if (latest && isSameList(latest.names, names)) return latest;
    if (shapes.size >= MAX_CACHED_SHAPES) shapes.clear();
    const key = JSON.stringify(names);
    this.latest = shapes.get(key) ?? this.createShape(names, fileRow.place);
    shapes.set(key, this.latest);
    return this.latest;
  }

  private createShape(names: readonly string[], place: string): Shape {
    let columns: Columns;
    try {
      columns = matchColumns(names, this.map);
    } catch (error) {
      throw error instanceof InvalidValueError ? new InvalidValueError(`${error.message} in ${place}`) : error;
    }
    for (const field of Object.keys(columns)) this.usedFields.add(field);
    for (const name of listUnusedColumns(names, columns))
      if (this.unused.size <= MAX_LISTED_COLUMNS) this.unused.add(name);
    const missing = listMissingFields(columns);
    return { names, columns, problem: missing.length > 0 ? explainMissingFields(missing, 'the row') : undefined };
  }
}
