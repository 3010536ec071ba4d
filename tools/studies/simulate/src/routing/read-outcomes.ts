/** Reads real outcomes of several models on several tasks from a file, so that routing choices can be replayed. */
import { getErrorMessage } from '@secagg/host/faults';
import { groupBy } from '@secagg/priors/internal/helpers';
import { signalKey } from '@secagg/schema';
import { type Prompt, type Workload } from '@secagg/sandbox/quality/workload';
import { type PricedObservation, readPricedObservations } from '@secagg/sandbox/observation-file';
import { type PromptRow, readPromptTable } from './prompt-table';

export interface Outcomes {
  /** The models are sorted by name. Every prompt serves as traffic and as a test. */
  readonly workload: Workload;
  readonly tasks: number;
  /** Whether all models answered the same prompts. If not, a prompt combines unrelated rows of the same task. */
  readonly paired: boolean;
  readonly rows: number;
}

/** The outcome of one request on one model. */
interface Row {
  /** The row's location in the file, for error messages. */
  readonly place: string;
  readonly prompt?: string;
  readonly model: string;
  readonly task: string;
  /** From 0 to 1. */
  readonly score: number;
  readonly costUsd: number;
  readonly inputTokens: number;
  readonly outputTokens: number;
}

/**
 * Reads an outcome file. If it has a `prompt` column, it needs the columns prompt, task, model, score, input_tokens,
 * output_tokens and cost_usd, with one row per prompt and model. Otherwise it needs the columns of the `accuracy`
 * scenario.
 *
 * Negative scores, which some translation metrics produce, count as 0. Colons in task names become hyphens, because a
 * colon separates the model from the task.
 *
 * `coarse` truncates task names at the first underscore, which gives fewer and broader tasks.
 * @throws Error naming the file and the invalid line, missing column or missing row
 */
export async function readOutcomes(path: string, { coarse = false } = {}): Promise<Outcomes> {
  const pairedRows = await readPromptTable(path, pairedRow);
  const isPaired = pairedRows !== undefined;
  const read = pairedRows ?? (await readPricedObservations(path)).map(observedRow);
  try {
    if (read.length === 0) throw new Error('the file contains no rows');
    const rows = read.map((row) => (coarse ? { ...row, task: row.task.split('_', 1)[0] || row.task } : row));
    const models = distinct(rows.map(({ model }) => model));
    if (models.length < 2) throw new Error('expected at least 2 models to choose between, got 1');
    const tasks = distinct(rows.map(({ task }) => task));
    const answers = isPaired ? groupByPrompt(rows, models) : combineRows(rows, models, tasks);
    return { workload: createWorkload(answers, models), tasks: tasks.length, paired: isPaired, rows: rows.length };
  } catch (error) {
    throw new Error(`${path}: ${getErrorMessage(error)}`, { cause: error });
  }
}

/** A ranking request rejects higher prices. */
const MAX_USD_PER_TOKEN = 0.01;

const distinct = (values: readonly string[]): string[] => [...new Set(values)].sort();

function pairedRow(row: PromptRow): Row {
  const { text, number } = row;
  const prompt = text('prompt');
  const model = text('model');
  const task = text('task').replaceAll(':', '-');
  if (prompt === '') throw new Error('prompt must not be empty');
  try {
    signalKey(model, task);
  } catch (error) {
    throw new Error('model and task do not form a valid model:task key', { cause: error });
  }
  return {
    place: row.place,
    prompt,
    model,
    task,
    score: Math.max(0, number('score', 1, -1)),
    costUsd: number('cost_usd', 1e6),
    inputTokens: number('input_tokens', 1e9),
    outputTokens: number('output_tokens', 1e9),
  };
}

function observedRow({ model, task, success, cost_usd: costUsd, tokens }: PricedObservation, index: number): Row {
  const place = `call ${index + 1}`;
  return { place, model, task, score: Number(success), costUsd, inputTokens: 0, outputTokens: tokens };
}

/** Returns the answers to each prompt, in the order of the models. */
function groupByPrompt(rows: readonly Row[], models: readonly string[]): Row[][] {
  return [...groupBy(rows, ({ prompt }) => prompt as string)].map(([name, answers]) => {
    const [first] = answers;
    const stray = answers.find(({ task }) => task !== first.task);
    if (stray) throw new Error(`${stray.place}: prompt ${name} has a different task in ${first.place}`);
    return models.map((model) => {
      const [answer, duplicate] = answers.filter((row) => row.model === model);
      if (duplicate) throw new Error(`${duplicate.place}: duplicate row for prompt ${name} and model ${model}`);
      if (!answer) throw new Error(`${first.place}: prompt ${name} has no row for model ${model}`);
      return answer;
    });
  });
}

/** Combines the nth row of each model on a task into one prompt. A model with fewer rows repeats them. */
function combineRows(rows: readonly Row[], models: readonly string[], tasks: readonly string[]): Row[][] {
  const byKey = groupBy(rows, ({ model, task }) => signalKey(model, task));
  return tasks.flatMap((task) => {
    const byModel = models.map((model) => {
      const found = byKey.get(signalKey(model, task));
      if (!found) throw new Error(`the file has no row for model ${model} on task ${task}`);
      return found;
    });
    const length = Math.max(...byModel.map((found) => found.length));
    return Array.from({ length }, (_, i) => byModel.map((found) => found[i % found.length]));
  });
}

/** The file has no price list, so each model's price is its average cost per token. */
function createWorkload(answers: readonly Row[][], names: readonly string[]): Workload {
  const prompts = answers.map((byModel): Prompt => ({
    task: byModel[0].task,
    inputTokens: byModel[0].inputTokens,
    correct: byModel.map(({ score }) => score),
    outputTokens: byModel.map(({ outputTokens }) => outputTokens),
    costUsd: byModel.map(({ costUsd }) => costUsd),
  }));
  const models = names.map((name, i) => {
    const usd = prompts.reduce((sum, { costUsd }) => sum + costUsd[i], 0);
    const tokens = prompts.reduce((sum, { inputTokens, outputTokens }) => sum + inputTokens + outputTokens[i], 0);
    const usdPerToken = Math.min(MAX_USD_PER_TOKEN, usd / Math.max(1, tokens));
    return { name, price: { input_usd_per_token: usdPerToken, output_usd_per_token: usdPerToken } };
  });
  return { models, traffic: prompts, test: prompts };
}
