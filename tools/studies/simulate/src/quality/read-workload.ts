/** Reads the models and prompts of the quality study, and classifies the prompts as a node does. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { DEFAULT_TASKS, modelSchema } from '@secagg/schema';
import { findTask, SAFE_TASKS } from '@secagg/tasks';
import { type Prompt, type Workload } from '@secagg/sandbox/quality/workload';
import { hashSeed } from '@secagg/sandbox/random';
import { z } from 'zod';

/** The number of parts into which the prompts are split. One of them is held out for testing. */
export const FOLDS = 4;

/** A node detects only the tasks that its catalogue lists. */
const DETECTED_TASKS = SAFE_TASKS.filter((task) => DEFAULT_TASKS.some((listed) => listed === task));

const amount = z.number().min(0);
const modelsSchema = z
  .array(z.object({ model: modelSchema, usd_per_million_in: amount, usd_per_million_out: amount }))
  .min(1)
  .refine((models) => new Set(models.map(({ model }) => model)).size === models.length, 'model names must be unique');

const createRowSchema = (models: number) =>
  z.object({
    text: z.string(),
    input_tokens: z.int().min(0),
    correct: z.array(z.number().min(0).max(1)).length(models),
    output_tokens: z.array(amount).length(models),
    cost_usd: z.array(amount).length(models),
  });
type Row = z.infer<ReturnType<typeof createRowSchema>>;

export interface WorkloadSource {
  /** A directory with `models.json` and `open.jsonl.gz`. */
  readonly data: string;
  /** A file of test prompts. If it is absent, the prompts of `fold` are held out. */
  readonly test?: string | undefined;
  readonly fold: number;
  /** Models to omit. */
  readonly without: readonly string[];
}

/** @throws Error if a file is missing or invalid, or if no traffic or test prompts remain */
export function readWorkload({ data, test: testFile, fold, without }: WorkloadSource): Workload {
  const modelsFile = join(data, 'models.json');
  const listed = parse(modelsSchema, readText(modelsFile), modelsFile);
  const unknown = without.find((name) => !listed.some(({ model }) => model === name));
  if (unknown !== undefined) throw new Error(`cannot omit ${unknown}, because ${modelsFile} does not list it`);
  const kept = [...listed.keys()].filter((i) => !without.includes(listed[i].model));

  const open = readRows(join(data, 'open.jsonl.gz'), listed.length);
  const test =
    testFile === undefined
      ? open.filter(({ text }) => (hashSeed(text) >>> 16) % FOLDS === fold)
      : readRows(testFile, listed.length);
  const heldOut = new Set(test.map(({ text }) => text));
  const traffic = open.filter(({ text }) => !heldOut.has(text));
  if (kept.length === 0 || traffic.length === 0 || test.length === 0)
    throw new Error(
      `the study needs a model, traffic and test prompts, but has ${kept.length} models, ${traffic.length} ` +
        `prompts for traffic and ${test.length} for testing; test prompts are never used as traffic`,
    );

  const toPrompt = (row: Row): Prompt => ({
    task: findTask([{ role: 'user', content: row.text }], DETECTED_TASKS) ?? 'general',
    inputTokens: row.input_tokens,
    correct: kept.map((i) => row.correct[i]),
    outputTokens: kept.map((i) => row.output_tokens[i]),
    costUsd: kept.map((i) => row.cost_usd[i]),
  });
  const models = kept.map((i) => ({
    name: listed[i].model,
    price: {
      input_usd_per_token: listed[i].usd_per_million_in / 1e6,
      output_usd_per_token: listed[i].usd_per_million_out / 1e6,
    },
  }));
  return { models, traffic: traffic.map(toPrompt), test: test.map(toPrompt) };
}

function readRows(path: string, models: number): Row[] {
  const schema = createRowSchema(models);
  return readText(path)
    .split('\n')
    .flatMap((line, i) => (line.trim() === '' ? [] : [parse(schema, line, `${path}, line ${i + 1}`)]));
}

/** Reads a UTF-8 file, which may be compressed with gzip and may start with a byte order mark. */
function readText(path: string): string {
  try {
    const bytes = readFileSync(path);
    return new TextDecoder().decode(bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzipSync(bytes) : bytes);
  } catch (error) {
    throw new Error(`cannot read ${path}: ${(error as Error).message}`, { cause: error });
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
