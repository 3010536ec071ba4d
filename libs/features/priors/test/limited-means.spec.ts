import { accumulate, type RoundLayout } from '@secagg/schema';
import { buildSignedFields, createSignedLayout, TOTALS } from '@secagg/schema/internal';
import { priorOf, priorOptionsSchema, type RoundEvidence } from '../src';
import { catalogueOf } from '../src/catalogue';

const KEY = 'm:general';
const options = priorOptionsSchema.parse({});
/** One request in a hundred is reported in milliseconds and in cents. */
const ROWS = Array.from({ length: 10_000 }, (_, i) => ({
  model: 'm',
  task: 'general',
  success: true,
  latency_s: i < 100 ? 2048 : 2,
  output_tokens: 200,
  tokens: 1000,
  cost_usd: i < 100 ? 0.2 : 0.002,
}));

function estimate(cluster: string, measures: string[]) {
  const fields = buildSignedFields(createSignedLayout({ measures, pairs: { models: ['m'], maxRequests: 2500 } }));
  const layout = { keys: [KEY], fields, max_requests_per_router: ROWS.length } as RoundLayout;
  const source = {
    kind: 'sums',
    layout,
    sums: accumulate(layout, ROWS).vector,
    noiseVariance: fields[0].scale ** 2,
  } as const;
  const round: RoundEvidence = { cluster, round: 1, timeMs: 1000, participants: 6, epsilon: 0.5, source };
  // The cluster's own round is empty, but determines the definition of latency.
  const empty = { ...round, cluster: 'own', source: { ...source, sums: source.sums.map(() => 0) } };
  const evidence = { rounds: cluster === TOTALS ? [round, empty] : [round], nowMs: 1000 };
  const catalogue = catalogueOf([KEY], evidence, options);
  return priorOf(KEY, { ...evidence, catalogue, own: [], isListed: true }, options);
}

describe.each(['own', TOTALS])('with rounds of the cluster "%s"', (cluster) => {
  it('limits slow requests in version 2 of the layout', () => {
    expect(estimate(cluster, ['success', 'latency', 'speed']).latency_s?.mean).toBeCloseTo(2.14, 0);
  });

  it('counts them in full in an earlier layout', () => {
    expect(estimate(cluster, ['success', 'latency']).latency_s?.mean).toBeGreaterThan(8);
  });

  it('omits expensive requests in version 2 of the layout', () => {
    const mean = estimate(cluster, ['success', 'cost', 'speed']).cost_usd_per_token?.mean ?? NaN;
    expect(Math.abs(mean / 2e-6 - 1)).toBeLessThan(0.1);
  });
});

it('counts expensive requests in full in an earlier layout', () => {
  expect(estimate('own', ['success', 'cost']).cost_usd_per_token?.mean).toBeGreaterThan(3e-6);
});
