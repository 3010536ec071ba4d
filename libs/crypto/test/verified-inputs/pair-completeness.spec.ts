/** An honest router can prove every vector that the encoders produce for signed pairs. */
import * as fc from 'fast-check';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { findMaxRoundedEffect } from '@secagg/schema/internal/layout/encode-totals';
import { encodeAndReport } from '@secagg/schema/internal/layout/signal-report';
import { addTotals, sumRequestSignal } from '@secagg/schema/internal/signal/totals';
import { unpack } from '../../src/pad/words';
import { type InputTerms } from '../../src/verified-inputs/bounds';
import { InputProofs } from '../../src/verified-inputs/proof-system';
import { verifiedWordBits } from '../../src/verified-inputs/terms';
import { buildPairStatement } from '../../src/verified-inputs/pair-statement';
import { buildWitness } from '../../src/verified-inputs/witness';
import { committee, context, seededRandom, seeds } from './fixture';
import { createPairTerms, WATCHED } from './pair-fixture';

const random = seededRandom('pair completeness');
const fraction = fc.oneof(
  fc.constantFrom(0, 1),
  fc.integer({ min: 0, max: 997 }).map((n) => n / 997),
);
const settings = fc.record({
  measures: fc.subarray(['latency', 'quality', 'cost']).map((measures) => ['success', ...measures]),
  latencyBoundSeconds: fc.constantFrom(0.001, 7.777, 60, 10_853, 14_400),
  costBoundUsdPerToken: fc.constantFrom(1e-9, 1e-4, 0.777, 1),
  limit: fc.constantFrom(1, 2500, 100_000, 1_000_000),
  noise: fc.constantFrom(0, 0, 5, 200),
  quotas: fc.boolean(),
});

/** Checks the vector with the most adverse noise for each range, and that one of these opens exactly. */
function expectProvable(terms: InputTerms, vector: Float64Array): void {
  const bits = verifiedWordBits(terms);
  const [proofs, statement] = [InputProofs.create(terms, committee, bits), buildPairStatement(terms)];
  const noise = new Float64Array(vector.length);
  for (const [key, ranges] of statement.ranges.entries())
    for (const range of ranges)
      for (const sign of [-1, 1]) {
        const step = (sign * Math.max(0, range.allowance - 1)) / range.terms.reduce((sum, [, a]) => sum + a * a, 0);
        noise.fill(0);
        for (const [f, a] of range.terms) noise[key * terms.layout.fields.length + f] = Math.trunc(a * step);
        buildWitness(statement, vector, noise);
      }
  const [sum, masks] = [proofs.cipher.newSum(), proofs.cipher.newKeystreamSum()];
  sum.addPacked(proofs.prove(context, { vector, noise }, seeds, random).ciphertext);
  masks.addKeystreams(context.pad.streamKeys([...seeds.keys()], [...seeds.values()]));
  const expected = vector.map((value, i) => (value + noise[i] + 2 ** bits) % 2 ** bits);
  expect(unpack(proofs.cipher.open(sum, masks, 1), bits, vector.length)).toEqual(expected);
}

it('proves no data, and any request or comparison up to its limit', async () => {
  const optional = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> => fc.option(value, { nil: undefined });
  const request = fc.record({
    success: fc.boolean(),
    latency_s: fc.constantFrom(0, 0.01, 1.3, 4096, 1e6),
    quality: optional(fraction),
    cost_usd: optional(fc.constantFrom(0, 0.0007, 1e4)),
    tokens: fc.constant(100),
    output_tokens: optional(fc.constantFrom(99, 100, 1e9)),
  });
  await fc.assert(
    fc.property(settings, fc.constantFrom('requests', 'signals'), request, fraction, (options, input, row, load) => {
      const speed = input === 'requests' && row.output_tokens ? ['speed'] : [];
      const terms = createPairTerms({ ...options, input, measures: [...options.measures, ...speed] });
      const { vector } = accumulate(terms.layout, [
        { ...row, ...WATCHED },
        { ...row, model: 'm', task: 'general' },
      ]);
      const repeated = vector.map(
        (units, i) => units * Math.floor(load * (i < vector.length / 2 ? 200 : options.limit)),
      );
      expectProvable(terms, repeated);
    }),
    { numRuns: 100 },
  );
});

it('proves exact, rounded and scaled signals', async () => {
  const signal = fc.record({
    samples: fc.constantFrom(1, 7, 2500, 2501, 333_333, 999_999_937),
    rate: fraction,
    mean: fraction,
    coverage: fraction,
    isRounded: fc.boolean(),
  });
  await fc.assert(
    fc.property(settings, fc.array(signal, { minLength: 1, maxLength: 3 }), (options, signals) => {
      const terms = createPairTerms({ ...options, input: 'signals' });
      const { layout, variance } = terms;
      const { latencyBoundSeconds: latency, costBoundUsdPerToken: cost } = options;
      const parts = signals.map(({ samples, rate, mean, coverage, isRounded }) => {
        const count = Math.round(coverage * samples);
        const entry = {
          total_samples: samples,
          success_rate: rate,
          // A node accepts a mean that exceeds its declared bound by this factor.
          avg_latency: mean * latency * (1 + 1e-9),
          quality_score: mean,
          quality_samples: count,
          cost_efficiency: mean * cost,
          cost_samples: count,
        };
        return sumRequestSignal(
          { reward_signals: { 'm:general': entry }, request_bounds: { latency_s: latency, cost_usd_per_token: cost } },
          isRounded ? { decimals: 2, maxEffect: findMaxRoundedEffect(layout.fields) } : undefined,
        );
      });
      const privacy = { unit: 'request', clip_norm: 1, noise_variance_numerator: variance.numerator } as const;
      expectProvable(terms, encodeAndReport({ layout, privacy }, addTotals(parts), random).vector);
    }),
    { numRuns: 200 },
  );
});
