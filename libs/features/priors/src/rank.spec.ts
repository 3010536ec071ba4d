import { uniform } from '@secagg/test-support/random';
import { indexPriors, type Prior, rank, rankRequestSchema } from '.';
import { drawnFrom } from './combine';

const prior = (model: string, alpha: number, beta: number, exploration?: number): Prior => ({
  model,
  task: 't',
  state: 'usable',
  listed: true,
  success: { alpha, beta },
  ...(exploration === undefined ? {} : { draw: drawnFrom({ alpha, beta }, exploration) }),
  latency_s: null,
  cost_usd_per_token: null,
  quality: null,
  mass: alpha + beta - 2,
  own_requests: 0,
  rounds: 1,
  rounds_withheld: 0,
  requests_per_round: null,
  newest_round_time: null,
});
const request = rankRequestSchema.parse({ task: 't', candidates: ['good', 'bad'], exploration: 'thompson' });

/** Counts how often the worse model is selected in 2,000 draws. */
function countWorseChoices(exploration?: number): number {
  const priors = indexPriors([prior('good', 14, 6, exploration), prior('bad', 10, 10, exploration)]);
  const next = uniform(1);
  return Array.from({ length: 2000 }, () => rank(priors, request, next).best).filter((best) => best === 'bad').length;
}

it('selects the worse model less often as exploration decreases', () => {
  const [full, half, none] = [countWorseChoices(), countWorseChoices(0.5), countWorseChoices(0)];
  expect(countWorseChoices(1)).toBe(full);
  expect(full).toBeGreaterThan(150);
  expect(half).toBeLessThan(full / 2);
  expect(half).toBeGreaterThan(0);
  expect(none).toBe(0);
});

it('scales the sampling variance by exploration and removes shared uncertainty', () => {
  const variance = ({ alpha, beta }: { alpha: number; beta: number }) =>
    (alpha * beta) / (alpha + beta) ** 2 / (alpha + beta + 1);
  const posterior = { alpha: 6, beta: 2 };
  expect(variance(drawnFrom(posterior, 0.5)) / variance(posterior)).toBeCloseTo(0.25, 12);
  expect(variance(drawnFrom(posterior, 0.5, { correlation: 0.6 })) / variance(posterior)).toBeCloseTo(0.1, 12);
});
