import { accumulate, type RoundLayout } from '@secagg/schema';
import { buildSignedFields, createSignedLayout, TOTALS } from '@secagg/schema/internal';
import { priorOf, priorOptionsSchema, type RoundEvidence } from '../src';
import { catalogueOf } from '../src/catalogue';

const KEY = 'm:general';
const options = priorOptionsSchema.parse({});
/** One request in a hundred is reported in milliseconds. */
const ROWS = Array.from({ length: 10_000 }, (_, i) => ({
  model: 'm',
  task: 'general',
  success: true,
  latency_s: i < 100 ? 2048 : 2,
  output_tokens: 200,
}));

function estimateLatency(cluster: string, measures: string[]): number | undefined {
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
  return priorOf(KEY, { ...evidence, catalogue, own: [], isListed: true }, options).latency_s?.mean;
}

describe.each(['own', TOTALS])('with rounds of the cluster "%s"', (cluster) => {
  it('limits slow requests in version 2 of the layout', () => {
    expect(estimateLatency(cluster, ['success', 'latency', 'speed'])).toBeCloseTo(2.14, 0);
  });

  it('counts them in full in an earlier layout', () => {
    expect(estimateLatency(cluster, ['success', 'latency'])).toBeGreaterThan(8);
  });
});
