/** Reads real outcomes of several models on several tasks from a file, so that routing choices can be replayed. */
import { signalKey } from '@secagg/schema';
import {
  type Columns,
  OBSERVATION_COLUMNS,
  parsePricedRow,
  readRows,
  type Row as FileRow,
} from '@secagg/sandbox/rows-file';

/** The outcome of one request on one model. */
export interface Outcome {
  /** A score from 0 to 1. Partial credit is treated as the probability of success. */
  readonly score: number;
  readonly costUsd: number;
  readonly tokens: number;
  readonly latencyS: number;
}

/** A request and its outcome on each model, in the order of `models`. */
export interface Draw {
  readonly task: number;
  readonly outcomes: readonly Outcome[];
}

export interface Outcomes {
  /** `models` and `tasks` are sorted in increasing order. */
  readonly models: readonly string[];
  readonly tasks: readonly string[];
  /**
   * Whether all models answered the same prompts. If not, a request is just a task, and each model's outcome is sampled
   * from its rows for that task.
   */
  readonly paired: boolean;
  readonly rows: number;
  /** Mean outcomes by model and task. */
  readonly truth: readonly (readonly Mean[])[];
  /** Mean outcome of each model over the request distribution. */
  readonly overall: readonly Mean[];
  /** @param next returns uniform random numbers in [0, 1) */
  draw(next: () => number): Draw;
}

export interface Mean {
  readonly score: number;
  readonly costUsd: number;
}

interface Row extends Outcome {
  /** The row's location in the file, for error messages. */
  readonly place: string;
  readonly prompt?: string;
  readonly model: string;
  readonly task: string;
}

export interface ReadOptions {
  /** Truncates task names at the first underscore, which gives fewer and broader tasks. */
  readonly coarse?: boolean;
}

/**
 * Reads an outcome file. If it has a `prompt` column, it needs the columns prompt, task, model, score, input_tokens,
 * output_tokens and cost_usd, with one row per prompt and model. Otherwise it needs the columns of the `accuracy`
 * scenario.
 *
 * Negative scores, which some translation metrics produce, count as 0. Colons in task names become hyphens, because a
 * colon separates the model from the task.
 * @throws Error naming the file and the invalid line, missing column or missing row
 */
export function readOutcomes(path: string, { coarse = false }: ReadOptions = {}): Outcomes {
  let isPaired = false;
  const selectColumns = (names: readonly string[]): Columns => {
    isPaired = names.includes('prompt');
    return isPaired ? PAIRED_COLUMNS : OBSERVATION_COLUMNS;
  };
  const read = readRows(path, selectColumns, (row) => (isPaired ? pairedRow(row) : observedRow(row)));
  try {
    if (read.length === 0) throw new Error('the file has no data rows');
    const rows = read.map((row) => (coarse ? { ...row, task: row.task.split('_', 1)[0] || row.task } : row));
    const models = distinct(rows.map(({ model }) => model));
    if (models.length < 2) throw new Error('expected at least 2 models to choose between, got 1');
    const tasks = distinct(rows.map(({ task }) => task));
    return isPaired ? buildPairedOutcomes(rows, models, tasks) : buildUnpairedOutcomes(rows, models, tasks);
  } catch (error) {
    throw new Error(`${path}: ${error instanceof Error ? error.message : String(error)}`, { cause: error });
  }
}

const distinct = (values: readonly string[]): string[] => [...new Set(values)].sort();

const PAIRED_COLUMNS: Columns = {
  needed: ['prompt', 'task', 'model', 'score', 'input_tokens', 'output_tokens', 'cost_usd'],
};

function pairedRow(row: FileRow): Row {
  const text = (column: string): string => {
    const found = row.value(column);
    return typeof found === 'string' || typeof found === 'number' ? String(found) : '';
  };
  const number = (column: string, max: number, min = 0): number => {
    const value = row.number(column) ?? NaN;
    if (value >= min && value <= max) return value;
    throw new Error(`${column} must be a number from ${min} to ${max}, got ${text(column) || 'an empty cell'}`);
  };
  const [prompt, model, task] = [text('prompt'), text('model'), text('task').replaceAll(':', '-')];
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
    tokens: number('input_tokens', 1e9) + number('output_tokens', 1e9),
    latencyS: 1,
  };
}

function observedRow(row: FileRow): Row {
  const { model, task, success, cost_usd: costUsd, tokens, latency_s: latencyS } = parsePricedRow(row);
  return { place: row.place, model, task, score: Number(success), costUsd, tokens, latencyS };
}

function buildPairedOutcomes(rows: readonly Row[], models: readonly string[], tasks: readonly string[]): Outcomes {
  const prompts = new Map<string, Map<string, Row>>();
  for (const row of rows) {
    const name = row.prompt as string;
    const answers = prompts.get(name) ?? new Map<string, Row>();
    prompts.set(name, answers);
    const [other] = answers.values();
    if (answers.has(row.model))
      throw new Error(`${row.place}: duplicate row for prompt ${name} and model ${row.model}`);
    if (other && other.task !== row.task)
      throw new Error(`${row.place}: prompt ${name} has a different task in ${other.place}`);
    answers.set(row.model, row);
  }
  const taskAt = positions(tasks);
  const draws = [...prompts].map(([name, answers]): Draw => {
    const [first] = answers.values();
    const outcomes = models.map((model) => {
      const answer = answers.get(model);
      if (!answer) throw new Error(`${first.place}: prompt ${name} has no row for model ${model}`);
      return answer;
    });
    return { task: taskAt.get(first.task) as number, outcomes };
  });
  return {
    ...means(rows, models, tasks),
    paired: true,
    draw: (next) => draws[Math.floor(draws.length * next())],
  };
}

const positions = (names: readonly string[]): ReadonlyMap<string, number> => new Map(names.map((name, i) => [name, i]));

function buildUnpairedOutcomes(rows: readonly Row[], models: readonly string[], tasks: readonly string[]): Outcomes {
  const cells = groupRows(rows, models, tasks);
  const taskAt = positions(tasks);
  const rowTasks = rows.map(({ task }) => taskAt.get(task) as number);
  return {
    ...means(rows, models, tasks),
    paired: false,
    draw: (next) => {
      const task = rowTasks[Math.floor(rowTasks.length * next())];
      return { task, outcomes: cells.map((byTask) => byTask[task][Math.floor(byTask[task].length * next())]) };
    },
  };
}

/** Groups rows by model and task. Fails at the first empty pair, so that a sparse file cannot allocate a huge table. */
function groupRows(rows: readonly Row[], models: readonly string[], tasks: readonly string[]): Row[][][] {
  const found = new Map<string, Row[]>();
  for (const row of rows) {
    const key = signalKey(row.model, row.task);
    const cell = found.get(key);
    if (cell) cell.push(row);
    else found.set(key, [row]);
  }
  return models.map((model) =>
    tasks.map((task) => {
      const cell = found.get(signalKey(model, task));
      if (!cell) throw new Error(`the file has no row for model ${model} on task ${task}`);
      return cell;
    }),
  );
}

function means(rows: readonly Row[], models: readonly string[], tasks: readonly string[]) {
  const cells = groupRows(rows, models, tasks);
  const truth = cells.map((byTask) => byTask.map(averageRows));
  const share = tasks.map((_, task) => cells.reduce((sum, byTask) => sum + byTask[task].length, 0) / rows.length);
  const overall = truth.map((byTask) => ({
    score: byTask.reduce((sum, { score }, task) => sum + share[task] * score, 0),
    costUsd: byTask.reduce((sum, { costUsd }, task) => sum + share[task] * costUsd, 0),
  }));
  return { models, tasks, rows: rows.length, truth, overall };
}

const averageRows = (rows: readonly Row[]): Mean => ({
  score: rows.reduce((sum, { score }) => sum + score, 0) / rows.length,
  costUsd: rows.reduce((sum, { costUsd }) => sum + costUsd, 0) / rows.length,
});
