/** A measure that a round left encrypted adds no evidence, and the pair's other measures count as usual. */
import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { priorOf, priorOptionsSchema, type RoundEvidence } from '../src';
import { catalogueOf } from '../src/catalogue';
import { listScoredRounds } from '../src/score-evidence';

const KEY = 'a:general';
const options = priorOptionsSchema.parse({});
const minimum = { routers: 3, requests: 400, measures: {} };
const pairs = { models: ['a'], maxRequests: 2500, quotas: true, maxScores: 250, minimum };
const fields = buildSignedFields(createSignedLayout({ pairs }));
const layout = { keys: [KEY], fields, max_requests_per_router: 5000 } as RoundLayout;
const scores = fields.findIndex(({ name }) => name === 'quality_samples');
const NOISE = 24 * fields[scores].scale;

function sumRouter(scored: number): Float64Array {
  const request = { model: 'a', task: 'general', success: true, latency_s: 2, tokens: 1000, cost_usd: 0.004 };
  const rows = Array.from({ length: 2000 }, (_, i) => ({ ...request, ...(i < scored && { quality: 0.9 }) }));
  return accumulate(layout, rows).vector;
}

function createRound(round: number, isOpen: boolean, scored = 250): RoundEvidence {
  const own = sumRouter(scored);
  const sums = own.map((units) => 4 * units);
  if (!isOpen) for (const offset of locateGatedMeasures(fields).flatMap(({ offsets }) => offsets)) sums[offset] = 0;
  const source = { kind: 'sums', layout, sums, own, noiseVariance: NOISE ** 2 } as const;
  return { cluster: 'c', round, timeMs: 1000, participants: 5, epsilon: 0.5, source };
}

function computePrior(...rounds: RoundEvidence[]) {
  const evidence = { rounds, nowMs: 1000 };
  const catalogue = catalogueOf([KEY], evidence, options);
  return priorOf(KEY, { ...evidence, catalogue, own: [], isListed: true }, options);
}

it('reads the histograms that precede the counts of measures', () => {
  const { latency_s: latency, cost_usd_per_token: cost } = computePrior(createRound(1, true));
  expect([latency?.mean, cost?.mean]).toEqual([expect.closeTo(2, 1), expect.closeTo(4e-6, 6)]);
});

it("does not subtract the router's own values from a closed measure", () => {
  const alone = computePrior(createRound(1, true));
  const { quality, cost_usd_per_token: cost } = computePrior(createRound(2, false), createRound(1, true));
  expect(quality).toEqual(alone.quality);
  expect(cost?.mean).toBeCloseTo(alone.cost_usd_per_token?.mean ?? NaN, 9);
});

it('lowers a count of scores that barely passed the threshold', () => {
  const readCount = (scored: number) =>
    listScoredRounds([createRound(1, true, scored)], 1000, options)[0].read(KEY)?.count;
  expect(readCount(87)).toBeLessThan(3 * 87 - 48);
  expect(readCount(250)).toBeCloseTo(3 * 250);
});
