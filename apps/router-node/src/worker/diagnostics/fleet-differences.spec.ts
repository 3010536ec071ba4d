import { type RewardObservation } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { createLayout, createRows, PAIRS, sumRound } from '../../../test/support/summed-rounds';
import { listUsedPairs } from '../../store/observations/claims/contributed-pairs';
import { checkAgainstFleet } from './fleet-differences';

const TRIALS = 300;
/** The approximate noise on a count with six routers at epsilon 0.5. */
const NOISE_REQUESTS = 31;

describe.each(['requests', 'signals'] as const)('with noisy sums of %s', (input) => {
  const layout = createLayout({ input, pairs: PAIRS });

  function listWarnings(own: RewardObservation[], others: RewardObservation[], period = own): string[] {
    const gaussian = gaussianFrom(uniform(1));
    const noise = NOISE_REQUESTS * layout.fields[0].scale;
    const pairs = listUsedPairs(layout, accumulate(layout, own).vector, accumulate(layout, period).vector);
    const round = sumRound(layout, [...own, ...others]);
    return Array.from({ length: TRIALS }).flatMap(() => {
      const sums = Float64Array.from(round.source.sums, (sum) => sum + noise * gaussian());
      const source = { kind: 'sums', layout, sums, noiseVariance: noise ** 2 } as const;
      return checkAgainstFleet([{ ...round, source }], { get: () => pairs }).map(({ detail }) => detail);
    });
  }

  describe.each([
    ['mean latency', { latency_s: 3000 }],
    ['mean cost', { cost_usd: 0.2 }],
    ['success rate', { success: false }],
  ])('when one router has a wrong %s', (label, mistake) => {
    it('warns that router in every round', () => {
      const warnings = listWarnings(createRows(100, mistake), createRows(4000));
      expect(warnings.filter((detail) => detail.includes(`${label} of m:general`))).toHaveLength(TRIALS);
    });

    it('does not warn another router', () => {
      expect(listWarnings(createRows(800), [...createRows(3200), ...createRows(800, mistake)])).toEqual([]);
    });

    it.each([
      [99, 4000],
      [800, 0],
    ])('does not compare %d requests with %d others', (own, others) => {
      expect(listWarnings(createRows(own, mistake), createRows(others))).toEqual([]);
    });
  });

  it.each([100, 200, 1000, 4000])('does not mistake the noise on %d requests for a difference', (others) => {
    expect(listWarnings(createRows(800, { latency_s: 10 }), createRows(others, { latency_s: 0.5 }))).toEqual([]);
  });

  it('does not warn again if a later round carries the corrected mistake', () => {
    const span = [...createRows(2000, { success: false }), ...createRows(100)];
    expect(listWarnings(span, createRows(4000))).not.toEqual([]);
    expect(listWarnings(span, createRows(4000), createRows(100))).toEqual([]);
  });

  it('does not warn if a dominant router reports almost zero', () => {
    const others = [...createRows(50_000, { latency_s: 0.003, cost_usd: 0 }), ...createRows(300)];
    expect(listWarnings(createRows(800), others)).toEqual([]);
  });
});
