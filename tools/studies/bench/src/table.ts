/** Formats benchmark results as a table. */
import { judge, type Result } from './targets';

const show = (value: number): string => String(+value.toPrecision(3));

const columns = ['measured', 'target', 'stretch', 'floor', 'ratio', 'before'];
const width = 10;
export const cells = (name: string, values: readonly string[]): string =>
  name.padEnd(46) + values.map((value) => value.padStart(width)).join('');

export const header = [cells('benchmark', columns), '-'.repeat(46 + width * columns.length)].join('\n');

/** A result that is worse by more than this factor counts as a regression. */
const REGRESSION_FACTOR = 1.3;

/** @param before the same benchmark's result in an earlier run */
export const isWorse = (value: number, before: number, rising = false): boolean =>
  rising ? value * REGRESSION_FACTOR < before : value > before * REGRESSION_FACTOR;

export function line(result: Result, rising?: boolean, before?: number): string {
  const { name, value, unit, target, stretch, floor, ratio } = result;
  const verdict = judge(result, rising);
  const shown = [value, target, stretch, floor, ratio, before].map((cell) => (cell === undefined ? '' : show(cell)));
  const worse = before !== undefined && isWorse(value, before, rising) ? ', WORSE' : '';
  return `${cells(name, shown)}  ${unit.padEnd(6)}${verdict}${worse}`;
}

/** Formats a metric that has no target. */
export const noteLine = ({ name, value, unit }: Pick<Result, 'name' | 'value' | 'unit'>): string =>
  `${cells(name, [(+value.toPrecision(3)).toLocaleString('en'), '', ''])}  ${unit}`;
