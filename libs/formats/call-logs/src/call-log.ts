/** Opens a log, and selects the reader for its format. */
import { resolve } from 'node:path';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type LogRules } from '@secagg/row-files';
import { AccountBuilder, describeUncountedRows, type LogAccount, type LoggedCall } from './account';
import { isHeader } from './column-finder';
import { type ColumnMap } from './columns';
import { isSpanExport, SPAN_EXPORTS } from './exports/known-exports';
import { readLiteLlmLog, readOtlpLog } from './gateway-reader';
import { LogFiles, type ProgressListener } from './log-files';
import { detectFormat, type FileFormat } from './log-format';
import { NodeReplay } from './node-replay';
import { readSpanExport } from './span-export-reader';
import { TableReader } from './table-reader';

export interface LogOptions {
  readonly columns?: ColumnMap | undefined;
  /** The fleet's tasks. A node detects only these from prompts. By default, it detects every task that it knows. */
  readonly listedTasks?: readonly string[] | undefined;
  /** Returns the path of the node's program, whose code counts LiteLLM's rows and spans. */
  readonly findNodeProgram: () => string;
}

/** A log cannot be used. The message is one line that starts with the path. */
export class LogError extends Error {}

/** A page of an API names no model, but a row does, either under a usual name or under that in `--columns`. */
function createRules(map: ColumnMap | undefined): LogRules {
  const named = map?.entries.flatMap(([field, column]) =>
    field === 'model' ? column.toLowerCase().split('.', 1) : [],
  );
  const isRowKey = (key: string): boolean => /model/i.test(key) || named?.includes(key.toLowerCase()) === true;
  return { isRowKey, isHeader: (names) => names.some(isRowKey) && isHeader(names, map) };
}

/**
 * One router's log, which is a file or a directory of files in one format. Memory does not grow with the number of rows, and nothing is written to the disk.
 * @example
 * const log = new CallLog('calls.csv', { findNodeProgram });
 * const account = await log.read(({ observation, timeMs }) => console.log(observation.model, timeMs));
 */
export class CallLog {
  private readonly files: LogFiles;
  private readonly rules: LogRules;
  private readonly table: TableReader;
  private format: FileFormat | undefined;

  constructor(
    readonly path: string,
    private readonly options: LogOptions,
  ) {
    this.files = new LogFiles(path);
    this.rules = createRules(options.columns);
    this.table = new TableReader(this.files, this.rules, options.columns);
  }

  /**
   * Reads the whole log. Passes must not overlap. Every pass yields the same calls in the same order, which need not be that of their times.
   * @throws LogError if the log is unreadable or ambiguous, or has no call that counts. `onCall` may have run by then.
   */
  async read(onCall: (call: LoggedCall) => void, onProgress?: ProgressListener): Promise<LogAccount> {
    try {
      const format = (this.format ??= await detectFormat(this.files, this.rules));
      const builder = new AccountBuilder(format, onCall);
      for (const note of this.files.listNotes()) builder.notes.add(note);
      if (format === 'observations') await this.table.read(builder, onProgress);
      else await this.readGatewayLog(format, builder, onProgress);
      const account = builder.build();
      if (account.rows === 0) throw new InvalidValueError('contains no rows');
      if (account.counted > 0) return account;
      throw new InvalidValueError(
        ['has no call that counts', ...describeUncountedRows(account).slice(0, 3)].join('; '),
      );
    } catch (error) {
      if (error instanceof InvalidValueError) throw new LogError(`${this.path} ${error.message}`, { cause: error });
      const { code, path } = error as NodeJS.ErrnoException;
      if (path === undefined || !resolve(path).startsWith(resolve(this.path))) throw error;
      const problem = code === 'ENOENT' ? 'no such file' : `cannot read the file (${code})`;
      throw new LogError(`${path}: ${problem}`, { cause: error });
    } finally {
      this.files.close();
    }
  }

  private async readGatewayLog(
    format: FileFormat,
    account: AccountBuilder,
    onProgress: ProgressListener | undefined,
  ): Promise<void> {
    const replay = new NodeReplay(this.options.findNodeProgram(), this.options.listedTasks, account);
    const log = { files: this.files, replay, onProgress };
    try {
      const { rules, options } = this;
      if (isSpanExport(format))
        await readSpanExport(log, { declaration: SPAN_EXPORTS[format], rules, map: options.columns }, account);
      else await (format === 'otlp' ? readOtlpLog(log, account) : readLiteLlmLog(log, rules, account));
      await replay.finish();
    } finally {
      await replay.close();
    }
  }
}
