import { estimateListCosts } from '@secagg/priors/internal/trial/list-costs';
import * as fc from 'fast-check';
import { estimateCosts } from '../src/cost/cost';

const rate = fc.nat(1000).map((units) => units * 1e-7);
const rates = { input_usd_per_token: rate, output_usd_per_token: rate, cache_write_usd_per_token: rate };
const price = fc.record({ ...rates, tiers: fc.array(fc.record({ ...rates, above_input_tokens: fc.nat(9000) })) });
const requests = fc.record(
  {
    candidates: fc.subarray(['a', 'b', 'c'], { minLength: 1 }),
    prices: fc.dictionary(fc.constantFrom('a', 'b', 'c'), price),
    prefer: fc.constantFrom('quality', 'balanced', 'cost'),
    answer_usd: fc.constantFrom(0.01, 3),
    input_tokens: fc.nat(9000),
    max_output_tokens: fc.nat(600),
  },
  { requiredKeys: ['candidates'] },
);

it("predicts the trial's list costs until it has learned anything", async () => {
  await fc.assert(
    fc.property(requests, (request) => {
      expect(estimateCosts(request, [])).toMatchObject(estimateListCosts(request));
    }),
  );
});
