/** Converts the cells of a table's row to an observation, which the node's own schema then validates. */
import { readHttpStatus } from '@secagg/gateway-formats/error-kinds';
import { parseObservation, type RewardObservation } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type LoggedCall } from './account';
import { AmbiguousCellError, InvalidCellError, quote } from './cell-errors';
import { type Columns, COST_FIELDS, type Field, LATENCY_FIELDS, TIME_FIELDS } from './columns';
import { type RowFacts } from './exports/declaration';
import { NumberReader, splitUnit } from './numbers';
import { judgeEnding, reconcileTokens } from './outcome';
import { type DateOrder, isTimeOfDay, TimeReader } from './times';

export type Cells = Readonly<Record<string, unknown>>;

export interface TableRow {
  readonly cells: Cells;
  readonly columns: Columns;
  /** Present for the row of a known export. */
  readonly facts?: RowFacts;
}

/** A valid row that a node would keep out of rounds. */
export interface SkippedCall {
  readonly skip: NonNullable<RowFacts['skip']>;
}

/** No valid cell is longer than an id. */
const MAX_CELL_LENGTH = 256;
const MAX_CACHED_NAMES = 10_000;
/** Databases, R, pandas and spreadsheets write these for a missing value. */
const MISSING = /^(?:null|\(null\)|none|nil|nan|nat|na|<na>|#?n\/a|\\n|undefined|[-–—])$/i;
const MAX_MISSING_LENGTH = 'undefined'.length;
const SUCCESSES: ReadonlyMap<string, boolean> = new Map([
  ...'1 true t yes y ok success succeeded pass passed wahr vrai verdadero'
    .split(' ')
    .map((word) => [word, true] as const),
  ...'0 false f no n error failure failed fail falsch faux falso'.split(' ').map((word) => [word, false] as const),
]);
const CACHE_HITS: ReadonlyMap<string, boolean> = new Map([
  ...SUCCESSES,
  ...['hit', 'semantic hit'].map((word) => [word, true] as const),
  ...['miss', 'semantic miss', 'bypass', 'refresh', 'disabled'].map((word) => [word, false] as const),
]);
const UNITS_PER_SECOND: ReadonlyMap<string, number> = new Map([
  ...['s', 'sec', 'secs', 'seconds'].map((unit) => [unit, 1] as const),
  ['ms', 1e3],
  ...['us', 'µs', 'μs'].map((unit) => [unit, 1e6] as const),
  ['ns', 1e9],
]);
/** A duration as PostgreSQL, Python and pandas write it. */
const INTERVAL = /^(?:0 days )?(\d\d?):([0-5]\d):([0-5]\d(?:\.\d+)?)$/;
const DOLLARS = ['$', 'usd', 'us$'];
const CENTS = ['', '¢', 'ct', 'cent', 'cents'];
const CURRENCY = /\p{Sc}|^(?:[a-z]{3}|ct|cents?)$/u;
/** East Asian keyboards type digits and punctuation in this form. */
const FULL_WIDTH = /[\uff01-\uff5e]/;
const COUNT_FIELDS = [
  'tokens',
  'input_tokens',
  'output_tokens',
  'cache_read_tokens',
  'cache_write_tokens',
  'reasoning_tokens',
] as const;
const QUANTITY_FIELDS = [...LATENCY_FIELDS, ...COST_FIELDS, 'quality'] as const;
const ID_FIELDS = ['requester', 'id', 'ranking_id', 'fallback_of'] as const;
const TIME_PRECEDENCE = ['end', 'time', 'start', 'date'] as const;

/** Parses the rows of one file. It retains what the file's cells reveal about its numbers and dates. */
export class RowParser {
  readonly numbers = new NumberReader();
  readonly times: TimeReader;
  /** The column that was read last, to which the error of a cell refers. */
  column = '';
  private cells: Cells = {};
  private columns: Columns = {};
  private costField: (typeof COST_FIELDS)[number] | undefined;
  /** One copy of each name, which later lookups compare much faster than a slice of the file. A Map is slower. */
  private readonly names = Object.create(null) as Record<string, string | undefined>;
  private nameCount = 0;
  private latencyColumn: string | undefined;
  private costColumn: string | undefined;
  /** Undefined if each cell must state its unit. */
  private unitsPerSecond: number | undefined;
  private idColumns: readonly { readonly field: (typeof ID_FIELDS)[number]; readonly column: string }[] = [];
  private timeFields: readonly (typeof TIME_FIELDS)[number][] = [];

  constructor(dateOrder: DateOrder | undefined) {
    this.times = new TimeReader(dateOrder);
  }

  /**
   * @throws InvalidCellError or SecaggError if the row is invalid
   * @throws AmbiguousCellError if the rows so far do not decide the value of a cell
   */
  parse({ cells, columns, facts }: TableRow): LoggedCall | SkippedCall {
    this.select(cells, columns);
    // This comes first, so that a row of totals is rejected before its cells can be ambiguous.
    const success = facts?.skip ?? this.readOutcome(facts);
    if (typeof success === 'string') return { skip: success };
    // This runs for every row, and the engine accesses a named property much faster than a computed one.
    const [model, task] = [this.readName(columns.model), this.readName(columns.task) ?? GENERAL_TASK];
    const fields: Partial<RewardObservation> = { model, task, success };
    const latency = this.readLatency() ?? this.readElapsedTime();
    if (latency !== undefined) fields.latency_s = latency;
    const quality = this.readQuality();
    if (quality !== undefined) fields.quality = quality;
    const cost = this.readCost();
    if (cost !== undefined) fields.cost_usd = cost;
    this.addTokens(fields, facts !== undefined);
    for (const { field, column } of this.idColumns) {
      const text = this.readText(column);
      if (text !== undefined) fields[field] = text;
    }
    let timeMs: number | undefined;
    for (const field of this.timeFields) timeMs ??= this.readTime(field);
    return { observation: parseObservation(fields), timeMs: timeMs === undefined ? undefined : Math.round(timeMs) };
  }

  /** Returns as much as an invalid row shows of its model and its outcome. */
  describeInvalid({ cells, columns, facts }: TableRow): { model: string | undefined; success: boolean | undefined } {
    this.select(cells, columns);
    const [model, outcome] = [() => this.readName(columns.model), () => this.readOutcome(facts)].map((read) => {
      try {
        return read();
      } catch (error) {
        if (error instanceof InvalidCellError) return undefined;
        throw error;
      }
    });
    return { model: model as string | undefined, success: typeof outcome === 'boolean' ? outcome : undefined };
  }

  /**
   * Only learns from a row's numbers and dates.
   * @throws AmbiguousCellError if they contradict those of an earlier row
   */
  observe(cells: Cells, columns: Columns): void {
    this.select(cells, columns);
    const observe = (fields: readonly Field[], learn: (text: string) => void): void => {
      for (const field of fields) {
        const value = this.getCell(columns[field]);
        if (typeof value === 'string') learn(value);
      }
    };
    observe(QUANTITY_FIELDS, (text) => this.numbers.observe(splitUnit(text)[0], false));
    observe(COUNT_FIELDS, (text) => this.numbers.observe(text, true));
    observe(TIME_FIELDS, (text) => this.times.observe(text));
  }

  private select(cells: Cells, columns: Columns): void {
    this.cells = cells;
    if (columns === this.columns) return;
    this.columns = columns;
    const latencyField = LATENCY_FIELDS.find((name) => name in columns);
    this.costField = COST_FIELDS.find((name) => name in columns);
    this.latencyColumn = latencyField && columns[latencyField];
    this.costColumn = this.costField && columns[this.costField];
    this.unitsPerSecond = UNITS_PER_SECOND.get(latencyField?.slice('latency_'.length) ?? '');
    this.idColumns = ID_FIELDS.flatMap((field) =>
      columns[field] === undefined ? [] : { field, column: columns[field] },
    );
    this.timeFields = TIME_PRECEDENCE.filter((field) => field in columns);
  }

  /** Returns undefined if the table lacks the column, or the row lacks the value. */
  private getCell(column: string | undefined, isName = false): string | number | boolean | undefined {
    if (column === undefined) return undefined;
    this.column = column;
    const value = this.cells[column] ?? undefined;
    if (typeof value === 'object') throw new InvalidCellError('must not be a list');
    if (typeof value !== 'string') return value as number | boolean | undefined;
    const text = value.trim();
    if (text.length > MAX_CELL_LENGTH) throw new InvalidCellError(`must not exceed ${MAX_CELL_LENGTH} characters`);
    if (text === '' || (!isName && text.length <= MAX_MISSING_LENGTH && MISSING.test(text))) return undefined;
    return !isName && FULL_WIDTH.test(text) ? text.normalize('NFKC') : text;
  }

  /** Returns the value of a cell that has only a plain number, as nearly all do. Any other cell needs more work. */
  private readPlainNumber(column: string | undefined, isCount: boolean): number | undefined {
    const value = column === undefined ? undefined : this.cells[column];
    if (typeof value === 'string') return this.numbers.readPlain(value, isCount);
    return typeof value === 'number' && !isCount ? value : undefined;
  }

  private readText(column: string | undefined): string | undefined {
    const value = this.getCell(column);
    return typeof value === 'string' ? value : value?.toString();
  }

  private readName(column: string | undefined): string | undefined {
    const cell = column === undefined ? undefined : this.cells[column];
    const known = typeof cell === 'string' ? this.names[cell] : undefined;
    if (known !== undefined) return known;
    const name = this.getCell(column, true)?.toString();
    if (name === undefined || this.nameCount >= MAX_CACHED_NAMES || name in this.names) return name;
    const copy = structuredClone(name);
    this.names[copy] = copy;
    this.nameCount++;
    return copy;
  }

  private addTokens(fields: Partial<RewardObservation>, isExport: boolean): void {
    const { columns } = this;
    const stated = {
      total: this.readCount(columns.tokens),
      input: this.readCount(columns.input_tokens),
      output: this.readCount(columns.output_tokens),
      cacheRead: this.readCount(columns.cache_read_tokens),
      cacheWrite: this.readCount(columns.cache_write_tokens),
      reasoning: this.readCount(columns.reasoning_tokens),
    };
    const { total, output } = reconcileTokens(stated);
    // An export has 0 for an unknown usage.
    if (total !== undefined && !(isExport && total === 0)) fields.tokens = total;
    if (output !== undefined) fields.output_tokens = output;
    if (stated.cacheRead !== undefined) fields.cache_read_tokens = stated.cacheRead;
    if (stated.cacheWrite !== undefined) fields.cache_write_tokens = stated.cacheWrite;
    if (stated.reasoning !== undefined) fields.reasoning_tokens = stated.reasoning;
  }

  private readOutcome(facts: RowFacts | undefined): boolean | SkippedCall['skip'] {
    const success = this.readFlag(this.columns.success, SUCCESSES);
    const status = this.readStatus();
    if (success === undefined && status === undefined && !facts?.error) throw new InvalidCellError('is missing');
    if (this.readFlag(this.columns.cache_hit, CACHE_HITS)) return 'cache_hit';
    return judgeEnding({ success, status, error: facts?.error, finishReason: facts?.finishReason });
  }

  private readFlag(column: string | undefined, words: ReadonlyMap<string, boolean>): boolean | undefined {
    if (column === undefined) return undefined;
    const cell = this.cells[column];
    // Comparing the most common word is faster than hashing it.
    if (cell === 'true') return true;
    const plain = typeof cell === 'boolean' ? cell : words.get(cell as string);
    if (plain !== undefined) return plain;
    const text = this.readText(column);
    if (text === undefined) return undefined;
    const flag = words.get(text.toLowerCase().replace(/[.,]0+$/, ''));
    if (flag !== undefined) return flag;
    const isStatus = words === SUCCESSES && /^[1-5]\d\d$/.test(text);
    const advice = isStatus ? `; for an HTTP status, pass --columns http_status=${this.column}` : '';
    throw new InvalidCellError(`must be true, false, 1 or 0${advice}`);
  }

  private readStatus(): number | undefined {
    const value = this.getCell(this.columns.http_status);
    if (value === undefined) return undefined;
    const status = readHttpStatus(value);
    if (status === 0 || (Number.isInteger(status) && status >= 100 && status < 600)) return status;
    throw new InvalidCellError('must be an HTTP status');
  }

  private readQuantity(column: string | undefined): [number: number, unit: string] | undefined {
    const value = this.getCell(column);
    if (value === undefined) return undefined;
    if (typeof value === 'number') return [value, ''];
    const [number, unit] = splitUnit(String(value));
    return [this.numbers.read(number, false), unit];
  }

  private readCount(column: string | undefined): number | undefined {
    const plain = this.readPlainNumber(column, true);
    if (plain !== undefined) return plain;
    const value = this.getCell(column);
    if (value === undefined) return undefined;
    const count = typeof value === 'number' ? value : this.numbers.read(String(value), true);
    if (!Number.isInteger(count) || count < 0) throw new InvalidCellError('must be a whole number of at least 0');
    return count;
  }

  private readLatency(): number | undefined {
    const { latencyColumn: column } = this;
    const plain = this.readPlainNumber(column, false);
    if (plain !== undefined && this.unitsPerSecond !== undefined) return plain / this.unitsPerSecond;
    const text = this.readText(column);
    if (text === undefined) return undefined;
    const interval = text.includes(':') ? INTERVAL.exec(text) : null;
    if (interval) return 3600 * Number(interval[1]) + 60 * Number(interval[2]) + Number(interval[3]);
    const [number, unit] = this.readQuantity(column)!;
    if (unit === '' && this.unitsPerSecond === undefined)
      throw new AmbiguousCellError(
        `${quote(text)} has no unit; rename the column to latency_s or latency_ms, ` +
          `or pass --columns latency_s=${this.column} or latency_ms=${this.column}`,
      );
    const unitsPerSecond = unit === '' ? this.unitsPerSecond : UNITS_PER_SECOND.get(unit);
    if (unitsPerSecond === undefined) throw new InvalidCellError('must be a number of s, ms, µs or ns');
    return number / unitsPerSecond;
  }

  private readElapsedTime(): number | undefined {
    const [startMs, endMs] = [this.readTime('start'), this.readTime('end')];
    return startMs === undefined || endMs === undefined ? undefined : Math.round(1000 * (endMs - startMs)) / 1e6;
  }

  private readCost(): number | undefined {
    const { costField: field, costColumn: column } = this;
    const plain = field === 'cost_usd' ? this.readPlainNumber(column, false) : undefined;
    if (!field || plain !== undefined) return plain;
    const [cost, unit = ''] = this.readQuantity(column) ?? [];
    if (cost !== undefined && field === 'cost_cents' && CENTS.includes(unit)) return cost / 100;
    if (cost === undefined || DOLLARS.includes(unit) || (unit === '' && field === 'cost_usd')) return cost;
    if (unit !== '' && !CURRENCY.test(unit)) throw new InvalidCellError('must be a number');
    const cell = quote(this.readText(column) ?? '');
    const ignore = 'ignore costs with --columns cost_usd=';
    throw new AmbiguousCellError(
      unit === ''
        ? `${cell} has no currency; rename the column to cost_usd or cost_cents, ` +
            `pass --columns cost_usd=${this.column} or cost_cents=${this.column}, or ${ignore}`
        : `${cell} is not in US dollars; convert the column, or ${ignore}`,
    );
  }

  private readQuality(): number | undefined {
    const quantity = this.readQuantity(this.columns.quality);
    if (!quantity) return undefined;
    const [number, unit] = quantity;
    if (unit === '%') return number / 100;
    if (unit !== '') throw new InvalidCellError('must be a number');
    // On a scale from 1 to 5, the worst scores would be the only valid ones, and would count as the best.
    if (number > 1)
      throw new AmbiguousCellError(
        `${number} is on an unknown scale; convert the column to scores from 0 to 1, or ignore it with --columns quality=`,
      );
    return number;
  }

  private readTime(field: (typeof TIME_FIELDS)[number]): number | undefined {
    const column = this.columns[field];
    const cell = column === undefined ? undefined : this.cells[column];
    const isoMs = typeof cell === 'string' ? this.times.readIsoTime(cell) : undefined;
    if (isoMs !== undefined) return isoMs;
    const text = this.readText(column);
    if (text === undefined) return undefined;
    if (field === 'date' || this.columns.date === undefined || !isTimeOfDay(text))
      return this.times.read(text, field, this.column);
    const date = this.readText(this.columns.date);
    return date === undefined ? undefined : this.times.read(`${date} ${text}`, 'date', this.column);
  }
}
