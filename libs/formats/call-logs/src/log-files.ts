/** Lists and opens the files of one router's log, which is a file or a directory. */
import { closeSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { EmptyFileError, type FileRow, readRowBatches, type RowOptions, streamText } from '@secagg/row-files';
import { quote } from './cell-errors';

/** Hidden files, documents, checksums, and the markers that batch jobs and Bedrock write next to their logs. */
const NOT_A_LOG = /^\.|^_SUCCESS$|^readme\b|\.(?:md|crc|md5|sha256)$|permission-check|^(?:thumbs\.db|desktop\.ini)$/i;
const READ_BYTES = 256 * 1024;
/** The rows of a small chunk are garbage before the engine's next collection, which keeps the heap small. */
const CHUNK_BYTES = 16 * 1024;
/** Orders `day-9` before `day-10`. */
const NAME_ORDER = new Intl.Collator('en', { numeric: true });

export type ProgressListener = (bytesRead: number, totalBytes: number) => void;

interface LogFile {
  /** The path within the directory. It is empty if the log is a single file. */
  readonly name: string;
  /** Every pass reads this many bytes, because a gateway may still be appending to the file. */
  readonly bytes: number;
}

/** `file` is the row's path within a directory. */
export type LogRow = FileRow & { readonly file?: string };

/** Adds the file's name to a place such as `line 7`, if the log is a directory. */
export type Locate = (place: string) => string;

/**
 * The methods throw an `InvalidValueError` whose message continues the log's path, or an error of the file system.
 * Passes may overlap.
 */
export class LogFiles {
  private files: LogFile[] | undefined;
  private readonly ignored: string[] = [];
  /** A reader that stops early leaves its file open. */
  private readonly descriptors = new Set<number>();

  constructor(private readonly path: string) {}

  /** Yields the rows of all files, as if they were one table. */
  readRows(options: RowOptions, onProgress?: ProgressListener): AsyncGenerator<LogRow[]> {
    return this.readEach(async function* (bytes, locate, file) {
      for await (const rows of readRowBatches(bytes, options))
        yield locate ? rows.map((row) => ({ ...row, place: locate(row.place), file })) : rows;
    }, onProgress);
  }

  /** Yields whatever `read` yields for the text of each file. */
  readTexts<T>(
    read: (text: AsyncIterable<string>, locate: Locate) => AsyncIterable<T>,
    onProgress?: ProgressListener,
  ): AsyncGenerator<T> {
    const options = { encodingHint: 'in Excel, choose "CSV UTF-8"', isLog: true };
    return this.readEach((bytes, locate = (place) => place) => read(streamText(bytes, options), locate), onProgress);
  }

  /** Describes a directory's files. */
  listNotes(): string[] {
    const { files = [], ignored } = this;
    if (files[0]?.name === '') return [];
    const count = `read ${files.length.toLocaleString('en-US')} ${files.length === 1 ? 'file' : 'files'} as one log`;
    const examples =
      ignored
        .slice(0, 3)
        .map((name) => quote(name))
        .join(', ') + (ignored.length > 3 ? ' and more' : '');
    return ignored.length > 0 ? [count, `ignored ${examples}`] : [count];
  }

  close(): void {
    for (const descriptor of this.descriptors) closeSync(descriptor);
    this.descriptors.clear();
  }

  private async *readEach<T>(
    read: (bytes: AsyncIterable<Buffer>, locate: Locate | undefined, file: string) => AsyncIterable<T>,
    onProgress?: ProgressListener,
  ): AsyncGenerator<T> {
    const files = (this.files ??= this.list());
    const totalBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
    let bytesRead = 0;
    for (const file of files) {
      const bytes = this.open(file, (length) => onProgress?.((bytesRead += length), totalBytes));
      const name = quote(file.name, Infinity);
      try {
        yield* read(bytes, file.name === '' ? undefined : (place) => `${place} of ${name}`, file.name);
      } catch (error) {
        if (file.name === '' || !(error instanceof InvalidValueError)) throw error;
        // An hour without calls leaves an empty file.
        if (!(error instanceof EmptyFileError)) throw new InvalidValueError(`contains ${name}, which ${error.message}`);
      }
    }
  }

  private list(): LogFile[] {
    const stats = statSync(this.path);
    if (stats.isFile()) return [{ name: '', bytes: stats.size }];
    if (!stats.isDirectory()) throw new InvalidValueError('cannot be read more than once; save it to a file');
    const files = this.listDirectory('', new Set());
    if (files.length === 0) throw new InvalidValueError('contains no log files');
    return files;
  }

  /** @param visited the files and directories so far, to which a link such as `current.log` may lead again */
  private listDirectory(directory: string, visited: Set<string>): LogFile[] {
    return readdirSync(join(this.path, directory))
      .sort(NAME_ORDER.compare)
      .flatMap((entry): LogFile[] => {
        const name = join(directory, entry);
        const stats = statSync(join(this.path, name), { bigint: true });
        const identity = `${stats.dev}:${stats.ino}`;
        if (visited.has(identity)) return [];
        if (NOT_A_LOG.test(entry) || !(stats.isFile() || stats.isDirectory())) {
          this.ignored.push(name);
          return [];
        }
        // Some network file systems give every file the number 0.
        if (stats.ino !== 0n) visited.add(identity);
        return stats.isFile() ? [{ name, bytes: Number(stats.size) }] : this.listDirectory(name, visited);
      });
  }

  private async *open({ name, bytes }: LogFile, onChunk: (length: number) => void): AsyncGenerator<Buffer> {
    const path = name === '' ? this.path : join(this.path, name);
    const descriptor = openSync(path, 'r');
    this.descriptors.add(descriptor);
    // A stream would spend more time on switching threads than on reading, above all for thousands of small files.
    for (let position = 0; position < bytes && this.descriptors.has(descriptor);) {
      const chunk = Buffer.allocUnsafe(Math.min(READ_BYTES, bytes - position));
      const length = readSync(descriptor, chunk, { position });
      if (length === 0) throw new InvalidValueError('has become shorter; copy it, and pass the copy');
      position += length;
      onChunk(length);
      for (let at = 0; at < length; at += CHUNK_BYTES) yield chunk.subarray(at, Math.min(at + CHUNK_BYTES, length));
    }
    if (this.descriptors.delete(descriptor)) closeSync(descriptor);
  }
}
