/** Formats benchmark results as a table. */
import { type Benchmark } from './figures';

export interface Result {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  readonly target: number;
  readonly stretch: number;
  /** The lower bound on this machine, measured in the same run. */
  readonly floor?: number;
  /** Always true, because results are reported only for runs whose sums were verified. */
  readonly checked: true;
}

const reaches = (value: number, goal: number, rising = false): boolean => (rising ? value >= goal : value <= goal);
const show = (value: number): string => String(+value.toPrecision(3));

const columns = ['measured', 'target', 'stretch', 'floor', 'before'];
const width = 10;
const cells = (name: string, values: readonly string[]): string =>
  name.padEnd(46) + values.map((value) => value.padStart(width)).join('');

export const header = [cells('benchmark', columns), '-'.repeat(46 + width * columns.length)].join('\n');

/** A result that is worse by more than this factor counts as a regression. */
const REGRESSION_FACTOR = 1.3;

/** @param before the same benchmark's result in an earlier run */
export const isWorse = (value: number, before: number, rising = false): boolean =>
  rising ? value * REGRESSION_FACTOR < before : value > before * REGRESSION_FACTOR;

export function line(
  { name, value, unit, floor }: Result,
  { target, stretch, rising }: Pick<Benchmark, 'target' | 'stretch' | 'rising'>,
  before?: number,
): string {
  const verdict = reaches(value, stretch, rising) ? 'stretch' : reaches(value, target, rising) ? 'target' : 'MISSED';
  const shown = [value, target, stretch, floor, before].map((cell) => (cell === undefined ? '' : show(cell)));
  const worse = before !== undefined && isWorse(value, before, rising) ? ', WORSE' : '';
  return `${cells(name, shown)}  ${unit.padEnd(6)}${verdict}${worse}`;
}
