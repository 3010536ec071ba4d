import * as fc from 'fast-check';
import { defaultFields, type FieldOptions, unitsPerRequest } from './unsigned-fields';
import { FIELD_NAMES, fieldMagnitude, fieldSpecSchema } from '../layout/fields';
import { requestNorm } from '../layout/request-norm';
import { requiredWordBits } from '../layout/layout';

const magnitudes = (options: FieldOptions) =>
  Object.fromEntries(defaultFields(options).map((field) => [field.name, fieldMagnitude(field)]));

describe('defaultFields', () => {
  it('resolves a millisecond and a billionth of a dollar per token', () => {
    const [latency, cost] = ['latency', 'cost'].map((name) =>
      defaultFields({ cost: true }).find((field) => field.name === name),
    );
    expect(latency?.scale).toBeGreaterThanOrEqual(1000);
    expect(cost?.scale).toBeGreaterThanOrEqual(1e9);
  });

  it('gives each field a range proportional to its weight', () => {
    for (const value of Object.values(magnitudes({ quality: true, cost: true })))
      expect(value / 65536).toBeCloseTo(1, 2);
    const weighted = magnitudes({ quality: true, cost: true, weights: { latency: 2, cost_samples: 0.5 } });
    expect(weighted.latency / 65536).toBeCloseTo(2, 2);
    expect(weighted.cost_samples / 65536).toBeCloseTo(0.5, 2);
    expect(weighted.cost / 65536).toBeCloseTo(1, 2);
  });

  it('fits three words in 88 bits for a large catalogue', () => {
    const fields = defaultFields({ cost: true, unitsPerRequest: unitsPerRequest(20_000) });
    // Each of 300 contributions adds noise of 1,300 units, which corresponds to epsilon 1.
    const layout = { fields, max_requests_per_router: 1000, max_participants: 300 };
    expect(requiredWordBits({ ...layout, noiseStdDevUnits: 1300 * 18 })).toBeLessThanOrEqual(29);
    expect(unitsPerRequest(1000)).toBe(32_768);
  });

  it('includes optional fields only on request', () => {
    const names = (options: FieldOptions) => defaultFields(options).map((field) => field.name);
    expect(names({})).toEqual(['samples', 'successes', 'latency']);
    expect(names({ cost: true })).toEqual(['samples', 'successes', 'latency', 'cost', 'cost_samples']);
    expect(names({ quality: true, cost: true })).toEqual(FIELD_NAMES);
  });

  it('produces valid fields for all valid options', async () => {
    const options = fc.record({
      unitsPerRequest: fc.integer({ min: 4096, max: 2 ** 24 }),
      latencyBoundSeconds: fc.double({ min: 1e-3, max: 100, noNaN: true }),
      costBoundUsdPerToken: fc.double({ min: 1e-5, max: 1, noNaN: true }),
      weights: fc.record({
        samples: fc.double({ min: 1 / 64, max: 64, noNaN: true }),
        cost: fc.double({ min: 0.5, max: 4, noNaN: true }),
      }),
    });
    await fc.assert(
      fc.property(options, (given) => {
        for (const field of defaultFields({ ...given, quality: true, cost: true })) {
          expect(fieldSpecSchema.safeParse(field).error).toBeUndefined();
        }
      }),
    );
  });

  it.each<[string, FieldOptions]>([
    ['unitsPerRequest', { unitsPerRequest: 15 }],
    ['unitsPerRequest', { unitsPerRequest: NaN }],
    ['latencyBoundSeconds', { latencyBoundSeconds: 0 }],
    ['costBoundUsdPerToken', { costBoundUsdPerToken: -1, cost: true }],
    ['weights.latency', { weights: { latency: 0 } }],
    ['units per 1.0 of latency', { unitsPerRequest: 16, latencyBoundSeconds: 1e6 }],
    ['units per 1.0 of cost', { unitsPerRequest: 2 ** 30, costBoundUsdPerToken: 1e-9, cost: true }],
  ])('rejects an invalid %s', (path, options) => {
    expect(() => defaultFields(options)).toThrow(expect.objectContaining({ code: 'invalid', details: { path } }));
  });
});

describe('requestNorm', () => {
  it('rounds the norm up to an integer', async () => {
    const units = fc.integer({ min: 1, max: 2 ** 44 });
    await fc.assert(
      fc.property(fc.array(units, { minLength: 1, maxLength: 7 }), (bounds) => {
        const fields = bounds.map((bound) => ({
          name: 'latency' as const,
          scale: 1,
          bound_units: bound,
          centre_units: 0,
        }));
        const norm = BigInt(requestNorm({ fields }));
        const square = bounds.reduce((sum, bound) => sum + BigInt(bound) ** 2n, 0n);
        expect(norm * norm >= square && (norm - 1n) ** 2n < square).toBe(true);
      }),
    );
  });
});
