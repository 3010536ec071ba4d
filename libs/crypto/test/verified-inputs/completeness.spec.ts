/** An honest router is never excluded, whatever the cluster's fields are. */
import * as fc from 'fast-check';
import { fieldMagnitude } from '@secagg/schema/internal/layout/fields';
import {
  defaultFields,
  QUALITY_FIELD_OPTIONS,
  type FieldOptions,
} from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { unpack } from '../../src/pad/words';
import { verifiedRequestNorm } from '../../src/stored-rounds/router-bounds';
import { type InputTerms, noiseBounds } from '../../src/verified-inputs/bounds';
import { InputProofs } from '../../src/verified-inputs/proof-system';
import { verifiedWordBits } from '../../src/verified-inputs/terms';
import { coarsenFields, createProver } from '../support/router-limit-prover';
import { committee, context, createTerms, createVector, seededRandom, seeds } from './fixture';

const random = seededRandom('completeness');
const createFields = (options: FieldOptions) => defaultFields({ unitsPerRequest: 32_768, ...options });

/** Returns the terms of a stored round, with each router's noise as a multiple of the sensitivity. */
function planTerms(options: FieldOptions, requests: number, scored: number, noiseMultiplier: number): InputTerms {
  const base = createTerms({ pairs: 3, requests, scored });
  const layout = { ...base.layout, fields: coarsenFields(createFields(options)) };
  const variance = Math.ceil((noiseMultiplier * verifiedRequestNorm({ layout, maxScored: scored })) ** 2);
  return { layout, maxScored: scored, variance: { numerator: variance, denominator: 1 } };
}

/** Proves a vector with the largest noise that a router may use, and checks that it opens exactly. */
function expectAccepted(terms: InputTerms, vector: Float64Array): void {
  const bits = verifiedWordBits(terms);
  const proofs = createProver(terms, committee, bits);
  const { coordinate, norm } = noiseBounds(terms);
  const spread = Math.floor(norm / Math.sqrt(vector.length));
  const extremes = [vector.map((_, i) => (i === 2 ? coordinate : 0)), vector.map(() => spread)];
  for (const noise of extremes.flatMap((samples) => [samples, samples.map((sample) => 0 - sample)])) {
    expect(proofs.acceptsNoise(noise)).toBe(true);
    const proven = proofs.prove(context, { vector, noise }, seeds, random);
    expect(proofs.verify(context, proven)).toBe(true);
    const [sum, masks] = [proofs.cipher.newSum(), proofs.cipher.newKeystreamSum()];
    sum.addPacked(proven.ciphertext);
    masks.addKeystreams(context.pad.streamKeys([...seeds.keys()], [...seeds.values()]));
    const expected = vector.map((value, i) => (value + noise[i] + 2 ** bits) % 2 ** bits);
    expect(unpack(proofs.cipher.open(sum, masks, 1), bits, vector.length)).toEqual(expected);
  }
}

describe('with the weights of fleet init and the default limits', () => {
  const terms = planTerms(QUALITY_FIELD_OPTIONS, 10_000, 1000, 5);

  it.each([
    ['no data', 0, 0, {}],
    ['the highest values at both limits', 10_000, 1000, { success: true, latency_s: 1e6, quality: 1 }],
    ['the lowest values at both limits', 10_000, 1000, { success: false, latency_s: 0, quality: 0 }],
    ['the largest rounding remainders', 3, 3, { latency_s: 30, quality: 0.5 }],
  ])('accepts %s', (_, requests, scored, values) => {
    expectAccepted(terms, createVector(terms, requests, scored, values));
  });
});

it('accepts traffic at both limits for any weights and bounds', async () => {
  const weight = fc.constantFrom(0.125, 0.375, 1, 3);
  const options = fc.record({
    quality: fc.boolean(),
    cost: fc.boolean(),
    latencyBoundSeconds: fc.constantFrom(0.5, 7, 60, 600),
    weights: fc.record({ samples: weight, successes: weight, latency: weight, quality: weight, cost: weight }),
  });
  // The limits include the values at which a counter needs one more digit.
  const limit = fc.constantFrom(1, 15, 16, 255, 256);
  await fc.assert(
    fc.property(options, limit, limit, fc.constantFrom(0, 0.1, 3), (fields, requests, scoreLimit, noise) => {
      const terms = planTerms(fields, requests, Math.min(requests, scoreLimit), noise);
      expectAccepted(terms, createVector(terms, requests, terms.maxScored));
    }),
    { numRuns: 20 },
  );
});

it.each([60, 170, 600, 3600])('preserves the weights of coarsened fields with a latency bound of %i s', (bound) => {
  const fields = createFields({ ...QUALITY_FIELD_OPTIONS, latencyBoundSeconds: bound });
  const ratios = coarsenFields(fields).map((field, i) => fieldMagnitude(field) / fieldMagnitude(fields[i]));
  expect(Math.max(...ratios) / Math.min(...ratios)).toBeLessThan(1.125);
});

it('rejects a latency bound that makes the noise too large', () => {
  const create = (latencyBoundSeconds: number) =>
    InputProofs.create(planTerms({ ...QUALITY_FIELD_OPTIONS, latencyBoundSeconds }, 100, 10, 25), committee, 47);
  expect(() => create(60)).not.toThrow();
  expect(() => create(3600)).toThrow('the noise is too large');
});
