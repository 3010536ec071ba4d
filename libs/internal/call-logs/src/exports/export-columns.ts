/** Applies the declaration of an export, and the user's `--columns`, to the rows of one file. */
import { type JsonObject } from '@secagg/gateway-formats/json-values';
import { namesOtherWork } from '@secagg/gateway-formats/operations';
import { SecaggError } from '@secagg/schema';
import { InvalidCellError } from '../cell-errors';
import { type ColumnMap, type Columns, type Field, foldName, listGroup, OUTCOME_FIELDS } from '../columns';
import { type TableRow } from '../row-parser';
import { type CallExport, type RowFacts } from './declaration';
import { ExportRow } from './export-row';

interface Source {
  readonly field: Field;
  /** The name under which errors show the field. */
  readonly column: string;
  readonly paths: readonly string[];
  /** True if `--columns` has chosen the source, which then takes precedence over the declaration's facts. */
  readonly isMapped?: boolean;
}

/** No export has these fields, but a user can add them. */
const OWN_COLUMNS: CallExport['columns'] = { task: 'task', quality: 'quality' };
/** Exporters report 0 if they do not know the price or the usage. */
const UNKNOWN_IF_ZERO: ReadonlySet<Field> = new Set(['cost_usd', 'cost_cents', 'tokens']);
/** A spreadsheet also writes 0 as `$0.00` or `0,0`. */
const isZero = (cell: unknown): boolean => cell === 0 || (typeof cell === 'string' && /^\D*0[0.,]*\D*$/.test(cell));

export class ExportColumns {
  readonly notes = new Set<string>();
  /** The first reason for which the rows so far may hide failures. */
  unknownSuccess: string | undefined;
  private readonly sources: readonly Source[];
  private readonly columns: Columns;
  private readonly readFacts: (row: ExportRow) => RowFacts;

  /** @param firstRow shows which of the user's columns the file has */
  constructor(declaration: CallExport, map: ColumnMap | undefined, firstRow: JsonObject) {
    const sources = new Map<Field, Source>();
    for (const [field, path] of Object.entries({ ...OWN_COLUMNS, ...declaration.columns })) {
      const paths = [path].flat();
      sources.set(field as Field, { field: field as Field, column: paths[0], paths });
    }
    for (const field of declaration.derivedFields ?? []) sources.set(field, { field, column: field, paths: [] });
    for (const source of this.listMappedSources(map, firstRow, sources).reverse()) {
      for (const member of listGroup(source.field)) sources.delete(member);
      if (source.column !== '') sources.set(source.field, source);
    }
    this.sources = [...sources.values()];
    this.columns = Object.fromEntries(this.sources.map(({ field, column }) => [field, column]));
    this.readFacts = declaration.createReader();
  }

  /** Returns the row's cells and facts, or the reason to reject it. */
  find(value: JsonObject): TableRow | string {
    const row = new ExportRow(value);
    let facts: RowFacts;
    try {
      facts = this.readFacts(row);
    } catch (error) {
      if (error instanceof InvalidCellError || error instanceof SecaggError) return error.message;
      throw error;
    }
    this.unknownSuccess ??= facts.unknownSuccess;
    if (facts.note !== undefined) this.notes.add(facts.note);
    const { columns } = this;
    const cells: Record<string, unknown> = {};
    if (facts.skip) return { cells, columns, facts };
    for (const { field, column, paths, isMapped } of this.sources) {
      const isDerived = !isMapped && facts.values !== undefined && field in facts.values;
      const cell = isDerived ? facts.values?.[field] : row.get(...paths);
      if (isDerived || !UNKNOWN_IF_ZERO.has(field) || !isZero(cell)) cells[column] = cell;
    }
    const isOtherWork = columns.model !== undefined && namesOtherWork(cells[columns.model]);
    return { cells, columns, facts: isOtherWork ? { skip: 'call_type' } : facts };
  }

  private listMappedSources(map: ColumnMap | undefined, firstRow: JsonObject, declared: Map<Field, Source>): Source[] {
    return (map?.entries ?? []).flatMap(([field, column]) => {
      const path = Object.keys(firstRow).find((key) => foldName(key) === foldName(column)) ?? column;
      const isDeclared = listGroup(field).some((member) => declared.get(member)?.paths.includes(path));
      if (isDeclared || OUTCOME_FIELDS.includes(field))
        this.notes.add(`ignored --columns ${field}, because the format defines that field`);
      else if (column === '') return { field, column, paths: [] };
      else if (new ExportRow(firstRow).has(path)) return { field, column, paths: [path], isMapped: true };
      else this.notes.add(`found no column ${column} for ${field}`);
      return [];
    });
  }
}
