import { decodeSums } from './decode';
import { readDisplayedValue } from './displayed-values';
import { accumulate } from './encode';
import { type RoundLayout } from './layout';
import { profileModels } from './model-profiles';
import { type PoolableRound } from './pool-rounds';
import { presentResult } from './present-result';
import { buildSignedFields, createSignedLayout } from './signed-layout';

const KEY = 'm:t';
const fields = buildSignedFields(createSignedLayout());
const layout = { keys: [KEY], fields, max_requests_per_router: 5000 } as RoundLayout;
const header = { aggregation_round: 1, cluster_hash: '', timestamp: '', participant_count: 6 } as never;

/** Has 4,000 requests, of which 400 have a score. The scores are 0 and 1, with a mean of 0.5. */
function createRound(noiseVariance: number) {
  const rows = Array.from({ length: 4000 }, (_, i) => ({
    model: 'm',
    task: 't',
    success: true,
    latency_s: 1,
    ...(i < 400 && { quality: i % 2 }),
  }));
  const { vector: sums } = accumulate(layout, rows);
  const round: PoolableRound = {
    round: 1,
    timeMs: 0,
    participants: 6,
    layout,
    source: { kind: 'sums', sums, noiseVariance },
  };
  return { round, decoded: { ...decodeSums(layout, sums, { noiseVariance, header }), privacy: { unit: 'request' } } };
}

describe('the interval of quality', () => {
  const samplingError = Math.sqrt((0.5 * 0.5) / 400);

  it.each([0, 1e11])('adds the sampling error of the scores to a noise variance of %d', (noiseVariance) => {
    const { round, decoded } = createRound(noiseVariance);
    const served = presentResult(decoded, [round]);
    const { standard_errors: errors } = decoded.details[KEY];
    const expected = Math.hypot(errors.quality_score ?? NaN, samplingError);
    expect(served.details[KEY]).toMatchObject({
      quality_samples: 400,
      standard_errors: { quality_score: errors.quality_score },
    });
    expect(readDisplayedValue(served, KEY, 'quality_score')?.high).toBeCloseTo(0.5 + 2 * expected, 6);
  });

  it("uses the scores of all rounds in a model's profile", () => {
    const { round } = createRound(0);
    const [{ estimates }] = profileModels([round, round, round, round], header);
    expect(estimates?.quality_score.error).toBeCloseTo(samplingError / 2, 6);
  });
});
