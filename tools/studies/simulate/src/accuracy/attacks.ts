/** False contributions that use both the limit per pair and the allowance for noise, and still have a valid proof. */
import { listRanges } from '@secagg/crypto/internal';
import { sum } from '@secagg/sandbox/statistics';
import { type FieldSpec, type RoundLayout } from '@secagg/schema';
import { getPairLimit, KNOTS } from '@secagg/schema/internal';

const ALLOWED_DEVIATIONS = 10;
/** The allowances that fit into the two highest knots (docs/design/verified-inputs.md, "Moving a median"). */
const MOVED_ALLOWANCES = 21.4;

interface Attacks {
  /** The allowance for noise in a pair's count. */
  readonly allowanceRequests: number;
  /** The coordinates of one pair. */
  readonly vectors: Record<'failures' | 'slowness' | 'erasure', number[]>;
}

/** @throws Error if a vector is outside the ranges that a router must prove */
export function buildAttacks(layout: RoundLayout, shareVariance: number): Attacks {
  const { fields, keys } = layout;
  const limit = getPairLimit(layout, keys[0]);
  const allowance = ALLOWED_DEVIATIONS * Math.floor(Math.sqrt(shareVariance));
  const getMaximum = (field: FieldSpec): number => limit * (field.bound_units - field.centre_units);
  const presence = (layout.pair_minimum?.requests ?? 0) * fields[0].scale;
  const firstSlowKnot = fields.findIndex(({ name }) => name === 'latency_knot') + KNOTS.latency.length - 2;
  const vectors = {
    failures: fields.map((field) => {
      if (field.name === 'presence') return presence;
      // A count and its sum share sqrt(2) allowances, and the sum moves the mean more.
      if (field.name.endsWith('samples')) return getMaximum(field) + Math.floor((Math.SQRT2 - 1) * allowance);
      return field.name.endsWith('_knot') ? 0 : -limit * field.centre_units - allowance;
    }),
    slowness: fields.map((field, f) => {
      if (field.name === 'presence') return presence;
      if (['samples', 'successes'].includes(field.name)) return getMaximum(field) + Math.floor(allowance / Math.SQRT2);
      if (field.name !== 'latency_knot') return 0;
      return f < firstSlowKnot ? -allowance : Math.floor((getMaximum(field) + MOVED_ALLOWANCES * allowance) / 2);
    }),
    erasure: fields.map(({ name }) => (name === 'samples' || name === 'presence' ? -allowance : 0)),
  };
  for (const [name, vector] of Object.entries(vectors))
    for (const { terms, low, high } of listRanges(layout, allowance)[0]) {
      const value = sum(terms.map(([f, coefficient]) => coefficient * vector[f]));
      if (value < low || value > high)
        throw new Error(`the attack "${name}" has no valid proof: expected ${low} to ${high}, got ${value}`);
    }
  return { allowanceRequests: allowance / fields[0].scale, vectors };
}
