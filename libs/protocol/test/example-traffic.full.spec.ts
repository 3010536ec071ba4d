/** Gives the aggregator classes the means of `examples/traffic.mjs`, and checks the errors in the README's "Limits". */
import { SignalAccumulator } from '@secagg/schema';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { type SecureAggregationOptions } from '../src';
import { createOwnersFleet, stoppedClock } from './support/owners-fleet';

const MODELS = {
  small: { success_rate: 0.9, quality_score: 0.6, avg_latency: 0.8, cost_efficiency: 0.4e-6 },
  large: { success_rate: 0.98, quality_score: 0.8, avg_latency: 4.5, cost_efficiency: 6e-6 },
  reasoning: { success_rate: 0.95, quality_score: 0.9, avg_latency: 40, cost_efficiency: 30e-6 },
};
const CHEAP = 'small:general';

function createSignal(requests: number) {
  const accumulator = new SignalAccumulator({ clock: stoppedClock });
  for (const [model, means] of Object.entries(MODELS)) {
    const { quality_score: quality, avg_latency: latency_s } = means;
    const request = { model, task: 'general', quality, latency_s, tokens: 1, cost_usd: means.cost_efficiency };
    for (let i = 0; i < requests; i++) accumulator.add({ ...request, success: i < requests * means.success_rate });
  }
  return accumulator.take();
}

async function aggregate(requestsPerRouter: number, options: Partial<SecureAggregationOptions> = {}) {
  const catalogue = Object.keys(MODELS).map((model) => `${model}:general`);
  const signal = createSignal(requestsPerRouter);
  const { outcome } = await createOwnersFleet('direct', { catalogue, ...options }).runRound(() => signal);
  if (!outcome.signal) throw new Error(`the round has no result: ${outcome.reason}`);
  // A value that is mostly noise retains its estimate and standard error in `noisy`.
  return { ...outcome, estimates: { ...outcome.details, ...outcome.noisy } };
}

describe('with 800 requests per router and model', () => {
  let result: Awaited<ReturnType<typeof aggregate>>;
  // The standard errors depend on noisy counts, so the noise is seeded.
  beforeAll(async () => void (result = await aggregate(800, { random: unsafeSeededRandom('example traffic') })));

  it.each(Object.entries(MODELS))('publishes the model %s, with estimates within their errors', (model, means) => {
    expect(result.signal.reward_signals[`${model}:general`]).toHaveProperty('quality_score');
    const { unclamped, standard_errors: errors } = result.estimates[`${model}:general`];
    for (const name of Object.keys(means) as (keyof typeof means)[])
      expect(Math.abs((unclamped[name] ?? NaN) - means[name])).toBeLessThan(6 * (errors[name] ?? NaN));
  });

  it("has the documented errors for the cheap model's latency and cost", () => {
    const { avg_latency, cost_efficiency = NaN } = result.estimates[CHEAP].standard_errors;
    expect(avg_latency).toBeCloseTo(0.34, 1);
    expect(cost_efficiency / 1.15e-6).toBeGreaterThan(0.85);
    expect(cost_efficiency / 1.15e-6).toBeLessThan(1.15);
  });
});

it("publishes the cheap model's latency if every router reaches the limit", async () => {
  const { signal, details } = await aggregate(2500);
  expect(details[CHEAP].latency_withheld).toBeUndefined();
  const error = signal.reward_signals[CHEAP].avg_latency - MODELS.small.avg_latency;
  expect(Math.abs(error)).toBeLessThan(6 * details[CHEAP].standard_errors.avg_latency);
});

it.each<[number, Partial<SecureAggregationOptions>]>([
  [2500, { privacy: { epsilon: 4 } }],
  [20_000, { owners: 'one' }],
])("publishes the cheap model's cost with %d requests and %j", async (requests, options) => {
  const { signal, details } = await aggregate(requests, options);
  expect(details[CHEAP].latency_withheld).toBeUndefined();
  const error = (signal.reward_signals[CHEAP].cost_efficiency ?? NaN) - MODELS.small.cost_efficiency;
  expect(Math.abs(error)).toBeLessThan(6 * (details[CHEAP].standard_errors.cost_efficiency ?? NaN));
});

it('has a budget for three rounds at epsilon 4', () => {
  const { keys } = createOwnersFleet('direct', { catalogue: [CHEAP], privacy: { epsilon: 4 } });
  const [policy] = keys.fleet.view.policy.clusters;
  expect(Math.floor(policy.budget_rho_units / policy.max_round_rho_units)).toBe(3);
});
