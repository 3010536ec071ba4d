/** Detects a log's format from its content, because file names are unreliable. */
import { asObject } from '@secagg/gateway-formats/json-values';
import { MAX_ROW_BYTES } from '@secagg/gateway-formats/reader-limits';
import { createJsonParser, type LogRules, parseChunks } from '@secagg/row-files';
import { recogniseExport } from './exports/known-exports';
import { type LogFiles } from './log-files';

const OTLP = /^\s*(?:\[\s*)?\{\s*"resource_?(?:spans|logs|metrics)"/im;
/** A log that starts in the middle of a row, or with a damaged one, is still recognised. */
const MAX_EXAMINED_ROWS = 10;
/** A table can have times and a status too, but none of these fields. */
const LITELLM_FIELDS = ['call_type', 'model_group', 'litellm_call_id', 'secagg'];

/** Known exports are read like tables of observations. */
export type FileFormat = 'observations' | 'litellm' | 'otlp';

/** Reads only the start of the log. */
export async function detectFormat(files: LogFiles, rules: LogRules): Promise<FileFormat> {
  let examinedRows = 0;
  for await (const format of files.readTexts((text) => examineRows(text, rules)))
    if (format || ++examinedRows === MAX_EXAMINED_ROWS) return format ?? 'observations';
  return 'observations';
}

/** Yields the format of each row, or undefined if the row does not reveal it. */
async function* examineRows(text: AsyncIterable<string>, rules: LogRules): AsyncGenerator<FileFormat | undefined> {
  let isOtlp = false;
  // An export can be larger than any row.
  async function* readUntilExport(): AsyncGenerator<string> {
    for await (const chunk of text) {
      isOtlp = OTLP.test(chunk);
      if (isOtlp) return;
      yield chunk;
    }
  }
  for await (const rows of parseChunks(readUntilExport(), createJsonParser(MAX_ROW_BYTES, rules)))
    yield* isOtlp ? (['otlp'] as const) : rows.map((row) => recogniseRow(row.value));
}

function recogniseRow(value: unknown): FileFormat | undefined {
  const fields = asObject(value) ?? {};
  if ('success' in fields || recogniseExport(Object.keys(fields))) return 'observations';
  return 'startTime' in fields && LITELLM_FIELDS.some((name) => name in fields) ? 'litellm' : undefined;
}
