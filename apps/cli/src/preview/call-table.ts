/**
 * Stores the calls of one log in memory, in 32 bytes each, so that each simulation can read them again. Only the calls
 * with the same names retain their order.
 */
import { type RewardObservation } from '@secagg/schema';
import { type RequestAdder, writeMeasures } from '@secagg/schema/internal/layout/encode';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { MEASURES } from '@secagg/schema/internal/signal/measures';
import { CommandError } from '../base/output';

/** Bounds the memory of a log whose model or task is different in every row. */
const MAX_NAMES = 100_000;
const CHUNK_BITS = 14;
const CHUNK_ROWS = 2 ** CHUNK_BITS;
const POSITION_MASK = CHUNK_ROWS - 1;

/** A row has the value of each measure, followed by the index of the call's names. */
const WIDTH = MEASURES.length + 1;

export const locateMeasure = (measure: (typeof MEASURES)[number]['name']): number =>
  MEASURES.findIndex(({ name }) => name === measure);

/** A model and a task as the log spells them. */
export interface LoggedNames {
  readonly model: string;
  readonly task: string;
  readonly key: string;
  calls: number;
}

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
    writeMeasures(observation, values, start);
    values[start + WIDTH - 1] = this.countNames(observation);
    this.times[chunk][position] = timeMs ?? NaN;
    this.length++;
    if (position === POSITION_MASK) this.groupChunk(chunk);
  }

  getTime(row: number): number {
    return this.times[row >>> CHUNK_BITS][row & POSITION_MASK];
  }

  /** Returns the position of a call's model and task in `names`. */
  getNameIndex(row: number): number {
    return this.getValue(row, WIDTH - 1);
  }

  /** Returns a call's value of the measure at this position in `MEASURES`, or NaN if the call lacks it. */
  getValue(row: number, position: number): number {
    return this.values[row >>> CHUNK_BITS][(row & POSITION_MASK) * WIDTH + position];
  }

  addTo(sum: Float64Array, row: number, addRequest: RequestAdder): void {
    addRequest(this.values[row >>> CHUNK_BITS], (row & POSITION_MASK) * WIDTH, sum);
  }

  /** Returns the policy's names of the measures that any call has. */
  listMeasures(): string[] {
    const hasMeasure = (_: unknown, position: number): boolean => {
      for (let row = 0; row < this.length; row++) if (!Number.isNaN(this.getValue(row, position))) return true;
      return false;
    };
    return MEASURES.filter(hasMeasure).map(({ policyName }) => policyName);
  }

  /** Sorts a full chunk by the calls' names. The simulations read one pair at a time, and scattered rows miss the cache. */
  private groupChunk(chunk: number): void {
    const [values, times] = [this.values[chunk], this.times[chunk]];
    const [unsortedValues, unsortedTimes] = [values.slice(), times.slice()];
    const starts = findStarts(values, this.names.length);
    for (let row = 0; row < CHUNK_ROWS; row++) {
      const to = starts[unsortedValues[row * WIDTH + WIDTH - 1] | 0]++;
      times[to] = unsortedTimes[row];
      for (let i = 0; i < WIDTH; i++) values[to * WIDTH + i] = unsortedValues[row * WIDTH + i];
    }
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

/** Returns the position at which the calls of each name start, once the chunk is sorted. */
function findStarts(values: Float32Array, names: number): Uint32Array {
  const starts = new Uint32Array(names + 1);
  for (let row = 0; row < CHUNK_ROWS; row++) starts[(values[row * WIDTH + WIDTH - 1] | 0) + 1]++;
  for (let name = 1; name < names; name++) starts[name] += starts[name - 1];
  return starts;
}
