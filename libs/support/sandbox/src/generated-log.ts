/** Generates a router's log, for the sample that the package ships, and for the preview's specs and benchmarks. */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { gaussianFrom, uniform } from '@secagg/test-support/random';

export interface GeneratedCall {
  readonly timestamp: string;
  readonly model: string;
  readonly task: string;
  readonly success: boolean;
  readonly latency_s: number;
  readonly quality: number | undefined;
  readonly tokens: number;
  readonly output_tokens: number;
  readonly cost_usd: number | undefined;
}

export interface LogShape {
  readonly seed: number;
  readonly calls: number;
  readonly days: number;
  /** Each name's share of the calls. Later models are slower, better and more expensive. */
  readonly models: Readonly<Record<string, number>>;
  readonly tasks: Readonly<Record<string, number>>;
  readonly scoredShare: number;
  readonly isUnsorted?: boolean;
}

export const LOG_START_MS = Date.UTC(2026, 0, 5);

/** The shape of examples/sample-log.csv.gz. */
export const SAMPLE_LOG: LogShape = {
  seed: 1,
  calls: 10_000,
  days: 7,
  models: { small: 0.45, large: 0.38, reasoning: 0.17 },
  tasks: { chat: 0.42, code: 0.38, summary: 0.09, translation: 0.06, extraction: 0.05 },
  scoredShare: 0.4,
};

const COLUMNS = [
  'timestamp',
  'model',
  'task',
  'success',
  'latency_s',
  'quality',
  'tokens',
  'output_tokens',
  'cost_usd',
] as const;

export function* generateCalls(shape: LogShape): Generator<GeneratedCall> {
  const random = uniform(shape.seed);
  const gaussian = gaussianFrom(random);
  const [models, tasks] = [Object.entries(shape.models), Object.entries(shape.tasks)];
  const choose = (shares: typeof models): number => {
    let rest = random();
    return Math.max(
      0,
      shares.findIndex(([, share]) => (rest -= share) < 0),
    );
  };
  for (let call = 0; call < shape.calls; call++) {
    const position = shape.isUnsorted ? random() : (call + random()) / shape.calls;
    const [model, task] = [choose(models), choose(tasks)];
    const size = 1 + model;
    const outputTokens = 10 * Math.ceil(30 * Math.exp(0.5 * gaussian()));
    const tokens = 3 * outputTokens;
    const success = random() > 0.06 / size;
    yield {
      timestamp: new Date(LOG_START_MS + 1000 * Math.floor((position * shape.days * DAY_MS) / 1000)).toISOString(),
      model: models[model][0],
      task: tasks[task][0],
      success,
      latency_s: Number((0.3 + (size * outputTokens * (0.8 + 0.4 * random())) / 150).toFixed(1)),
      quality: success && random() < shape.scoredShare ? Number(random() > 0.4 / size + 0.02 * task) : undefined,
      tokens,
      output_tokens: outputTokens,
      cost_usd: (tokens * size ** 3) / 2e6,
    };
  }
}

/** Yields the lines of a CSV file, starting with its header. */
export function* formatLog(calls: Iterable<GeneratedCall>): Generator<string> {
  yield `${COLUMNS.join(',')}\n`;
  for (const call of calls) yield `${COLUMNS.map((column) => call[column]).join(',')}\n`;
}
