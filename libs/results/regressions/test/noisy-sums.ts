/** Produces the sums that a round of a new fleet would publish, with continuous Gaussian noise rounded to integers. */
import { type RewardObservation, type RoundLayout } from '@secagg/schema';
import { encodeObservation } from '@secagg/schema/internal/layout/encode';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import {
  QUALITY_FIELD_OPTIONS,
  defaultFields,
  unitsPerRequest,
  type FieldOptions,
} from '@secagg/schema/internal/stored-rounds/unsigned-fields';

/** The zCDP cost of a round at epsilon 0.5 and delta 10^-6. */
const RHO = 0.00664152;
const ASSUMED_COLLUDERS = 2;

/** Equal requests, and their number. */
export type Rows = readonly (readonly [RewardObservation, number])[];

export const createLayout = (keys: readonly string[], options: FieldOptions = {}): RoundLayout => ({
  keys: [...keys].sort(),
  fields: defaultFields({
    ...QUALITY_FIELD_OPTIONS,
    unitsPerRequest: unitsPerRequest(keys.length),
    latencySamples: true,
    ...options,
  }),
  max_requests_per_router: 10_000,
  max_participants: 10_000,
  word_bits: 48,
});

export const createSignedRoundLayout = (keys: readonly string[], signed: SignedLayout): RoundLayout => ({
  ...createLayout(keys),
  input: signed.input,
  fields: buildSignedFields(signed),
});

/**
 * Returns the variance of each router's noise. The honest routers among the minimum together add
 * sensitivity² / (2 rho), as the Gaussian mechanism requires.
 */
export const planShareVariance = (layout: RoundLayout, minimum: number): number =>
  requestNorm(layout) ** 2 / (2 * RHO) / (minimum - ASSUMED_COLLUDERS);

/** @param gaussian draws from the standard normal distribution */
export function sumRows(layout: RoundLayout, rows: Rows, noiseVariance: number, gaussian: () => number): Float64Array {
  const sums = new Float64Array(layoutDimension(layout));
  const encoded = new Float64Array(layout.fields.length);
  for (const [observation, count] of rows) {
    const index = encodeObservation(layout, observation, encoded);
    if (index >= 0) for (let f = 0; f < encoded.length; f++) sums[index * encoded.length + f] += count * encoded[f];
  }
  if (noiseVariance === 0) return sums;
  return sums.map((sum) => sum + Math.round(Math.sqrt(noiseVariance) * gaussian()));
}
