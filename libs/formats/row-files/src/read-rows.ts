/** Reads a file whose content decides whether it is CSV or JSON. */
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type CsvOptions, CsvRowParser } from './csv-rows';
import { createJsonParser } from './json-rows';
import { type FileRow, MAX_ROW_BYTES, parseChunks } from './row';
import { peek, streamText, type TextOptions } from './text-stream';

/** The format and the header of a CSV file are detected within this many characters. */
const HEAD_LENGTH = 256 * 1024;
const JSON_START = /^\s*([[{]|$)/;
/** A rotated log can start in the middle of a row. */
const JSON_SECOND_LINE = /^.*\n\s*\[?\{"/;

export type RowOptions = CsvOptions & Pick<TextOptions, 'checkSize'>;

/** The file has only white space. */
export class EmptyFileError extends InvalidValueError {}

/**
 * Yields the rows of a CSV or JSON file, which may use gzip. Memory does not grow with the number of rows. The caller
 * closes `file`.
 * @throws InvalidValueError with a message that continues the file's name, and never includes a row's values
 * @example
 * const selectHeader = (candidates) => ({ ...candidates[0], usedColumns: ['model'] });
 * for await (const { place, value } of readRows(createReadStream(path), { selectHeader })) console.log(place, value);
 */
export async function* readRows(file: AsyncIterable<Buffer>, options: RowOptions): AsyncGenerator<FileRow> {
  for await (const rows of readRowBatches(file, options)) yield* rows;
}

/** Like {@link readRows}, but faster for a large file, because it yields the rows of each chunk together. */
export async function* readRowBatches(
  file: AsyncIterable<Buffer>,
  { checkSize, ...csvOptions }: RowOptions,
): AsyncGenerator<FileRow[]> {
  const { log } = csvOptions;
  const encodingHint = 'in Excel, choose "CSV UTF-8"';
  const [chunks, text] = await peek(streamText(file, { checkSize, encodingHint, isLog: !!log }), HEAD_LENGTH);
  const head = chunks.join('');
  if (head.length < HEAD_LENGTH && head.trim() === '') throw new EmptyFileError('is empty');
  const isJson = JSON_START.test(head) || (log !== undefined && JSON_SECOND_LINE.test(head));
  yield* parseChunks(text, isJson ? createJsonParser(MAX_ROW_BYTES, log) : new CsvRowParser(head, csvOptions));
}
