export interface Axis {
  readonly ticks: readonly number[];
  /** Maps a value to its position: 0 at the first tick and 1 at the last. */
  readonly place: (value: number) => number;
}

const linear =
  (from: number, to: number) =>
  (value: number): number =>
    (value - from) / (to - from);

/** Creates a logarithmic axis from at least two positive, increasing ticks. */
export function logAxisWithTicks(ticks: readonly number[]): Axis {
  const place = linear(Math.log(ticks[0]), Math.log(ticks[ticks.length - 1]));
  return { ticks, place: (value) => place(Math.log(value)) };
}

/**
 * Creates a logarithmic axis that covers the given positive values. Ticks are 1, 2, 5, 10 and so on, or powers of ten
 * if the values span more than three orders of magnitude.
 */
export function logAxis(values: readonly number[]): Axis {
  const low = Math.min(...values);
  const high = Math.max(...values);
  const mantissas = high / low > 1000 ? [1] : [1, 2, 5];
  const candidates: number[] = [];
  // Parse each tick from a decimal string, so that its value matches its label exactly.
  for (let power = Math.floor(Math.log10(low)); power <= Math.ceil(Math.log10(high)); power++)
    candidates.push(...mantissas.map((m) => Number(`${m}e${power}`)));
  const first = candidates.findLastIndex((tick) => tick <= low);
  const last = candidates.findIndex((tick) => tick >= high);
  return logAxisWithTicks(candidates.slice(first, Math.max(last, first + 1) + 1));
}

/**
 * Creates a linear axis from 0 that covers the given non-negative values in at most five steps. The step is 1, 2 or 5
 * times a power of ten.
 */
export function linearAxis(values: readonly number[]): Axis {
  const largest = Math.max(...values, Number.MIN_VALUE);
  let [step, count] = [1, Infinity];
  for (let power = Math.floor(Math.log10(largest)) - 1; count > 5; power++)
    for (const mantissa of [1, 2, 5]) {
      step = Number(`${mantissa}e${power}`);
      count = Math.ceil(largest / step);
      if (count <= 5) break;
    }
  const ticks = Array.from({ length: count + 1 }, (_, i) => Number((i * step).toPrecision(12)));
  return { ticks, place: linear(0, ticks[count]) };
}

/** An axis for fractions from 0 to 1. */
export const shareAxis: Axis = { ticks: [0, 0.25, 0.5, 0.75, 1], place: linear(0, 1) };
