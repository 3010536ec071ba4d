/** Reads a file whose content decides whether it is CSV or JSON. */
import { InvalidValueError } from '@secagg/host';
import { type CsvOptions, readCsvRows } from './csv-rows';
import { readJsonRows } from './json-rows';
import { type FileRow } from './row';
import { peek, streamText, type TextOptions } from './text-stream';

/** The format and the header of a CSV file are detected within this many characters. */
const HEAD_LENGTH = 256 * 1024;

/**
 * Yields the rows of a CSV or JSON file, which may use gzip. Memory does not grow with the number of rows. The caller
 * closes `file`.
 * @throws InvalidValueError with a message that continues the file's name, and never includes a row's values
 * @example
 * const selectHeader = (candidates) => ({ ...candidates[0], usedColumns: ['model'] });
 * for await (const { place, value } of readRows(createReadStream(path), { selectHeader })) console.log(place, value);
 */
export async function* readRows(
  file: AsyncIterable<Buffer>,
  { checkSize, ...csvOptions }: CsvOptions & Pick<TextOptions, 'checkSize'>,
): AsyncGenerator<FileRow> {
  const encodingHint = 'in Excel, choose "CSV UTF-8"';
  const [chunks, text] = await peek(streamText(file, { checkSize, encodingHint }), HEAD_LENGTH);
  const head = chunks.join('');
  if (head.length < HEAD_LENGTH && head.trim() === '') throw new InvalidValueError('is empty');
  yield* /^\s*([[{]|$)/.test(head) ? readJsonRows(text) : readCsvRows(head, text, csvOptions);
}
