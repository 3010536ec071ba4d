import { RoutingPipeline } from '@secagg/routing';
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { uniform } from '@secagg/test-support/random';
import { RegretMeter } from './regret-meter';
import { EPSILONS, runPolicy } from './run-policy';
import { routingReport } from './scenario';

const workload = generateWorkload(uniform(1), 400);
const options = { routers: 40, rounds: 6, requests: 1000, successWorthUsd: 0.1, seed: 'test', drawNoise: true };

it('reports the regret of every policy after checked rounds', () => {
  const { checked, regret, requests } = routingReport({ routers: 5, rounds: 1, requests: 20, worlds: 1, seed: 'test' });
  expect({ checked, requests }).toEqual({ checked: true, requests: 100 });
  expect(Object.keys(regret.federated).sort()).toEqual(EPSILONS.map(String));
  for (const value of [regret.local, regret.pooled, ...Object.values(regret.federated)]) {
    expect(value).toBeGreaterThan(0);
    expect(value).toBeLessThan(0.5);
  }
});

it("routes with the product's pipeline", () => {
  const decide = jest.spyOn(RoutingPipeline.prototype, 'decide');
  runPolicy(workload, { ...options, rounds: 1 }, 'local', 'trial');
  expect(decide).toHaveBeenCalled();
  decide.mockRestore();
});

it('finds that sharing lowers the regret', () => {
  const [local, federated, pooled] = (['local', 8, 'pooled'] as const).map((learning) =>
    runPolicy(workload, options, learning, 'trial'),
  );
  expect(pooled.all).toBeLessThan(local.all);
  expect(federated.secondHalf).toBeLessThan(local.secondHalf);
  expect(pooled.late).toBeLessThan(local.late);
});

it('routes for the value of an answer that the regret assumes', () => {
  const [low, high] = [0.001, 1].map(
    (successWorthUsd) =>
      runPolicy(workload, { ...options, routers: 10, successWorthUsd }, 'pooled', 'trial').costPer1000Usd,
  );
  expect(low).toBeLessThan(high / 2);
});

it('measures regret against the best model for the task, net of cost', () => {
  const prompt = { task: 't', inputTokens: 1, outputTokens: [1, 1], correct: [1, 0.5], costUsd: [0.025, 0] };
  const meter = new RegretMeter({ models: workload.models.slice(0, 2), traffic: [prompt], test: [] }, 0.1, 1);
  meter.add(prompt, 0, 1, 0);
  meter.add(prompt, 1, 0, 1);
  expect(meter.summarise()).toEqual({ all: 0.125, late: 0.25, secondHalf: 0.25, success: 0.75, costPer1000Usd: 12.5 });
});
