/** Detects a log's format from its content, because file names are unreliable. */
import { jsonReader } from '@secagg/gateway-formats/json/json-rows';
import { asObject } from '@secagg/gateway-formats/json-values';
import { SecaggError } from '@secagg/schema';
import { recogniseExport } from './exports/known-exports';

/** Known exports are read like tables of observations. */
export type FileFormat = 'observations' | 'litellm' | 'otlp';

const HEAD_LENGTH = 1024;
const OTLP = /^\s*(?:\[\s*)?\{\s*"resource_?(?:spans|logs|metrics)"/i;
/** A log that starts in the middle of a row, or with a damaged one, is still recognised. */
const MAX_EXAMINED_ROWS = 10;
/** A table can have times and a status too, but none of these fields. */
const LITELLM_FIELDS = ['call_type', 'model_group', 'litellm_call_id', 'secagg'];

/** @param text the file, of which this function reads only the start */
export async function detectFormat(text: AsyncIterable<string>): Promise<FileFormat> {
  const read = jsonReader(() => Promise.resolve());
  let head = '';
  let examinedRows = 0;
  const examine = async (chunk: string, isLast: boolean): Promise<FileFormat | undefined> => {
    for await (const rows of read(Buffer.from(chunk), isLast))
      for (const row of rows) {
        const fields = 'value' in row ? asObject(row.value) : undefined;
        if (fields && ('success' in fields || recogniseExport(Object.keys(fields)))) return 'observations';
        if (fields && 'startTime' in fields && LITELLM_FIELDS.some((name) => name in fields)) return 'litellm';
        if (++examinedRows === MAX_EXAMINED_ROWS) return 'observations';
      }
    return undefined;
  };
  try {
    for await (const chunk of text) {
      if (head.length < HEAD_LENGTH) head = (head + chunk).trimStart();
      if (OTLP.test(head)) return 'otlp';
      const format = await examine(chunk, false);
      if (format) return format;
    }
    return (await examine('', true)) ?? 'observations';
  } catch (error) {
    // The reader of tables reports the errors of a file that is not JSON.
    if (error instanceof SecaggError) return 'observations';
    throw error;
  }
}
