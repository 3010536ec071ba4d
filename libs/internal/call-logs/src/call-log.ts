/** Opens a log, and selects the reader for its format. */
import { createReadStream, type ReadStream, statSync } from 'node:fs';
import { InvalidValueError } from '@secagg/host';
import { streamText } from '@secagg/row-files';
import { AccountBuilder, describeUncountedRows, type LogAccount, type LoggedCall } from './account';
import { type ColumnMap } from './columns';
import { readGatewayLog } from './gateway-reader';
import { detectFormat, type FileFormat } from './log-format';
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

type ProgressListener = (bytesRead: number, fileBytes: number) => void;

/**
 * One router's log file. Memory does not grow with the number of rows, and nothing is written to the disk.
 * @example
 * const log = new CallLog('calls.csv', { findNodeProgram });
 * const account = await log.read(({ observation, timeMs }) => console.log(observation.model, timeMs));
 */
export class CallLog {
  private readonly table: TableReader;
  /** A reader that stops early leaves its stream open. */
  private readonly streams: ReadStream[] = [];
  private format: FileFormat | undefined;
  /** Every pass reads this many bytes, because a gateway may still be appending to the file. */
  private fileBytes: number | undefined;

  constructor(
    readonly path: string,
    private readonly options: LogOptions,
  ) {
    this.table = new TableReader(() => this.open(), options.columns);
  }

  /**
   * Reads the whole file. Passes must not overlap. Every pass yields the same calls in the same order, which need not be that of their times.
   * @throws LogError if the file is unreadable or ambiguous, or has no call that counts. `onCall` may have run by then.
   */
  async read(onCall: (call: LoggedCall) => void, onProgress?: ProgressListener): Promise<LogAccount> {
    try {
      const format = (this.format ??= await detectFormat(this.openText()));
      const builder = new AccountBuilder(format, onCall);
      if (format === 'observations') await this.table.read(this.open(onProgress), builder);
      else {
        const { listedTasks, findNodeProgram } = this.options;
        const log = { format, listedTasks, nodeProgram: findNodeProgram(), text: this.openText(onProgress) };
        await readGatewayLog(log, builder);
      }
      const account = builder.build();
      if (account.rows === 0) throw new InvalidValueError('contains no rows');
      if (account.counted > 0) return account;
      throw new InvalidValueError(
        ['has no call that counts', ...describeUncountedRows(account).slice(0, 3)].join('; '),
      );
    } catch (error) {
      if (error instanceof InvalidValueError) throw new LogError(`${this.path} ${error.message}`, { cause: error });
      const { code, path } = error as NodeJS.ErrnoException;
      if (path !== this.path) throw error;
      const problem = code === 'ENOENT' ? 'no such file' : `cannot read the file (${code})`;
      throw new LogError(`${this.path}: ${problem}`, { cause: error });
    } finally {
      for (const stream of this.streams.splice(0)) stream.destroy();
    }
  }

  private openText(onProgress?: ProgressListener): AsyncIterable<string> {
    return streamText(this.open(onProgress), { encodingHint: 'in Excel, choose "CSV UTF-8"' });
  }

  private async *open(onProgress?: ProgressListener): AsyncGenerator<Buffer> {
    const stats = statSync(this.path);
    if (stats.isDirectory()) throw new InvalidValueError('is a directory; pass the files in it');
    if (!stats.isFile()) throw new InvalidValueError('cannot be read more than once; save it to a file');
    this.fileBytes ??= stats.size;
    if (stats.size < this.fileBytes) throw new InvalidValueError('has become shorter; copy it, and pass the copy');
    if (this.fileBytes === 0) return;
    let bytesRead = 0;
    const stream = createReadStream(this.path, { end: this.fileBytes - 1 });
    this.streams.push(stream);
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      bytesRead += chunk.length;
      onProgress?.(bytesRead, this.fileBytes);
      yield chunk;
    }
  }
}
