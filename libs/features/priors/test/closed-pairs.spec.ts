/** A round in which a pair was closed must count exactly like a round whose catalogue lacks the pair. */
import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { priorOf, priorOptionsSchema, type RoundEvidence } from '../src';
import { cellOf } from '../src/combine';
import { catalogueOf } from '../src/catalogue';

const KEYS = ['a:general', 'b:general'];
const options = priorOptionsSchema.parse({});
const pairs = { models: ['a', 'b'], maxRequests: 2500, minimum: { routers: 3, requests: 400 } };
const fields = buildSignedFields(createSignedLayout({ pairs }));
const listRows = (model: string) =>
  Array.from({ length: 600 }, (_, i) => ({ model, task: 'general', success: i % 9 > 0, latency_s: 2, quality: 0.8 }));

function createRound(round: number, keys: string[], open: string[]): RoundEvidence {
  const layout = { keys, fields, max_requests_per_router: 5000 } as RoundLayout;
  const sums = accumulate(layout, open.flatMap(listRows)).vector;
  // This node's own requests for a closed pair must not be subtracted from its zeros.
  const own = accumulate(layout, listRows('b').slice(0, 100)).vector;
  const source = { kind: 'sums', layout, sums, own, noiseVariance: (20 * fields[0].scale) ** 2 } as const;
  return { cluster: 'c', round, timeMs: 1000 * round, participants: 5, epsilon: 0.5, source };
}

function computePriors(latest: RoundEvidence): unknown[] {
  const evidence = { rounds: [latest, createRound(1, KEYS, ['a', 'b'])], nowMs: 3000 };
  const catalogue = catalogueOf(KEYS, evidence, options);
  return KEYS.map((key) => priorOf(key, { ...evidence, catalogue, own: [], isListed: true }, options));
}

it('has no evidence for a closed pair', () => {
  expect(cellOf(createRound(2, KEYS, ['a']), 'b:general')).toBeUndefined();
});

it('computes the same priors as without the pair', () => {
  expect(computePriors(createRound(2, KEYS, ['a']))).toEqual(computePriors(createRound(2, ['a:general'], ['a'])));
});

it("reads each pair's own noise in a total of cohorts", () => {
  const round = createRound(1, KEYS, ['a', 'b']);
  const noiseByKey = [20, 5].map((requests) => (requests * fields[0].scale) ** 2);
  const total = { ...round, source: { ...round.source, noiseByKey } };
  expect(KEYS.map((key) => cellOf(total, key))).toMatchObject([400, 25].map((variance) => ({ samples: { variance } })));
});
