import { readDisplayedValue, readProfileValue } from '../layout/displayed-values';
import { decodeSums } from '../layout/decode';
import { accumulate } from '../layout/encode';
import { type RoundLayout } from '../layout/layout';
import { profileModels } from '../layout/model-profiles';
import { addRounds, type PoolableRound } from '../layout/pool-rounds';
import { presentResult } from '../layout/present-result';
import { buildSignedFields, createSignedLayout } from '../layout/signed-layout';
import { computeTotalErrors } from '../layout/total-errors';
import { SIGNED_MEASURES } from './measures';
import { QUANTITIES, type Quantity } from './quantities';

it.each<[string, (quantity: Quantity) => string]>([
  ['name', ({ name }) => name],
  ['heading', ({ heading }) => heading],
  ['title', ({ title }) => title],
  ['CSV heading', ({ csv }) => csv.heading],
  ['gauge', ({ gauge }) => gauge.name],
])('gives each quantity its own %s', (_, getLabel) => {
  expect(new Set(QUANTITIES.map(getLabel)).size).toBe(QUANTITIES.length);
});

describe('when a round has every measure', () => {
  const key = 'a:general';
  const signed = createSignedLayout({ measures: SIGNED_MEASURES, pairs: { models: ['a'], maxRequests: 1000 } });
  const layout: RoundLayout = {
    keys: [key],
    fields: buildSignedFields(signed),
    max_requests_per_router: 1000,
    max_participants: 1,
    word_bits: 48,
  };
  const requests = Array.from({ length: 1000 }, (_, i) => ({
    model: 'a',
    task: 'general',
    success: i % 10 > 0,
    latency_s: 1 + (i % 7),
    quality: 0.7,
    cost_usd: 0.001 * (1 + (i % 5)),
    tokens: 1000,
    output_tokens: 200,
  }));
  const { vector: sums } = accumulate(layout, requests);
  const header = { aggregation_round: 1, cluster_hash: '', participant_count: 1, timestamp: '' };
  const rounds: PoolableRound[] = [
    { round: 1, timeMs: 0, participants: 1, layout, source: { kind: 'sums', sums, noiseVariance: 0 } },
  ];
  const decoded = decodeSums(layout, sums, { noiseVariance: 0, header });
  const result = presentResult({ ...decoded, privacy: { unit: 'request' } }, rounds);

  it.each(QUANTITIES)('serves $name within its interval', ({ name }) => {
    const { value = NaN, low = NaN, high = NaN } = readDisplayedValue(result, key, name) ?? {};
    expect(value).toBeGreaterThanOrEqual(low);
    expect(value).toBeLessThanOrEqual(high);
  });

  it.each(QUANTITIES)("serves the same $name in the model's profile", ({ name }) => {
    const [profile] = profileModels(rounds, header);
    expect(readProfileValue(profile, name)?.value).toBe(readDisplayedValue(result, key, name)?.value ?? NaN);
  });

  it.each(QUANTITIES.filter(({ measure }) => measure))('has an error for comparing models by $name', ({ name }) => {
    expect(computeTotalErrors(result, layout, addRounds(rounds)).get(key)?.[name]).toBeGreaterThan(0);
  });
});
