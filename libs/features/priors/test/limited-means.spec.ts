import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { priorOf, priorOptionsSchema, type RoundEvidence } from '../src';
import { catalogueOf } from '../src/catalogue';
import { addStatistics, noOwnStatistics, type OwnBucket, statisticsOf } from '../src/evidence';

const KEY = 'm:general';
const options = priorOptionsSchema.parse({});
/** Returns requests of which the first ones are reported in milliseconds and in cents. */
const createRows = (mistaken: number) =>
  Array.from({ length: 10_000 }, (_, i) => ({
    model: 'm',
    task: 'general',
    success: true,
    latency_s: i < mistaken ? 2048 : 2,
    output_tokens: 200,
    tokens: 1000,
    cost_usd: i < mistaken ? 0.2 : 0.002,
  }));

function estimate(cluster: string, measures: string[], mistaken = 100, own: OwnBucket[] = []) {
  const rows = createRows(mistaken);
  const fields = buildSignedFields(createSignedLayout({ measures, pairs: { models: ['m'], maxRequests: 2500 } }));
  const layout = { keys: [KEY], fields, max_requests_per_router: rows.length } as RoundLayout;
  const source = {
    kind: 'sums',
    layout,
    sums: accumulate(layout, rows).vector,
    noiseVariance: fields[0].scale ** 2,
  } as const;
  const round: RoundEvidence = { cluster, round: 1, timeMs: 1000, participants: 6, epsilon: 0.5, source };
  // The cluster's own round is empty, but determines the definition of latency.
  const empty = { ...round, cluster: 'own', source: { ...source, sums: source.sums.map(() => 0) } };
  const evidence = { rounds: cluster === TOTALS ? [round, empty] : [round], nowMs: 1000 };
  const catalogue = catalogueOf([KEY], evidence, options);
  return priorOf(KEY, { ...evidence, catalogue, own, isListed: true }, options);
}

describe.each(['own', TOTALS])('with rounds of the cluster "%s"', (cluster) => {
  it.each([[['speed']], [[]]])('caps slow requests with the further measures %j', (others) => {
    expect(estimate(cluster, ['success', 'latency', ...others]).latency_s?.mean).toBeCloseTo(2.14, 0);
  });

  it('is certain of a cost without extreme requests', () => {
    const { mean, standard_deviation: deviation } = estimate(cluster, ['success', 'cost'], 0).cost_usd_per_token!;
    expect(Math.abs(mean / 2e-6 - 1)).toBeLessThan(0.1);
    expect(deviation / mean).toBeLessThan(cluster === TOTALS ? 0.4 : 0.02);
  });

  describe.each([100, 1667, 4000])('if %i requests cost a hundred times as much', (mistaken) => {
    const ends = [2e-6, 2e-6 * (1 + (99 * mistaken) / 10_000)];

    it('reaches the limited and the plain mean with two deviations', () => {
      const { mean, standard_deviation: deviation } = estimate(
        cluster,
        ['success', 'cost'],
        mistaken,
      ).cost_usd_per_token!;
      for (const end of ends) expect(Math.abs(end - mean)).toBeLessThan(2 * deviation);
      expect(deviation).toBeLessThan(ends[1] / 2);
    });

    it.each(ends)('lets own requests at %d decide within the range', (cost) => {
      const request = statisticsOf({ success: true, latency_s: 2, tokens: 1, cost_usd: cost });
      const own = [{ timeMs: 1000, statistics: addStatistics(noOwnStatistics, request, 30) }];
      const { mean } = estimate(cluster, ['success', 'cost'], mistaken, own).cost_usd_per_token!;
      expect(Math.abs(mean / cost - 1)).toBeLessThan(0.15);
    });
  });
});
