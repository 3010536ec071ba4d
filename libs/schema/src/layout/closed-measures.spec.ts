/** A measure that stayed encrypted is absent from every result, and a clipped mean is only a lower bound. */
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { SignalAccumulator } from '../signal/accumulator';
import { type RewardObservation } from '../signal/observation';
import { parseRequestSignal } from '../signal/request-signal';
import { sumRequestSignal } from '../signal/totals';
import { readDisplayedValue } from './displayed-values';
import { accumulate } from './encode';
import { encodeRequestTotals } from './encode-totals';
import { type RoundLayout } from './layout';
import { listMeasureNotes } from './measure-notes';
import { profileModels } from './model-profiles';
import { profilePairs } from './pair-profiles';
import { addRounds, decodeTotals, type PoolableRound } from './pool-rounds';
import { locateGatedMeasures } from './presence';
import { presentResult } from './present-result';
import { addBounds } from './result-bounds';
import { estimateScoreBias } from './selection-bias';
import { buildSignedFields, createSignedLayout } from './signed-layout';

const KEY = 'a:general';
const HEADER = { aggregation_round: 1, cluster_hash: 'ab'.repeat(16), timestamp: '', participant_count: 6 };
/** About the noise of six routers at epsilon 0.5. */
const NOISE = 550_000;
const REQUEST = { model: 'a', task: 'general', success: true, latency_s: 2 };

function createLayout(input: 'requests' | 'signals', hasCounts = true): RoundLayout {
  const minimum = { routers: 3, requests: 400, ...(hasCounts && { measures: {} }) };
  const pairs = { models: ['a'], maxRequests: 20_000, minimum, quotas: true, maxScores: 250, countsClipping: true };
  const measures = ['success', 'latency', 'quality', 'cost', ...(input === 'requests' ? ['speed'] : [])];
  const signed = createSignedLayout({ input, measures, pairs });
  const limits = { max_requests_per_router: 20_000, max_requests_per_pair: 20_000, max_participants: 6, word_bits: 48 };
  return { keys: [KEY], fields: buildSignedFields(signed), pair_minimum: signed.pairs?.minimum, ...limits };
}

function toRound(layout: RoundLayout, sums: Float64Array, closed: string[] = []): PoolableRound {
  for (const { name, offsets } of locateGatedMeasures(layout.fields))
    if (closed.includes(name)) for (const offset of offsets) sums[offset] = 0;
  return { round: 1, timeMs: 0, participants: 6, layout, source: { kind: 'sums', sums, noiseVariance: NOISE ** 2 } };
}

function serve(rounds: PoolableRound[]) {
  const [{ layout }] = rounds;
  const decoded = { ...decodeTotals(layout, addRounds(rounds), HEADER), privacy: { unit: 'request' } };
  return presentResult(addBounds(decoded, layout), rounds);
}

describe('a measure that some rounds left encrypted', () => {
  const layout = createLayout('requests');
  /** Four routers each report 2,000 requests and 250 scores. */
  function createRound(closed: string[], terms = layout): PoolableRound {
    const values = { tokens: 1000, cost_usd: 0.004, output_tokens: 300 };
    const rows = Array.from({ length: 2000 }, (_, i) => ({ ...REQUEST, ...values, ...(i < 250 && { quality: 0.9 }) }));
    return toRound(
      terms,
      accumulate(terms, rows).vector.map((units) => 4 * units),
      closed,
    );
  }
  const [open, closed] = [createRound([]), createRound(['quality', 'cost', 'speed'])];
  const QUANTITIES = ['quality_score', 'cost_efficiency', 'speed_p50'] as const;
  const read = (rounds: PoolableRound[]) => QUANTITIES.map((name) => readDisplayedValue(serve(rounds), KEY, name));

  it('is absent with its own reason if all of them did', () => {
    const result = serve([closed, closed]);
    expect(result.withheld).toEqual(QUANTITIES.map((measure) => ({ key: KEY, measure, reason: 'few_suppliers' })));
    expect(read([closed, closed])).toEqual([undefined, undefined, undefined]);
    expect(listMeasureNotes(result)).toEqual([
      'Not decrypted, because fewer than two routers supplied enough values: the quality of a:general; the cost of ' +
        'a:general; the speed of a:general.',
    ]);
  });

  it('has the value and the interval of the other rounds', () => {
    const expected = read([open]).map((shown) =>
      expect.objectContaining({
        value: expect.closeTo(shown?.value ?? NaN, shown!.value > 1 ? 4 : 7),
        low: expect.closeTo(shown?.low ?? NaN, 7),
      }),
    );
    expect(read([closed, open, closed])).toEqual(expected);
    expect(serve([closed, open, closed]).signal.reward_signals[KEY].total_samples).toBe(24_000);
    expect(profileModels([closed, open], HEADER)[0].estimates?.quality_score.value).toBeCloseTo(0.9, 5);
  });

  it('states how many rounds it covers', () => {
    const rounds = [createRound(['cost']), open, open];
    const pairs = profilePairs(serve(rounds), rounds, HEADER);
    expect(pairs[KEY]).toMatchObject({ rounds: 3, measure_rounds: { cost: 2 } });
    expect(listMeasureNotes({ ...serve(rounds), pooled: { pairs } })).toEqual([
      'Only some rounds decrypted the cost of a:general.',
    ]);
  });

  it('is pooled with the rounds from before the minimum', () => {
    const earlier = createRound([], createLayout('requests', false));
    for (const rounds of [
      [closed, earlier],
      [earlier, closed],
    ]) {
      expect(read(rounds)[0]?.value).toBeCloseTo(0.9, 5);
      expect(serve(rounds).signal.reward_signals[KEY].total_samples).toBe(16_000);
    }
  });
});

// A perfect score is the worst case, because its mean is furthest from the centre and has no sampling error.
describe.each([-2, -1, 0, 1])('a count of scores that is %i deviations from the threshold', (offset) => {
  const layout = createLayout('requests');
  const [sum, count] = ['quality', 'quality_samples'].map((name) =>
    layout.fields.findIndex((field) => field.name === name),
  );
  const threshold = 250 * layout.fields[count].scale + 4 * NOISE;
  const units = threshold + offset * NOISE;
  const base = accumulate(layout, Array(5000).fill(REQUEST)).vector;
  const gaussian = gaussianFrom(uniform(offset + 3));

  function drawOpenRound(): PoolableRound {
    const sums = base.slice();
    while (sums[count] <= threshold) sums[count] = Math.round(units + NOISE * gaussian());
    sums[sum] = Math.round((units / layout.fields[count].scale) * layout.fields[sum].centre_units + NOISE * gaussian());
    return toRound(layout, sums, ['cost', 'speed']);
  }

  it.each([1, 7, 30])('has honest intervals over %i open rounds', (length) => {
    const intervals = Array.from({ length: 150 }, () =>
      readDisplayedValue(serve(Array.from({ length }, drawOpenRound)), KEY, 'quality_score'),
    );
    expect(intervals.filter((shown) => shown?.high === 1).length).toBeGreaterThanOrEqual(0.93 * 150);
  });

  it('estimates the bias to within 0.6 deviations', () => {
    const errors = Array.from({ length: 2000 }, drawOpenRound).map(
      ({ source }) => source.sums[count] - estimateScoreBias(layout, source, 0) - units,
    );
    expect(Math.abs(errors.reduce((a, b) => a + b) / 2000)).toBeLessThan(0.6 * NOISE);
  });
});

describe('signals with clipped values', () => {
  const layout = createLayout('signals');
  function serveSignal(describe: (i: number) => Partial<RewardObservation>, rounds = 1) {
    const accumulator = new SignalAccumulator();
    for (let i = 0; i < 12_000; i++) accumulator.add({ ...REQUEST, tokens: 1000, cost_usd: 0.02, ...describe(i) });
    const signal = parseRequestSignal({ ...accumulator.take(), cluster_hash: 'ab'.repeat(32) });
    const round = toRound(layout, encodeRequestTotals(layout, sumRequestSignal(signal), undefined), ['quality']);
    return { result: serve(Array(rounds).fill(round)), round };
  }
  const { result, round } = serveSignal((i) => ({ latency_s: i % 2 ? 10 : 230, cost_usd: i % 4 ? 0.02 : 0.6 }));

  it('have only lower bounds', () => {
    const [latency, cost] = (['avg_latency', 'cost_efficiency'] as const).map((name) =>
      readDisplayedValue(result, KEY, name),
    );
    expect(latency).toMatchObject({ low: expect.closeTo(35, 0), high: Infinity });
    expect(cost).toMatchObject({ low: expect.closeTo(40e-6, 5), high: Infinity });
    expect(result.signal.reward_signals).toEqual({});
    expect(result.without_latency).toEqual({ [KEY]: { success_rate: 1, total_samples: 12_000 } });
    expect(result.withheld.filter(({ reason }) => reason === 'lower_bound')).toHaveLength(2);
    expect(profileModels([round], HEADER)[0].estimates).toMatchObject({
      avg_latency: { high: null },
      cost_efficiency: { high: null },
    });
  });

  it('name the options that raise the bounds', () => {
    expect(listMeasureNotes(result).slice(1)).toEqual([
      expect.stringMatching(
        /^The latency of a:general is only a lower bound.* about 50% .*--max-latency-s.*latencyBoundSeconds/,
      ),
      expect.stringMatching(/^The cost of a:general .* about 25% .*--max-usd-per-million-tokens.*costBoundUsdPerToken/),
    ]);
  });

  it('retain their means while the clipped share is within the noise', () => {
    const isClipped = (rounds: number) =>
      serveSignal((i) => ({ latency_s: i < 150 ? 230 : 10 }), rounds).result.details[KEY].clipped;
    expect(isClipped(1)).toBeUndefined();
    expect(isClipped(7)).toEqual({ avg_latency: expect.objectContaining({ share: expect.closeTo(150 / 12_000, 4) }) });
  });
});
