import { channel } from 'node:diagnostics_channel';
import { performance } from 'node:perf_hooks';
import { Registry } from 'prom-client';
import { addProcessMetrics } from './process-metrics';

const registry = new Registry();
let workMs = 0;
let clock: jest.SpyInstance;

beforeAll(() => {
  jest.useFakeTimers({ now: 0, doNotFake: ['performance'] });
  clock = jest.spyOn(performance, 'now').mockImplementation(() => Date.now());
  jest
    .spyOn(performance, 'eventLoopUtilization')
    .mockImplementation(() => ({ active: workMs, idle: 0, utilization: 0 }));
  addProcessMetrics(registry);
});
beforeEach(async () => {
  jest.advanceTimersByTime(5000);
  await registry.metrics();
});
afterAll(() => {
  jest.restoreAllMocks();
  jest.useRealTimers();
});

function block(ms: number): void {
  workMs += ms;
  jest.setSystemTime(Date.now() + ms);
}

const receive = (url: string): void => channel('http.server.request.start').publish({ request: { url } });

async function scrapeMs(): Promise<Record<string, number>> {
  const lines = (await registry.metrics()).matchAll(/^nodejs_eventloop_lag_(\w+)_seconds (\S+)$/gm);
  return Object.fromEntries([...lines].map(([, name, seconds]) => [name, Math.round(1000 * Number(seconds))]));
}

describe('in an idle process', () => {
  it('samples twice a second, even after a probe', () => {
    clock.mockClear();
    receive('/readyz');
    jest.advanceTimersByTime(10_000);
    expect(clock).toHaveBeenCalledTimes(20);
  });

  it('reports the same baseline as a 10 ms timer', async () => {
    jest.advanceTimersByTime(10_000);
    expect(await scrapeMs()).toEqual({ min: 10, max: 10, mean: 10, stddev: 0, p50: 10, p90: 10, p99: 10 });
  });

  it('reports a stall that ends between two samples', async () => {
    jest.advanceTimersByTime(10_100);
    block(60);
    expect(await scrapeMs()).toMatchObject({ max: 70, p99: 10 });
  });
});

describe.each([
  ['an idle process', '/readyz'],
  ['a busy process', '/v1/rank'],
])('when the monotonic clock of %s skips 200 days', (_process, url) => {
  it('reports the longest delay that fits in the histogram', async () => {
    receive(url);
    jest.setSystemTime(Date.now() + 200 * 86_400_000);
    jest.advanceTimersByTime(500);
    expect(Math.floor((await scrapeMs()).max / 86_400_000)).toBe(104);
  });
});

it('measures each of a burst of requests separately', async () => {
  for (let i = 0; i < 20; i++) {
    receive('/v1/rank');
    block(5);
    jest.advanceTimersByTime(10);
  }
  expect(await scrapeMs()).toMatchObject({ max: 15 });
});
