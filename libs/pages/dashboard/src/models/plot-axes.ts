/** Computes the scales and ticks of the plot of a task. */
import { clamp } from '@secagg/schema/internal/clamp';
import { type Interval } from './plot-points';

export interface Axis {
  /** Returns the position of a value in pixels. A value beyond the axis is placed at its end. */
  readonly locate: (value: number) => number;
  readonly ticks: readonly number[];
}

type Pixels = readonly [start: number, end: number];

/** The space beyond the outermost intervals, as a share of their range. */
const PADDING = 0.07;
/** An interval can come close to 0, so the axis covers only this factor below each cost. */
const MAX_COST_FACTOR = 3;
const MIN_TICK_PIXELS = 44;

const createScale =
  (min: number, max: number, [start, end]: Pixels) =>
  (value: number): number =>
    start + (end - start) * clamp((value - min) / (max - min), 0, 1);

/** Removes the rounding error of a product such as 3 × 0.1. */
const tidy = (value: number): number => Number(value.toPrecision(12));

const listIntegers = (from: number, to: number): number[] =>
  Array.from({ length: Math.floor(to) - Math.ceil(from) + 1 }, (_, i) => Math.ceil(from) + i);

/** @param intervals must have positive values */
export function createLogAxis(intervals: readonly Interval[], pixels: Pixels): Axis {
  const low = Math.log10(Math.min(...intervals.map((cost) => Math.max(cost.low, cost.value / MAX_COST_FACTOR))));
  const high = Math.log10(Math.max(...intervals.map((cost) => cost.high)));
  // The axis spans at least one power of ten, so that it has several ticks, and equal costs look equal.
  const padding = Math.max(PADDING * (high - low), (1 - (high - low)) / 2);
  const [min, max] = [low - padding, high + padding];
  const decadePixels = Math.abs(pixels[1] - pixels[0]) / (max - min);
  const digits = decadePixels * Math.log10(2) >= MIN_TICK_PIXELS ? [1, 2, 5] : [1];
  const step = Math.ceil(MIN_TICK_PIXELS / decadePixels);
  const scale = createScale(min, max, pixels);
  return {
    locate: (value) => scale(Math.log10(value)),
    ticks: listIntegers(Math.floor(min), max)
      .filter((power) => power % step === 0)
      .flatMap((power) => digits.map((digit) => tidy(digit * 10 ** power)))
      .filter((tick) => Math.log10(tick) >= min && Math.log10(tick) <= max),
  };
}

/** @param limit the largest possible value. The axis may extend beyond it to make room for labels, but has no ticks there. */
export function createLinearAxis(intervals: readonly Interval[], limit: number, pixels: Pixels): Axis {
  const low = Math.min(...intervals.map((outcome) => outcome.low));
  const high = Math.max(...intervals.map((outcome) => outcome.high));
  const padding = Math.max(PADDING * (high - low), limit / 500);
  const [min, max] = [low - padding, high + padding];
  const minStep = ((max - min) * MIN_TICK_PIXELS) / Math.abs(pixels[1] - pixels[0]);
  const power = 10 ** Math.floor(Math.log10(minStep));
  const step = power * ([1, 2, 5].find((digit) => digit * power >= minStep) ?? 10);
  return {
    locate: createScale(min, max, pixels),
    ticks: listIntegers(min / step, max / step)
      .map((i) => tidy(i * step))
      .filter((tick) => tick >= 0 && tick <= limit),
  };
}
