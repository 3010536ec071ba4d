/** Reads the studies' data files, which may be compressed with gzip and may start with a byte order mark. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { getErrorMessage } from '@secagg/host/faults';
import { decodeTextFile } from '@secagg/host/settings/text-file';
import type * as z from 'zod';

/** @throws Error that names the file and the cause */
export const readJson = <T>(path: string, schema: z.ZodType<T>): T => parse(schema, readText(path), path);

/** @throws Error that names the file, the line and the cause */
export const readJsonLines = <T>(path: string, schema: z.ZodType<T>): T[] =>
  readText(path)
    .split('\n')
    .flatMap((line, i) => (line.trim() === '' ? [] : [parse(schema, line, `${path}, line ${i + 1}`)]));

function readText(path: string): string {
  try {
    const bytes = readFileSync(path);
    return decodeTextFile(bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzipSync(bytes) : bytes);
  } catch (error) {
    throw new Error(`cannot read ${path}: ${getErrorMessage(error)}`, { cause: error });
  }
}

function parse<T>(schema: z.ZodType<T>, text: string, place: string): T {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new Error(`${place}: invalid JSON`, { cause: error });
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const [{ path, message }] = parsed.error.issues;
  throw new Error(`${place}: ${path.length > 0 ? `${path.join('.')}: ` : ''}${message}`);
}
