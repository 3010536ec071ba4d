/** The form in which the prover and the verifier see a statement (docs/design/verified-inputs.md, "The proof"). */

/** Consecutive values that have the same number of digits. */
export interface Run {
  readonly count: number;
  readonly width: number;
  /** The weight of the last digit. The other digits have the weights 1, 16, 256 and so on. */
  readonly topWeight: number;
}

/** A linear combination of values. */
export type Terms = readonly (readonly [value: number, coefficient: number])[];

export interface Constraint {
  /** Identifies the constraint in tests. */
  readonly name: string;
  readonly terms: Terms;
  readonly equals: number;
}

/** Values in base-16 digits, with linear constraints and a bound on the norm of the first values, the offsets. */
export interface Circuit {
  /** The number of offsets. */
  readonly dimension: number;
  readonly runs: readonly Run[];
  readonly valueCount: number;
  readonly digitCount: number;
  /** The digits of an offset encode the offset plus this number. */
  readonly shift: number;
  /** The squares of the offsets and the slack, which is the last value, add up to this number. */
  readonly squaredNorm: number;
  readonly constraints: readonly Constraint[];
  /** Each coordinate of the contributed vector, in terms of the values. The index `valueCount` is the constant 1. */
  readonly outputs: readonly Terms[];
}

/** The digits of a tight run can encode this much more than a positive largest value. */
export const OVERSHOOT = 14;

export function plainRun(count: number, largest: number): Run {
  const width = largest.toString(16).length;
  return { count, width, topWeight: 16 ** (width - 1) };
}

/** Returns a run whose last digit has the smallest weight with which the digits reach `largest`. */
export function tightRun(count: number, largest: number): Run {
  const { width, topWeight } = plainRun(count, largest);
  return { count, width, topWeight: Math.max(1, Math.ceil((largest - (topWeight - 1)) / 15)) };
}

export const countDigits = (runs: readonly Run[]): number =>
  runs.reduce((sum, { count, width }) => sum + count * width, 0);

/** Evaluates a linear combination whose indices are relative to `start`. */
export const evaluate = (terms: Terms, values: ArrayLike<number>, start = 0): number =>
  terms.reduce((sum, [value, coefficient]) => sum + coefficient * values[start + value], 0);
