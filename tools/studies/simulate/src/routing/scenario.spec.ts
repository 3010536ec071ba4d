import { EPSILONS } from '../replay/report';
import { createSyntheticTrial, routingReport } from './scenario';

const options = { routers: 10, rounds: 2, requestsPerRouter: 20, worlds: 1, seed: 'test' };

it('generates the same trial from the same seed', () => {
  const { requests, outcomes } = createSyntheticTrial(5, options);
  expect(createSyntheticTrial(5, options).requests).toEqual(requests);
  expect(createSyntheticTrial(6, options).outcomes.truth).not.toEqual(outcomes.truth);
});

it('reports every policy and ranks pooled data above local data', () => {
  const { checked, regret, requests } = routingReport(options);
  expect(checked).toBe(true);
  expect(requests).toBe(10 * 2 * 20);
  const epsilons = Object.keys(regret.federated).map(Number);
  expect(epsilons.sort((a, b) => a - b)).toEqual([...EPSILONS]);
  for (const value of [regret.local, regret.pooled, ...Object.values(regret.federated)]) {
    expect(value).toBeGreaterThan(0);
    expect(value).toBeLessThan(0.5);
  }
  expect(regret.pooled).toBeLessThan(regret.local);
});
