/** Reads labelled prompts from JSON Lines files, which may be compressed with gzip. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { TASKS } from '@secagg/tasks';
import { z } from 'zod';

const task = z.enum(TASKS);
const prompt = z.object({ text: z.string().min(1), source: z.string() });

export const trainingPromptSchema = prompt.extend({ task });
/** A prediction is correct if it is any of `tasks`. */
export const testPromptSchema = prompt.extend({ tasks: z.array(task).min(1), lang: z.string().optional() });
export type TestPrompt = z.infer<typeof testPromptSchema>;

/** @throws If the directory contains neither `<name>.jsonl.gz` nor `<name>.jsonl`. */
export function findDataFile(directory: string, name: 'train' | 'test'): string {
  const file = [`${name}.jsonl.gz`, `${name}.jsonl`].map((base) => join(directory, base)).find(existsSync);
  if (file === undefined) throw new Error(`expected ${name}.jsonl.gz or ${name}.jsonl in the directory ${directory}`);
  return file;
}

/** @throws If the file is unreadable or empty, or if a line does not match the schema. */
export function readPrompts<T>(file: string, schema: z.ZodType<T>): T[] {
  const bytes = readFileSync(file);
  // TextDecoder removes a byte order mark.
  const lines = new TextDecoder().decode(bytes[0] === 0x1f ? gunzipSync(bytes) : bytes).split('\n');
  const prompts = lines.flatMap((line, index) => {
    if (line.trim() === '') return [];
    try {
      return [schema.parse(JSON.parse(line))];
    } catch (error) {
      const issue = error instanceof z.ZodError ? error.issues[0] : undefined;
      const reason = issue
        ? `${issue.path.join('.') || 'line'}: ${issue.message}`
        : 'expected one JSON object per line';
      throw new Error(`invalid prompt at ${file}:${index + 1}: ${reason}`, { cause: error });
    }
  });
  if (prompts.length === 0) throw new Error(`${file} contains no prompts`);
  return prompts;
}
