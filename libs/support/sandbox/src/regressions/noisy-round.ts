/** Produces a round's sums with the encoding and noise of `secagg fleet init`, but without encryption. */
import { epsilonToRho, planNoise, rhoToBudgetUnits, sampleDiscreteGaussian } from '@secagg/dp-noise';
import {
  DEFAULT_ROUND_PLAN,
  defaultFields,
  encodeObservation,
  type FieldOptions,
  layoutDimension,
  type RandomBytes,
  requestNorm,
  type RewardObservation,
  type RoundLayout,
  unitsPerRequest,
} from '@secagg/schema';
import { buildSignedFields, createSignedLayout, type SignedLayout } from '@secagg/schema/internal';

/** The defaults of a new fleet's policy. The colluders include one committee member. */
export const MIN_PARTICIPANTS = 5;
export const ASSUMED_COLLUDERS = 2;
const BUDGET_UNITS = rhoToBudgetUnits(epsilonToRho(DEFAULT_ROUND_PLAN.epsilon, 1e-6));

/** Equal requests, and their number. */
export type Rows = readonly (readonly [RewardObservation, number])[];

export const createLayout = (keys: readonly string[], options: FieldOptions = {}): RoundLayout => ({
  keys: [...keys].sort(),
  fields: defaultFields({
    ...DEFAULT_ROUND_PLAN.fields,
    unitsPerRequest: unitsPerRequest(keys.length),
    latencySamples: true,
    ...options,
  }),
  max_requests_per_router: 10_000,
  max_participants: 10_000,
  word_bits: 48,
});

/** Returns the layout of a cluster whose policy signs it. The default is that of a new fleet. */
export const createSignedRoundLayout = (
  keys: readonly string[],
  signed: SignedLayout = createSignedLayout(),
): RoundLayout => ({ ...createLayout(keys), input: signed.input, fields: buildSignedFields(signed) });

/** Returns the variance of the noise that each router adds to a round with this minimum of participants. */
export function planShareVariance(layout: RoundLayout, minimum: number, colluders = ASSUMED_COLLUDERS): number {
  const { shareVariance } = planNoise({
    units: BUDGET_UNITS,
    sensitivity: requestNorm(layout),
    honestQuorum: minimum - colluders,
    dimension: layoutDimension(layout),
  });
  return shareVariance.numerator / shareVariance.denominator;
}

/** Draws the noise of all routers as one sample, which is much faster than one sample for each router. */
export function sumRows(
  layout: RoundLayout,
  rows: Rows,
  noiseVariance: number,
  random: RandomBytes,
): { kind: 'sums'; sums: Float64Array; noiseVariance: number } {
  const noise = new Int32Array(layoutDimension(layout));
  if (noiseVariance > 0) sampleDiscreteGaussian({ numerator: Math.ceil(noiseVariance), denominator: 1 }, noise, random);
  const sums = new Float64Array(noise);
  const encoded = new Float64Array(layout.fields.length);
  for (const [observation, count] of rows) {
    const index = encodeObservation(layout, observation, encoded);
    if (index >= 0) for (let f = 0; f < encoded.length; f++) sums[index * encoded.length + f] += count * encoded[f];
  }
  return { kind: 'sums', sums, noiseVariance };
}
