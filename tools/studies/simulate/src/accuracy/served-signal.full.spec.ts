/** Feeds varied traffic through the encoder, the noise and the decoder, and compares every served number with the truth. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { createSignedRoundLayout, MIN_PARTICIPANTS, planShareVariance, sumRows } from '@secagg/fixtures/noisy-round';
import { getMean } from '@secagg/sandbox/statistics';
import { type RewardObservation, type RewardSignal, type RoundLayout } from '@secagg/schema';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { addBounds } from '@secagg/schema/internal/layout/result-bounds';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { gaussianFrom, hashSeed, uniform, unsafeSeededRandom } from '@secagg/test-support/random';
import { planRound } from './recommended-round';

const KEY = 'm:general';
const CASES = 400;
/** Each case has this many kinds of request, which it repeats. */
const KINDS = 500;
const header = { aggregation_round: 1, cluster_hash: '0'.repeat(64), timestamp: '', participant_count: 6 };
const random = uniform(hashSeed('served signal'));
const normal = gaussianFrom(random);
const noise = unsafeSeededRandom('served signal');
const choose = <Value>(...values: Value[]): Value => values[Math.floor(random() * values.length)];

/** Draws a model that may be quiet, failing, stalling, cached or free. */
function drawTraffic(maxLatency: number, maxPrice: number): RewardObservation[] {
  const successRate = choose(1, 0.97, 0.8, 0.3, 0.02);
  const [median, spread] = [0.01 * (maxLatency / 0.08) ** random(), choose(0, 0.3, 1)];
  const [stalling, uncached, scored] = [choose(0, 0, 0.01, 0.1), choose(0, 0, 0.2), choose(0, 0.1, 1)];
  const [price, quality] = [maxPrice * choose(0, 0.2, 1) * 2 ** -random(), random()];
  return Array.from({ length: KINDS }, () => ({
    model: 'm',
    task: 'general',
    success: random() < successRate,
    latency_s: Math.min(maxLatency, median * Math.exp(spread * normal()) * (random() < stalling ? 200 : 1)),
    tokens: 1e6,
    cost_usd: Math.min(100, price * Math.exp(0.2 * normal()) * (random() < uncached ? 50 : 1)),
    ...(random() < scored && { quality: Number(random() < quality) }),
  }));
}

function computeTruth(
  requests: RewardObservation[],
  repetitions: number,
  hasHistograms: boolean,
): Required<RewardSignal> {
  const timed = requests.filter(({ success }) => success || !hasHistograms).flatMap(({ latency_s }) => latency_s ?? []);
  const median = Float64Array.from(timed).sort()[timed.length >> 1];
  return {
    total_samples: repetitions * requests.length,
    success_rate: getMean(requests.map(({ success }) => Number(success))),
    avg_latency: getMean(
      timed.map((latency) => (hasHistograms ? Math.min(latency, Math.max(8 * median, 1 / 16)) : latency)),
    ),
    quality_score: getMean(requests.flatMap(({ quality }) => quality ?? [])),
    cost_efficiency: getMean(requests.map(({ cost_usd = 0 }) => cost_usd / 1e6)),
  };
}

function planSignals(): { layout: RoundLayout; shareVariance: number } {
  const layout = createSignedRoundLayout([KEY], createSignedLayout({ input: 'signals' }));
  return { layout, shareVariance: planShareVariance(layout, MIN_PARTICIPANTS) };
}

describe.each([
  ['requests', planRound(['m'], 'one', 6, noise), 1000, 1],
  ['signals', planSignals(), 60, 50],
] as const)('with the input %s', (input, { layout: planned, shareVariance }, maxLatency, maxPrice) => {
  const layout = { ...planned, keys: [KEY] };
  const cases = Array.from({ length: CASES }, () => {
    const [requests, repetitions] = [drawTraffic(maxLatency, maxPrice), choose(1, 2, 4, 10, 30)];
    const rows = requests.map((request) => [request, repetitions] as const);
    const source = sumRows(layout, rows, 6 * shareVariance, noise);
    const decoded = addBounds(
      { ...decodeSums(layout, source.sums, { ...source, header }), privacy: { unit: 'request' } },
      layout,
    );
    const stored = JSON.parse(JSON.stringify(decoded)) as PublishedSignal;
    const round = { round: 1, timeMs: 0, participants: 6, layout, source };
    const served = serveSignal(stored, undefined, round);
    const truth = computeTruth(requests, repetitions, input === 'requests');
    return { stored, served, pooled: serveSignal(stored, [round]), truth, entry: served.signal.reward_signals[KEY] };
  });
  const isSubstitute = ({ served }: (typeof cases)[number]) => served.details[KEY].latency_withheld === true;
  const withEntry = cases.filter(({ entry }) => entry);

  describe.each(['total_samples', 'success_rate', 'avg_latency', 'quality_score', 'cost_efficiency'] as const)(
    'every %s in the signal',
    (measure) => {
      const numbers = withEntry
        .filter((run) => run.entry[measure] !== undefined && !(measure === 'avg_latency' && isSubstitute(run)))
        .map(({ served, entry, truth }) => ({
          ...readDisplayedValue(served, KEY, measure)!,
          served: entry[measure]!,
          truth: truth[measure],
        }));

      it('has a two-sided interval around it', () => {
        expect(numbers.length).toBeGreaterThan(CASES / 10);
        expect(
          numbers.filter(
            ({ low, served, high, isWithheld, is_range }) =>
              isWithheld || is_range || !(low <= served && served <= high && high < Infinity),
          ),
        ).toEqual([]);
      });

      it('has the truth in that interval in 92% of the cases', () =>
        expect(getMean(numbers.map(({ low, truth, high }) => Number(low <= truth && truth <= high)))).toBeGreaterThan(
          0.92,
        ));

      it('is never further from the truth than three margins', () => {
        const isFar = ({ low, served, high, truth }: (typeof numbers)[number]) =>
          Math.abs(served - truth) > 3 * Math.max(high - served, served - low);
        expect(numbers.filter(isFar)).toEqual([]);
      });
    },
  );

  it('has only substitutes that are pessimistic and documented', () => {
    const substitutes = withEntry.filter(isSubstitute);
    expect(substitutes.length).toBeGreaterThan(CASES / 20);
    expect(
      getMean(substitutes.map(({ entry, truth }) => Number(!(entry.avg_latency < truth.avg_latency)))),
    ).toBeGreaterThan(0.92);
    const isUpperEnd = ({ served, entry }: (typeof cases)[number]) =>
      input === 'signals' && entry.avg_latency === readDisplayedValue(served, KEY, 'avg_latency')?.high;
    const isFailing = ({ served, entry }: (typeof cases)[number]) =>
      entry.success_rate < 0.5 && entry.avg_latency === served.bounds?.latency_s;
    expect(substitutes.filter((run) => !isUpperEnd(run) && !isFailing(run))).toEqual([]);
  });

  it('loses no success rate that the signed result has', () => {
    for (const { stored, served, entry } of cases)
      expect((entry ?? served.without_latency?.[KEY])?.success_rate).toBe(
        stored.signal.reward_signals[KEY]?.success_rate,
      );
  });

  it('serves the same values if one round is pooled', () => {
    for (const { served, pooled } of cases) {
      expect(pooled.signal.reward_signals).toEqual(served.signal.reward_signals);
      expect(pooled.without_latency).toEqual(served.without_latency);
    }
  });
});
