import { rank, rankRequestSchema } from '../src';

/** Builds a prior with very little uncertainty about each mean. */
const makePrior = (success: number, seconds: number, usdPerToken: number) => {
  const known = (mean: number) => ({ mean, standard_deviation: 0, shape: 1, rate: 1 / mean });
  const beta = { alpha: 1000 * success, beta: 1000 * (1 - success) };
  return {
    state: 'usable',
    success: beta,
    quality: null,
    latency_s: known(seconds),
    cost_usd_per_token: known(usdPerToken),
  };
};
const priors = new Map([
  ['large:t', makePrior(0.92, 2, 1e-5)],
  ['small:t', makePrior(0.78, 1, 1e-6)],
]);
const rankByWorth = (worth: object, candidates = ['small', 'large']) =>
  rank(priors as never, rankRequestSchema.parse({ task: 't', candidates, worth }), Math.random);

it('selects the model with the best value after costs', () => {
  // The large model gains 14 successes per 100 requests and costs 0.9 cents more per request.
  expect(rankByWorth({ success_usd: 0.1 }).best).toBe('large');
  expect(rankByWorth({ success_usd: 0.05 }).best).toBe('small');
  // Short requests make the large model affordable, unless latency also has a price.
  expect(rankByWorth({ success_usd: 0.05, tokens: 100 }).best).toBe('large');
  expect(rankByWorth({ success_usd: 0.05, tokens: 100, second_usd: 0.01 }).best).toBe('small');
});

it('scores a model by its expected gain in dollars', () => {
  const [{ model, score }] = rankByWorth({ success_usd: 0.1, second_usd: 0.001, tokens: 2000 }).ranking;
  expect(model).toBe('small');
  expect(score).toBeCloseTo(0.1 * 0.78 - 0.001 * 1 - 2000 * 1e-6, 12);
});

it('substitutes the average of the other candidates for unknown values', () => {
  const { ranking } = rankByWorth({ success_usd: 0.1 }, ['small', 'large', 'new']);
  const [fresh, ...others] = [...ranking].sort((a) => (a.model === 'new' ? -1 : 1));
  expect(fresh.score).toBeCloseTo(0.1 * 0.5 - 1000 * 5.5e-6, 12);
  expect(others).toHaveLength(2);
});
