/** Compares the weighted totals of two strata with values that are computed by hand. */
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { addStrata, computeCommonMix, type Stratum } from './common-mix';

/** Both fields count whole requests. */
const fields = defaultFields({})
  .filter(({ name }) => name === 'samples' || name === 'successes')
  .map((field) => ({ ...field, scale: 1, centre_units: 0 }));

type Counts = readonly [requests: number, successes: number];

function createStratum(task: string, own: Counts, others: Counts, noiseVariance: number): Stratum {
  const stratum = { round: 1, task, own: Float64Array.from(own), others: Float64Array.from(others), noiseVariance };
  return stratum;
}

const strata = [createStratum('chat', [600, 540], [200, 160], 4), createStratum('code', [400, 200], [1200, 720], 9)];

describe('addStrata', () => {
  it('multiplies the noise variance by the square of each weight', () =>
    expect(addStrata(strata, 'others', [3, 0.5])).toEqual({
      sums: Float64Array.of(600 + 600, 480 + 360),
      noiseVariance: 9 * 4 + 0.25 * 9,
    }));

  it("adds no noise to the gateway's own totals", () =>
    expect(addStrata(strata, 'own')).toEqual({ sums: Float64Array.of(1000, 740), noiseVariance: 0 }));
});

// The strata count as 600 · 200 / 800 = 150 and 400 · 1200 / 1600 = 300 requests, so their mix is one to two.
describe('computeCommonMix', () => {
  const mix = computeCommonMix(strata, fields, 'successes');

  it("weights the gateway's strata by the share of the other members", () => {
    // The weights 1/4 and 3/4 have the mean (150/4 + 300 · 3/4) / 450 = 7/12, and become 3/7 and 9/7.
    expect(mix?.own.sums).toEqual(Float64Array.of(771, 489));
  });

  it("weights the other members' strata and noise by the gateway's share", () => {
    // The weights 3/4 and 1/4 have the mean (150 · 3/4 + 300/4) / 450 = 5/12, and become 1.8 and 0.6.
    expect(mix?.others.sums).toEqual(Float64Array.of(1080, 720));
    expect(mix?.others.noiseVariance).toBeCloseTo(3.24 * 4 + 0.36 * 9, 9);
  });

  it("reports the error that noisy weights add to the gateway's mean", () => {
    // The gateway's mean is 19/30. Its strata have 160 successes more and 160/3 fewer than that mean predicts.
    const errors = [(2 * 160) / (800 * 450), (3 * (160 / 3)) / (1600 * 450)];
    expect(mix?.weightError).toBeCloseTo(Math.hypot(...errors), 12);
  });

  it('divides a small stratum by 30 standard errors of its requests', () => {
    // The divisors are 300 and 1,600, so the strata count as 4 and 300 requests, with the weights 1/5 and 1/4.
    const small = createStratum('chat', [60, 60], [20, 20], 100);
    const meanWeight = (4 / 5 + 300 / 4) / 304;
    expect(computeCommonMix([small, strata[1]], fields, 'successes')?.others.noiseVariance).toBeCloseTo(
      (100 / 25 + 9 / 16) / meanWeight ** 2,
      9,
    );
  });
});
