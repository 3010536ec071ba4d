/** Reads the models and prompts of the quality study, and classifies the prompts as a node does. */
import { join } from 'node:path';
import { readJson, readJsonLines } from '@secagg/sandbox/json-lines';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { modelSchema } from '@secagg/schema/internal/signal/key';
import { findTask } from '@secagg/tasks';
import { SAFE_TASKS } from '@secagg/tasks/internal/find-task';
import { type Prompt, type Workload } from '@secagg/sandbox/quality/workload';
import { hashSeed } from '@secagg/test-support/random';
import * as z from 'zod';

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
  const listed = readJson(modelsFile, modelsSchema);
  const unknown = without.find((name) => !listed.some(({ model }) => model === name));
  if (unknown !== undefined) throw new Error(`cannot omit ${unknown}, because ${modelsFile} does not list it`);
  const kept = [...listed.keys()].filter((i) => !without.includes(listed[i].model));

  const rowSchema = createRowSchema(listed.length);
  const open = readJsonLines(join(data, 'open.jsonl.gz'), rowSchema);
  const test =
    testFile === undefined
      ? open.filter(({ text }) => (hashSeed(text) >>> 16) % FOLDS === fold)
      : readJsonLines(testFile, rowSchema);
  const heldOut = new Set(test.map(({ text }) => text));
  const traffic = open.filter(({ text }) => !heldOut.has(text));
  if (kept.length === 0 || traffic.length === 0 || test.length === 0)
    throw new Error(
      `the study needs a model, traffic and test prompts, but has ${kept.length} models, ${traffic.length} ` +
        `prompts for traffic and ${test.length} for testing; test prompts are never used as traffic`,
    );

  const toPrompt = (row: z.infer<typeof rowSchema>): Prompt => ({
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
