/** Reads labelled prompts from JSON Lines files, which may be compressed with gzip. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readJsonLines } from '@secagg/sandbox/json-lines';
import { TASKS } from '@secagg/tasks';
import * as z from 'zod';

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
  const prompts = readJsonLines(file, schema);
  if (prompts.length === 0) throw new Error(`${file} contains no prompts`);
  return prompts;
}
