/** Stores the calls of one log in memory, in 32 bytes each, so that each simulation can read them again. */
import { type RewardObservation } from '@secagg/schema';
import { countOutputTokens, joinKey, MEASURES, type MeasureSpec } from '@secagg/schema/internal';
import { CommandError } from '../base/output';

/** Bounds the memory of a log whose model or task is different in every row. */
const MAX_NAMES = 100_000;
const CHUNK_BITS = 14;
const CHUNK_ROWS = 2 ** CHUNK_BITS;
const POSITION_MASK = CHUNK_ROWS - 1;

/** The position of each value in a row. The first has twice the index of the call's names, plus 1 for a success. */
const [OUTCOME, LATENCY, QUALITY, COST, TOKENS, OUTPUT_TOKENS] = [0, 1, 2, 3, 4, 5];
const WIDTH = 6;

/** A model and a task as the log spells them. */
export interface LoggedNames {
  readonly model: string;
  readonly task: string;
  readonly key: string;
  calls: number;
}

const omitNaN = (value: number): number | undefined => (Number.isNaN(value) ? undefined : value);

export class CallTable {
  readonly names: LoggedNames[] = [];
  length = 0;
  private readonly indexes = new Map<string, Map<string, number>>();
  /** Single precision is finer than the units of a round. An absent value is NaN. */
  private readonly values: Float32Array[] = [];
  private readonly times: Float64Array[] = [];

  constructor(private readonly path: string) {}

  /** @throws CommandError if the log has too many different names */
  add(observation: RewardObservation, timeMs: number | undefined): void {
    const chunk = this.length >>> CHUNK_BITS;
    const position = this.length & POSITION_MASK;
    if (position === 0) {
      this.values.push(new Float32Array(CHUNK_ROWS * WIDTH));
      this.times.push(new Float64Array(CHUNK_ROWS));
    }
    const values = this.values[chunk];
    const start = position * WIDTH;
    values[start + OUTCOME] = 2 * this.countNames(observation) + Number(observation.success);
    values[start + LATENCY] = observation.latency_s ?? NaN;
    values[start + QUALITY] = observation.quality ?? NaN;
    values[start + COST] = observation.cost_usd ?? NaN;
    values[start + TOKENS] = observation.tokens ?? NaN;
    values[start + OUTPUT_TOKENS] = countOutputTokens(observation) ?? NaN;
    this.times[chunk][position] = timeMs ?? NaN;
    this.length++;
  }

  getTime(row: number): number {
    return this.times[row >>> CHUNK_BITS][row & POSITION_MASK];
  }

  /** Returns the position of a call's model and task in `names`. */
  getNameIndex(row: number): number {
    return this.getValue(row, OUTCOME) >>> 1;
  }

  getQuality(row: number): number | undefined {
    return omitNaN(this.getValue(row, QUALITY));
  }

  /** Returns the values of a call, under the given names. */
  read(row: number, model: string, task: string): RewardObservation {
    const values = this.values[row >>> CHUNK_BITS];
    const start = (row & POSITION_MASK) * WIDTH;
    return {
      model,
      task,
      success: values[start + OUTCOME] % 2 === 1,
      latency_s: omitNaN(values[start + LATENCY]),
      quality: omitNaN(values[start + QUALITY]),
      cost_usd: omitNaN(values[start + COST]),
      tokens: omitNaN(values[start + TOKENS]),
      output_tokens: omitNaN(values[start + OUTPUT_TOKENS]),
    };
  }

  /** Returns the policy's names of the measures that any call has. */
  listMeasures(): string[] {
    const hasMeasure = ({ read }: MeasureSpec): boolean => {
      for (let row = 0; row < this.length; row++) if (read(this.read(row, '', '')) !== undefined) return true;
      return false;
    };
    return MEASURES.filter(hasMeasure).map(({ policyName }) => policyName);
  }

  private getValue(row: number, field: number): number {
    return this.values[row >>> CHUNK_BITS][(row & POSITION_MASK) * WIDTH + field];
  }

  private countNames({ model, task }: RewardObservation): number {
    let tasks = this.indexes.get(model);
    if (!tasks) this.indexes.set(model, (tasks = new Map<string, number>()));
    let index = tasks.get(task);
    if (index === undefined) {
      if (this.names.length === MAX_NAMES)
        throw new CommandError(
          `${this.path} has more than ${MAX_NAMES} combinations of a model and a task; check that neither column ` +
            'contains ids, and select other columns with --columns',
        );
      // A name can be a slice of a large part of the file, which a copy does not retain.
      const names = structuredClone({ model, task, key: joinKey(model, task), calls: 0 });
      index = this.names.push(names) - 1;
      tasks.set(names.task, index);
    }
    this.names[index].calls++;
    return index;
  }
}
