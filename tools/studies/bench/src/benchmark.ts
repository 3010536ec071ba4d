/** The definition of a benchmark, and helpers for its two kinds. */
import { type Bench } from './bench';
import { type SimulatorFigures } from './subprocess';
import { type Floor, getUnit, type Targets } from './targets';

export type Benchmark = Targets & {
  /** Ends with the unit, except for ratios. */
  readonly name: string;
  /** Whether larger values are better. */
  readonly rising?: true;
  /**
   * Whether the benchmark needs a fresh process, because earlier work would affect it. Simulations always run in their
   * own process.
   */
  readonly alone?: true;
  /** Throws if a sum is incorrect, so that no value is reported for a faulty run. */
  readonly measure: (bench: Bench) => number | Promise<number>;
};

/** Sets the target and the stretch as multiples of a floor. */
export const timesFloor = (targetRatio: number, stretchRatio: number, floor: Floor): Targets => ({
  targetRatio,
  stretchRatio,
  floor,
});

/**
 * Defines a benchmark that is a metric of a simulation. Benchmarks with the same arguments share one run. A metric in
 * milliseconds is converted if the benchmark's unit is seconds.
 */
export function simulated(
  name: string,
  args: readonly string[],
  metric: Exclude<keyof SimulatorFigures, 'checked'>,
  targets: Targets,
): Benchmark {
  const divisor = getUnit(name) === 's' && getUnit(metric) === 'ms' ? 1000 : 1;
  return { name, ...targets, measure: (bench) => bench.simulate(args)[metric] / divisor };
}

/** Defines a benchmark that runs in a fresh process. Its floor uses the processor's speed during the run. */
export const isolated = (
  name: string,
  targets: Targets & Pick<Benchmark, 'rising'>,
  measure: Benchmark['measure'],
): Benchmark => ({ name, ...targets, alone: true, measure: (bench) => bench.sampleSpeed(() => measure(bench)) });

/** Lets several benchmarks share one run of a measurement. */
export function shareRun<T>(measure: (bench: Bench) => T): (bench: Bench) => T {
  let result: T | undefined;
  return (bench) => (result ??= measure(bench));
}

/** @param pattern a name, or a prefix that is followed by `*` */
export const matchesName = (pattern: string, name: string): boolean =>
  pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
