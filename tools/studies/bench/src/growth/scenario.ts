/** The definitions of a scenario and its cases, and the comparison of a case's costs at two sizes. */
import { partialDeepStrictEqual } from 'node:assert/strict';
import { type UnsafeDraw } from '@secagg/test-support/random';
import { median } from '@secagg/testbed/measure';
import { type MeteredFleet } from './metered-fleet';

export const SIZE_FACTOR = 10;
/** The largest factor by which a cost may grow when the size grows tenfold. */
export const LIMITS = { constant: 2, linear: 12 } as const;
export type Growth = keyof typeof LIMITS;

/** The fleet, the size and the seeded generator with which a case runs. */
export interface Fixture {
  readonly fleet: MeteredFleet;
  readonly size: number;
  readonly draw: UnsafeDraw;
}

export interface Case {
  readonly name: string;
  readonly growth: Growth;
  /** The routes and commands that the case runs, such as `node PUT /v1/signal` or `secagg fleet show`. */
  readonly covers: readonly string[];
  /** Whether the case changes the fixture so that it cannot run again. */
  readonly runsOnce?: boolean;
  /** Whether the first run includes JIT compilation that later runs do not. */
  readonly needsWarmUp?: boolean;
  /** Returns the CPU time in milliseconds. Throws if the result is incorrect. */
  readonly measure: (fixture: Fixture) => Promise<number>;
}

/** Cases that depend on the same size, such as the number of routers. */
export interface Scenario {
  readonly name: string;
  /** The unit of the size, for the heading of the table. */
  readonly unit: string;
  readonly usualSize: number;
  /** Whether only the input grows, so that both sizes can use one fleet. */
  readonly sharesFleet?: boolean;
  /** Whether the fleet has as many simulated routers as the size. */
  readonly simulatesRouters?: boolean;
  readonly start?: (fixture: Fixture) => Promise<unknown>;
  readonly cases: readonly Case[];
}

/** A value, or a function that computes it for a fixture. */
export type Input<T> = T | ((fixture: Fixture) => T | Promise<T>);
export const resolveInput = async <T>(input: Input<T>, fixture: Fixture): Promise<T> =>
  typeof input === 'function' ? (input as (fixture: Fixture) => T | Promise<T>)(fixture) : input;

/** A text that the output must contain, or some fields of its JSON. */
export type Expected = string | Readonly<Record<string, unknown>>;

export function checkOutput(output: string, expected: Expected): void {
  try {
    if (typeof expected !== 'string') return partialDeepStrictEqual(JSON.parse(output), expected);
    if (output.includes(expected)) return;
  } catch {
    // The error below is shorter than a diff of a large output.
  }
  throw new Error(
    `expected the output to contain ${JSON.stringify(expected)}, got ${output.replace(/\s+/g, ' ').slice(0, 400)}`,
  );
}

/** Converts a route or a command to a part of a case's name. */
export const toName = (text: string): string =>
  (text.replace(/\/v1\b|\/clusters\/\{cluster\}|\?.*/g, '').match(/[a-z0-9]+/gi) ?? []).join('_').toLowerCase();

export const list = <T>(length: number, create: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => create(index));

const MAX_PAIRS = 5;
/** A case is not repeated after it has used this much CPU time. */
const BUDGET_MS = 200;
/** A case that exceeds its limit has a larger budget, so that one disturbed pair does not cause a miss. */
const BUDGET_OF_A_MISS_MS = 10_000;

/** Returns the median CPU times at both sizes. The sizes alternate, because the processor's speed varies. */
export async function compareSizes(
  { measure, growth, runsOnce, needsWarmUp }: Case,
  usual: Fixture,
  large: Fixture,
): Promise<{ usualMs: number; largeMs: number }> {
  if (needsWarmUp) for (const fixture of [large, usual]) await measure(fixture);
  const pairs: [number, number][] = [];
  for (let spentMs = 0; ;) {
    const pair: [number, number] = [await measure(usual), await measure(large)];
    pairs.push(pair);
    spentMs += pair[0] + pair[1];
    const [usualMs, largeMs] = [0, 1].map((side) => median(pairs.map((times) => times[side])));
    const isMissed = largeMs > LIMITS[growth] * usualMs;
    if (runsOnce || pairs.length === MAX_PAIRS || spentMs > (isMissed ? BUDGET_OF_A_MISS_MS : BUDGET_MS))
      return { usualMs, largeMs };
  }
}
