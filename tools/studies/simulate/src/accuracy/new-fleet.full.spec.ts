import { uniform } from '@secagg/test-support/random';
import { generateTraffic } from './heavy-tails';
import { measureNewFleet } from './new-fleet';

const traffic = generateTraffic(uniform(1)).filter(({ task }) => task === 'code');
const measure = (requests: number) =>
  measureNewFleet(traffic, { routers: 6, requests, repetitions: 20, seed: 'spec' }).methods;

describe('a new fleet of six routers with 4,800 requests per pair', () => {
  const { requests, signals, trusted_curator: curator } = measure(4800);

  it.each([
    ['latency', requests.latency_error_percent?.p90, 12],
    ['cost', requests.cost_error_percent?.p90, 4],
    ['p50', requests.latency_p50_error_percent?.median, 8],
    ['p95', requests.latency_p95_error_percent?.median, 18],
    ['success', requests.success_error_points, 0.4],
    ['latency from signals', signals.bounded_latency_error_s?.median, 0.28],
  ])('meets the target for %s', (_, error, target) => {
    expect(error).toBeLessThan(target);
  });

  it('states errors that cover 90% of the latencies', () => {
    expect(requests.latency_within_two_errors_percent).toBeGreaterThan(90);
  });

  it('has more noise than a trusted curator', () => {
    expect(Number(requests.count_error) / Number(curator.count_error)).toBeGreaterThan(1.2);
  });
});

it('counts a withheld value as an error of 100%', () => {
  expect(measure(1).requests.latency_error_percent?.median).toBeCloseTo(100);
});
