/** False contributions that use both the limit per pair and the allowance for noise, and still have a valid proof. */
import { listRanges } from '@secagg/crypto/internal/verified-inputs/pair-ranges';
import { sum } from '@secagg/sandbox/statistics';
import { type FieldSpec, type RoundLayout } from '@secagg/schema';
import { KNOTS } from '@secagg/schema/internal/layout/histogram';
import { getPairLimit, getScoreLimit } from '@secagg/schema/internal/layout/signed-pairs';

const ALLOWED_DEVIATIONS = 10;

type Range = ReturnType<typeof listRanges>[number][number];

interface Attacks {
  /** The allowance for noise in a pair's count. */
  readonly allowanceRequests: number;
  /** The coordinates of one pair. */
  readonly vectors: Record<'failures' | 'slowness' | 'erasure', number[]>;
  /** False costs at every height. The best one depends on the other routers' costs. */
  readonly costs: readonly (readonly number[])[];
}

const evaluate = ({ terms }: Range, vector: readonly number[]): number =>
  sum(terms.map(([f, coefficient]) => coefficient * vector[f]));

/** Raises these coordinates by the same amount, as far as the ranges allow. */
function raise(ranges: readonly Range[], vector: readonly number[], coordinates: readonly number[]): number[] {
  const direction = vector.map((_, f) => Number(coordinates.includes(f)));
  const steps = ranges.map((range) => {
    const slope = evaluate(range, direction);
    return slope === 0 ? Infinity : ((slope > 0 ? range.high : range.low) - evaluate(range, vector)) / slope;
  });
  const step = Math.floor(Math.min(...steps));
  return vector.map((units, f) => units + step * direction[f]);
}

/** The parts of a knot's maximum that an attacker tries, because the limit on cost omits a knot that is too full. */
const KNOT_PARTS = [0.125, 0.25, 0.5, 0.75, 1];

/**
 * Drains every knot of cost, puts a part of the requests at one knot, and the rest at the nearest knots, preferring lower ones.
 * @param requests the most requests that a router can claim, without their costs
 * @param first the coordinate of the first knot
 */
function listCostAttacks(ranges: readonly Range[], requests: readonly number[], first: number): number[][] {
  const coordinates = KNOTS.cost.map((_, i) => first + i);
  const drained = requests.map((units, f) => (coordinates.includes(f) ? ranges[f].low : units));
  return coordinates.flatMap((top) =>
    KNOT_PARTS.map((part) => {
      const full = raise(ranges, drained, [top]);
      const partial = full.with(top, Math.floor(part * full[top]));
      const rest = [...coordinates.filter((f) => f < top).reverse(), ...coordinates.filter((f) => f > top)];
      return rest.reduce((vector, f) => raise(ranges, vector, [f]), partial);
    }),
  );
}

/** @throws Error if a vector is outside the ranges that a router must prove */
export function buildAttacks(layout: RoundLayout, shareVariance: number): Attacks {
  const { fields, keys } = layout;
  const limit = getPairLimit(layout, keys[0]);
  const allowance = ALLOWED_DEVIATIONS * Math.floor(Math.sqrt(shareVariance));
  const [ranges] = listRanges(layout, allowance);
  const find = (name: FieldSpec['name']): number => fields.findIndex((field) => field.name === name);
  const getLimit = ({ name }: FieldSpec): number =>
    name.startsWith('quality') ? getScoreLimit(layout, keys[0]) : limit;
  const getMaximum = (field: FieldSpec): number => getLimit(field) * (field.bound_units - field.centre_units);
  const { requests: cap = 0, measures = {} } = layout.pair_minimum ?? {};
  const caps: Partial<Record<string, number>> = { '': cap, ...measures };
  const getPresence = ({ name, scale }: FieldSpec): number => (caps[name.replace(/_?presence$/, '')] ?? 0) * scale;
  const lastKnot = find('latency_knot') + KNOTS.latency.length - 1;

  const failures = fields.map((field) => {
    if (field.name.endsWith('presence')) return getPresence(field);
    if (field.name.endsWith('samples')) return getMaximum(field);
    return field.name.endsWith('_knot') ? 0 : -getLimit(field) * field.centre_units - allowance;
  });
  const successes = fields.map((field) => {
    if (field.name.endsWith('presence')) return getPresence(field);
    return field.name === 'samples' || field.name === 'successes' ? getMaximum(field) : 0;
  });
  const requests = raise(ranges, successes, [find('samples'), find('successes')]);
  const costs = listCostAttacks(ranges, requests, find('cost_knot'));
  const drained = requests.map((units, f) =>
    fields[f].name === 'latency_knot' && f < lastKnot - 1 ? -allowance : units,
  );
  const vectors = {
    // A count and its sum share the allowance of their inequality. The sum moves the mean more, so it has priority.
    failures: raise(ranges, raise(ranges, failures, [find('samples')]), [find('quality_samples')]),
    // The drained knots fit only into two others (docs/design/verified-inputs.md, "Moving a median").
    slowness: raise(ranges, drained, [lastKnot - 1, lastKnot]),
    erasure: fields.map(({ name }) => (name === 'samples' || name === 'presence' ? -allowance : 0)),
  };
  for (const [name, vector] of [...Object.entries(vectors), ...costs.map((cost) => ['cost', cost] as const)])
    for (const range of ranges) {
      const value = evaluate(range, vector);
      if (value < range.low || value > range.high)
        throw new Error(
          `the attack "${name}" has no valid proof: expected ${range.low} to ${range.high}, got ${value}`,
        );
    }
  return { allowanceRequests: allowance / fields[0].scale, vectors, costs };
}
