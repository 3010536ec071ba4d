/** The audited round of the recommended fleet, with routers that send precomputed signals. */
import { runClassesRound } from '../support/classes-round';
import { HONEST, testRecommendedRound } from '../support/recommended-round';
import { SHARED_MODELS } from '../support/uneven-traffic';

jest.setTimeout(600_000);

describe('with --input signals', () => {
  const getResult = testRecommendedRound('signals');

  it('publishes the same values as the aggregator classes', () => {
    const result = getResult();
    const classes = runClassesRound(HONEST.length);
    for (const { withheld } of [result, classes])
      expect(withheld).toContainEqual({ key: 'lone:general', reason: 'few_routers' });
    for (const key of SHARED_MODELS.map((model) => `${model}:general`))
      for (const name of ['total_samples', 'success_rate', 'avg_latency'] as const) {
        const [ours, theirs] = [result, classes].map(({ signal }) => signal.reward_signals[key][name]);
        const error = Math.hypot(...[result, classes].map(({ details }) => details[key].standard_errors[name]));
        expect(Math.abs(ours - theirs)).toBeLessThan(6 * error);
      }
  });
});
