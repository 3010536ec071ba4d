/**
 * The statement of a stored round with limits per router (docs/design/annex.md, "The statement with limits per router").
 * The router's secret is a list of values, each written in base-16 digits: one offset for each coordinate, the request
 * counters, and a slack value. The statement consists of linear constraints on the counters and a bound on the norm of
 * the offsets.
 */
import { type FieldSpec } from '@secagg/schema';
import { DENOMINATOR } from '@secagg/schema/internal/layout/fields';
import { type InputTerms } from '../verified-inputs/bounds';
import {
  type Circuit,
  type Constraint,
  countDigits,
  plainRun,
  type Run,
  type Terms,
  tightRun,
} from '../verified-inputs/circuit';
import { offsetBounds } from './router-bounds';

/** The indices of the counters of one averaged field of one model–task pair. */
export interface Counters {
  readonly field: FieldSpec;
  /** The vector coordinates of the field and of its count. */
  readonly coordinate: number;
  readonly countCoordinate: number;
  /** The number of requests that count as having the field's upper bound. */
  readonly high: number;
  /** The number of requests that count as having the value zero. */
  readonly low: number;
  /** The number of requests that lack the field. Only optional fields have this counter. */
  readonly missing?: number;
}

export interface Statement extends Circuit {
  readonly terms: InputTerms;
  /** The offsets, the counters and the slack, in this order. */
  readonly runs: readonly [Run, Run, Run];
  /** The counters of each model–task pair, starting with those of `successes`. */
  readonly counters: readonly (readonly Counters[])[];
  /** The final constraints, on totals. The last term of each is a counter of the unused allowance. */
  readonly limits: readonly Constraint[];
}

const countRequests = ({ high, low }: Counters, coefficient = 1): Terms => [
  [high, coefficient],
  [low, coefficient],
];

/** Builds the statement for terms that `findTermsProblem` accepts. */
export function buildStatement(terms: InputTerms): Statement {
  const { keys, fields, max_requests_per_router: maxRequests } = terms.layout;
  const dimension = keys.length * fields.length;
  let nextValue = dimension;
  const counters = keys.map((_, key) =>
    fields.flatMap((field, index): Counters[] => {
      if (!(field.name in DENOMINATOR)) return [];
      const count = DENOMINATOR[field.name as keyof typeof DENOMINATOR];
      const first = key * fields.length;
      const countCoordinate = first + fields.findIndex(({ name }) => name === count);
      const required = { field, coordinate: first + index, countCoordinate, high: nextValue++, low: nextValue++ };
      return [count === 'samples' ? required : { ...required, missing: nextValue++ }];
    }),
  );
  const limits = (
    [
      ['requests', 'successes', maxRequests],
      ['scored', 'quality', terms.maxScored],
    ] as const
  ).flatMap(([name, counted, equals]): Constraint[] => {
    const used = counters.flat().flatMap((entry) => (entry.field.name === counted ? countRequests(entry) : []));
    return used.length === 0 ? [] : [{ name, terms: [...used, [nextValue++, 1]], equals }];
  });
  const { coordinate: shift, norm } = offsetBounds(terms);
  const runs = [
    tightRun(dimension, 2 * shift),
    plainRun(nextValue - dimension, maxRequests),
    plainRun(1, norm ** 2),
  ] as const;
  return {
    terms,
    dimension,
    runs,
    valueCount: nextValue + 1,
    digitCount: countDigits(runs),
    shift,
    squaredNorm: norm ** 2,
    counters,
    limits,
    constraints: [...counters.flatMap(constrainPair), ...limits],
    outputs: buildOutputs(fields, counters.flat()),
  };
}

/** Requires every field of a model–task pair to account for the same number of requests as `successes`. */
const constrainPair = ([successes, ...others]: readonly Counters[], key: number): Constraint[] =>
  others.map((counters) => ({
    name: `${counters.field.name}/${key}`,
    terms: [
      ...countRequests(counters),
      ...(counters.missing === undefined ? [] : [[counters.missing, 1] as const]),
      ...countRequests(successes, -1),
    ],
    equals: 0,
  }));

function buildOutputs(fields: readonly FieldSpec[], counters: readonly Counters[]): Terms[] {
  const outputs: Terms[] = [];
  for (const entry of counters) {
    const { field, coordinate, countCoordinate, high, low } = entry;
    outputs[coordinate] = [
      [coordinate, 1],
      [high, field.bound_units - field.centre_units],
      [low, -field.centre_units],
    ];
    const { scale } = fields[countCoordinate % fields.length];
    outputs[countCoordinate] ??= [[countCoordinate, 1], ...countRequests(entry, scale)];
  }
  return outputs;
}
