/** Compares the displayed intervals with the exact statistics of the counted requests, in a default fleet of six. */
import { createSignedRoundLayout, MIN_PARTICIPANTS, planShareVariance, sumRows } from '@secagg/fixtures/noisy-round';
import { getMean } from '@secagg/sandbox/statistics';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { presentResult } from '@secagg/schema/internal/layout/present-result';
import { hashSeed, uniform, unsafeSeededRandom } from '@secagg/test-support/random';

const REPETITIONS = 50;
const header = { aggregation_round: 1, cluster_hash: '0'.repeat(64), timestamp: '', participant_count: 6 };
const layout = { ...createSignedRoundLayout(['m:t']), max_requests_per_router: 100_000 };

/** Generates log-normal latencies, from nearly constant to heavy-tailed. */
function generatePairs(requests: number): number[][] {
  const random = uniform(hashSeed('latencies'));
  const drawNormal = (): number => Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
  return [0.3, 3, 20].flatMap((median) =>
    [0.1, 0.4, 0.7, 1].map((spread) =>
      Array.from({ length: requests }, () => median * Math.exp(spread * drawNormal())),
    ),
  );
}

function runRepetitions(latencies: number[], rounds: number) {
  const sorted = Float64Array.from(latencies).sort();
  const [latency_p50, latency_p95] = [0.5, 0.95].map((rank) => sorted[Math.floor(rank * sorted.length)]);
  const capped = latencies.map((latency) => Math.min(latency, 8 * latency_p50));
  const truth = { avg_latency: getMean(capped), latency_p50, latency_p95 };
  const { vector } = accumulate(
    layout,
    latencies.map((latency_s) => ({ model: 'm', task: 't', success: true, latency_s })),
  );
  const noiseVariance = rounds * 6 * planShareVariance(layout, MIN_PARTICIPANTS);
  const random = unsafeSeededRandom(`noise/${getMean(latencies)}`);
  return Array.from({ length: REPETITIONS }, () => {
    const sums = sumRows(layout, [], noiseVariance, random).sums.map((noise, i) => noise + vector[i]);
    const decoded = { ...decodeSums(layout, sums, { noiseVariance, header }), privacy: { unit: 'request' } };
    const source = { kind: 'sums', sums, noiseVariance } as const;
    return { truth, result: presentResult(decoded, [{ round: 1, timeMs: 0, participants: 6, layout, source }]) };
  });
}

describe.each([
  { requests: 400, rounds: 1, minLow: 0.2, minBounded: 0 },
  { requests: 1000, rounds: 1, minLow: 0.4, minBounded: 0 },
  { requests: 2500, rounds: 1, minLow: 0.5, minBounded: 0.9 },
  { requests: 10_000, rounds: 1, minLow: 0.6, minBounded: 1 },
  { requests: 2800, rounds: 28, minLow: 0.2, minBounded: 0 },
])('with $requests requests in $rounds rounds', ({ requests, rounds, minLow, minBounded }) => {
  const runs = generatePairs(requests).flatMap((latencies) => runRepetitions(latencies, rounds));

  describe.each(['avg_latency', 'latency_p50', 'latency_p95'] as const)('the interval of %s', (quantity) => {
    const ratios = runs.flatMap(({ truth, result }) => {
      const shown = readDisplayedValue(result, 'm:t', quantity);
      return shown ? { low: shown.low / truth[quantity], high: shown.high / truth[quantity] } : [];
    });

    it('covers the true value in 90% of all runs', () => {
      expect(ratios.filter(({ low, high }) => low <= 1 && high >= 1).length / runs.length).toBeGreaterThan(0.9);
    });

    it('is narrow enough to be useful', () => {
      expect(getMean(ratios.map(({ low }) => low))).toBeGreaterThan(minLow);
      expect(getMean(ratios.map(({ high }) => Number(high < 3)))).toBeGreaterThanOrEqual(minBounded);
    });
  });
});
