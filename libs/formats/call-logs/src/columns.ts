/** Decides which column of a table supplies each field of a call. */
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type CsvHeader, type HeaderCandidate } from '@secagg/row-files';
import { quote } from './cell-errors';
import { type DateOrder } from './times';

const LATENCY_NAMES = ['latency', 'duration', 'response_time', 'elapsed'];
const nameLatencies = (...units: string[]): string[] =>
  LATENCY_NAMES.flatMap((name) => units.map((unit) => `${name}_${unit}`));

/** The columns that supply each field, in the order of preference. The first name is the field's own. */
const COLUMN_NAMES = {
  model: ['model', 'model_name'],
  task: ['task', 'task_name', 'task_type'],
  success: ['success', 'succeeded', 'is_success', 'ok', 'status'],
  http_status: ['http_status'],
  cache_hit: ['cache_hit'],
  latency_s: nameLatencies('s', 'sec', 'secs', 'seconds'),
  latency_ms: nameLatencies('ms', 'millis', 'milliseconds'),
  latency_us: nameLatencies('us', 'µs', 'microseconds'),
  latency_ns: nameLatencies('ns', 'nanoseconds'),
  // The cells of these two fields must state their unit.
  latency: LATENCY_NAMES,
  cost: ['cost', 'total_cost', 'spend'],
  cost_usd: ['cost_usd', 'total_cost_usd', 'spend_usd', 'response_cost'],
  cost_cents: ['cost_cents'],
  quality: ['quality'],
  tokens: ['tokens', 'total_tokens', 'usage.total_tokens'],
  input_tokens: ['input_tokens', 'prompt_tokens', 'context_tokens', 'tokens_in', 'usage.prompt_tokens'],
  output_tokens: ['output_tokens', 'completion_tokens', 'generated_tokens', 'tokens_out', 'usage.completion_tokens'],
  cache_read_tokens: ['cache_read_tokens'],
  cache_write_tokens: ['cache_write_tokens'],
  reasoning_tokens: ['reasoning_tokens'],
  requester: ['requester'],
  // The attempts of one request can share a `request_id`, and would be skipped as duplicates.
  id: ['id'],
  ranking_id: ['ranking_id'],
  fallback_of: ['fallback_of'],
  time: ['timestamp', 'time', 'datetime', 'created_at', 'ts'].flatMap((name) => [name, `${name}_utc`]),
  date: ['date', 'date_utc'],
  start: ['start_time', 'started_at', 'start'],
  end: ['end_time', 'ended_at', 'finished_at', 'end'],
} as const satisfies Record<string, readonly string[]>;

export type Field = keyof typeof COLUMN_NAMES;
/** The column of each field that a table has. */
export type Columns = Readonly<Partial<Record<Field, string>>>;

const FIELDS = Object.keys(COLUMN_NAMES) as Field[];
export const LATENCY_FIELDS = ['latency_s', 'latency_ms', 'latency_us', 'latency_ns', 'latency'] as const;
export const TIME_FIELDS = ['time', 'date', 'start', 'end'] as const;
export const COST_FIELDS = ['cost_usd', 'cost_cents', 'cost'] as const;
export const OUTCOME_FIELDS: readonly Field[] = ['success', 'http_status', 'cache_hit'];
/** A table supplies at most one field of each group. */
const GROUPS: readonly (readonly Field[])[] = [LATENCY_FIELDS, COST_FIELDS];
/** `readRows` names a CSV column by its position if its name is blank or repeated. */
const UNNAMED_COLUMN = /^column_\d+$/;

/** The user's names for columns. */
export interface ColumnMap {
  /** An empty column means that the field is ignored. */
  readonly entries: readonly (readonly [field: Field, column: string])[];
  readonly dateOrder?: DateOrder | undefined;
}

export const COLUMNS_OPTION = {
  flags: '--columns <field=column,...>',
  help: 'read fields from columns with other names, as in model=deployment,latency_ms=duration',
} as const;

/**
 * Parses the value of `--columns`.
 * @param previous the result for the option's earlier occurrences
 * @throws InvalidValueError if an entry has no `=`, or names an unknown field
 */
export function parseColumnMap(text: string, previous?: ColumnMap): ColumnMap {
  const entries = [...(previous?.entries ?? [])];
  let dateOrder = previous?.dateOrder;
  for (const entry of text.split(',')) {
    const [, name, column] = /^([^=]*)=(.*)$/s.exec(entry) ?? [];
    if (name === undefined) throw new InvalidValueError(`expected field=column, got ${quote(entry)}`);
    const given = name.trim().toLowerCase();
    const [, field = given, order] = /^(time|date|start|end)_(dmy|mdy|ymd)$/.exec(given) ?? [];
    if (!Object.hasOwn(COLUMN_NAMES, field))
      throw new InvalidValueError(`unknown field ${quote(given)}; expected one of ${FIELDS.join(', ')}`);
    if (order !== undefined && order !== (dateOrder ?? order))
      throw new InvalidValueError(`expected one order for all dates, got ${dateOrder} and ${order}`);
    dateOrder ??= order as DateOrder | undefined;
    entries.push([field as Field, column.trim()]);
  }
  return { entries, dateOrder };
}

/** Gives `Latency (ms)`, `latencyMs` and `latency_ms` the same form. */
export const foldName = (name: string): string =>
  name
    .normalize('NFKC')
    .toLowerCase()
    .replace(/(us)?\$/, 'usd')
    .replace(/[^\p{L}\p{N}\p{Sc}%]/gu, '');

export const listGroup = (field: Field): readonly Field[] => GROUPS.find((group) => group.includes(field)) ?? [field];

/**
 * Matches a table's columns to fields. The user's entries take precedence, if the table has their columns.
 * @throws InvalidValueError if two columns have a name that a field uses
 */
export function matchColumns(names: readonly string[], map: ColumnMap | undefined): Columns {
  const unused = new Map<string, string[]>();
  for (const name of new Set(names))
    unused.set(foldName(name), [...(unused.get(foldName(name)) ?? []).slice(-1), name]);
  const columns: Partial<Record<Field, string>> = {};
  const decided = new Set<Field>();
  const builtIn = GROUPS.flat()
    .concat(FIELDS)
    .flatMap((field) => COLUMN_NAMES[field].map((name) => [field, name] as const));
  for (const [field, name] of [...(map?.entries ?? []), ...builtIn]) {
    const found = name === '' ? [] : unused.get(foldName(name));
    if (!found || decided.has(field)) continue;
    if (found.length > 1)
      throw new InvalidValueError(`has the columns ${quote(found[0])} and ${quote(found[1])}; rename one`);
    if (found.length === 1) columns[field] = found[0];
    unused.delete(foldName(name));
    for (const member of listGroup(field)) decided.add(member);
  }
  return columns;
}

/** Returns the required fields that have no column. */
export const listMissingFields = (columns: Columns): string[] =>
  ['model', ...('http_status' in columns ? [] : ['success'])].filter((field) => !(field in columns));

/** A row can lack its latency, but a header without one more likely has a column with an unknown name. */
function needsLatencyColumn(columns: Columns, map: ColumnMap | undefined): boolean {
  const isIgnored = (field: Field): boolean =>
    map?.entries.some(([name, column]) => name === field && !column) === true;
  const isSettled = LATENCY_FIELDS.some((field) => field in columns || isIgnored(field));
  return !isSettled && !('start' in columns && 'end' in columns);
}

/** Explains how to supply the missing fields. The result continues the file's name. */
export function explainMissingFields(missing: readonly string[], place: string): string {
  const option = missing.map((field) => `${field}=COLUMN`).join(',');
  const unit = missing.includes('latency_s')
    ? ', with latency_ms for milliseconds, or latency_s= if there is none'
    : '';
  const status = missing.includes('success') ? '; for an HTTP status, use http_status in place of success' : '';
  return `has no column for ${missing.join(', ')} in ${place}; add or rename columns, or pass --columns ${option}${unit}${status}`;
}

/**
 * Selects the first line that names all required fields.
 * @throws InvalidValueError if no line does
 */
export function selectHeader(candidates: readonly HeaderCandidate[], map: ColumnMap | undefined): CsvHeader {
  let closest: { readonly line: number; readonly missing: readonly string[]; readonly width: number } | undefined;
  for (const candidate of candidates) {
    const columns = matchColumns(candidate.names, map);
    const missing = [...listMissingFields(columns), ...(needsLatencyColumn(columns, map) ? ['latency_s'] : [])];
    const usedColumns = Object.values(columns);
    if (missing.length === 0) return { ...candidate, usedColumns };
    if (usedColumns.length > (closest?.width ?? 1)) closest = { ...candidate, missing, width: usedColumns.length };
  }
  const json = candidates.find(({ names }) => /^\[?\{/.test(names[0]));
  if (json) throw new InvalidValueError(`has other text before the JSON in line ${json.line}; remove that text`);
  if (closest) throw new InvalidValueError(explainMissingFields(closest.missing, `line ${closest.line}`));
  throw new InvalidValueError(
    'has no header with the columns model, success and latency_s, separated by commas, semicolons, tabs or bars; ' +
      'add one, or map other names with --columns model=COLUMN,success=COLUMN,latency_s=COLUMN',
  );
}

/** Returns the names of the columns that no field uses. */
export function listUnusedColumns(names: readonly string[], columns: Columns): string[] {
  const used = new Set(Object.values(columns));
  return names.filter((name) => !used.has(name) && name.trim() !== '' && !UNNAMED_COLUMN.test(name));
}
