/** Checks tools/studies/routing.md, "Reaction to outages", with seeded traffic of two calls per second. */
import { indexPriors } from '@secagg/priors';
import { sampleNormal } from '@secagg/priors/internal/prior';
import { createPriors, Gateway, LATENCY_MS } from './gateway';

/** 0 means that neither requests nor reports name a caller. */
const CALLER_COUNTS = [0, 1, 2, 3, 50];
const listSeeds = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

function startGateway(seed: number, callers: number): Gateway {
  const gateway = new Gateway(seed, { hash: (text) => text });
  for (let i = 0; i < 30; i++) gateway.call(0, gateway.drawCaller(callers));
  return gateway;
}

/** Counts the calls that the failing model receives, other than probes, until no caller is routed to it. */
function countCallsUntilDropped(seed: number, callers: number, failureRate: number): number {
  const gateway = startGateway(seed, callers);
  const isDropped = () => gateway.getHealth()?.health !== 'healthy';
  let calls = 0;
  for (let i = 0; i < 200 && !isDropped(); i++) {
    const { best, reason } = gateway.call(failureRate, gateway.drawCaller(callers));
    if (best === 'first' && reason !== 'probe') calls += 1;
  }
  return isDropped() ? calls : Infinity;
}

describe.each(CALLER_COUNTS)('with %d callers', (callers) => {
  it('drops a dead model within 10 failed calls', () => {
    const counts = listSeeds(100).map((seed) => countCallsUntilDropped(seed, callers, 1));
    expect(Math.max(...counts)).toBeLessThanOrEqual(10);
  });

  it.each([
    ['a running', startGateway],
    ['a fresh', (seed: number) => new Gateway(seed, { hash: (text) => text })],
  ])('drops a silent model within 10 abandoned calls on %s node', (_, start) => {
    const counts = listSeeds(100).map((seed) => {
      const gateway = start(seed, callers);
      let calls = 0;
      for (let i = 0; i < 100; i++) {
        const caller = gateway.drawCaller(callers);
        const { best, reason } = gateway.route({ caller });
        if (best !== 'first' || reason === 'probe') continue;
        gateway.reportSilence(1500, { caller });
        calls += 1;
      }
      return calls;
    });
    expect(Math.max(...counts)).toBeLessThanOrEqual(10);
  });

  it('never drops a slow model whose slowest calls are abandoned', () => {
    const gateway = new Gateway(callers, { hash: (text) => text });
    let diverted = 0;
    for (let i = 0; i < 5000; i++) {
      const caller = gateway.drawCaller(callers);
      if (gateway.route({ caller }).best !== 'first') diverted += 1;
      // The median is 40 s, and 28% of the calls take longer than the callers' timeout of 60 s.
      const latencyMs = 40_000 * Math.exp(0.7 * sampleNormal(gateway.random));
      if (latencyMs > 30_000) gateway.reportSilence(30_000, { caller }, true);
      if (latencyMs > 60_000) gateway.reportSilence(60_000, { caller });
      else gateway.report('first', undefined, { caller, latencyMs, endedAtMs: (gateway.nowMs += latencyMs) });
    }
    expect(diverted).toBe(0);
  });

  it('returns traffic within 60 seconds of recovery after a restart', () => {
    const delays = listSeeds(30).map((seed) => {
      const gateway = new Gateway(seed, { hash: (text) => text });
      gateway.priors = indexPriors([...createPriors('first', 0.9), ...createPriors('second', 0.99)]);
      const call = (isDown: boolean): string => {
        const caller = gateway.drawCaller(callers);
        const { best } = gateway.route({ caller, default_model: 'first' });
        gateway.report(best, isDown && best === 'first' ? 'error' : undefined, { caller });
        return best;
      };
      for (let i = 0; i < seed ** 2; i++) call(true);
      return Array.from({ length: 300 }, () => call(false)).lastIndexOf('second') * LATENCY_MS;
    });
    expect(Math.max(...delays)).toBeLessThanOrEqual(60_000);
  });

  it('drops a model that fails 60% of calls within 40 calls', () => {
    const counts = listSeeds(500).map((seed) => countCallsUntilDropped(seed, callers, 0.6));
    // A lucky sequence of calls can hide the incident for longer, so this holds for 99.5% of trials and not for all.
    expect(counts.filter((count) => count > 40).length).toBeLessThanOrEqual(2);
    expect(Math.max(...counts)).toBeLessThanOrEqual(60);
  });

  it.each([
    [1, 0.03],
    [0.6, 0.05],
  ])('avoids a model with failure rate %d for 30 minutes', (failureRate, maxShare) => {
    const gateway = startGateway(1, callers);
    const calls = Array.from({ length: 1_800_000 / LATENCY_MS }, () =>
      gateway.call(failureRate, gateway.drawCaller(callers)),
    );
    expect(calls.filter(({ hasFailed }) => hasFailed).length / calls.length).toBeLessThan(maxShare);
  });

  it('returns traffic within 60 seconds of recovery', () => {
    const delays = listSeeds(100).map((seed) => {
      const gateway = startGateway(seed, callers);
      for (let i = 0; i < 100 + seed; i++) gateway.call(1, gateway.drawCaller(callers));
      const recoveredAtMs = gateway.nowMs;
      let lastDivertedMs = recoveredAtMs;
      for (let i = 0; i < 150; i++)
        if (gateway.call(0, gateway.drawCaller(callers)).best !== 'first') lastDivertedMs = gateway.nowMs;
      return lastDivertedMs - recoveredAtMs;
    });
    expect(Math.max(...delays)).toBeLessThanOrEqual(60_000);
  });
});

describe.each([0, 1, 3])('with 2%% failures and %d callers', (callers) => {
  it('drops the model less than once per 100,000 calls', () => {
    const gateway = new Gateway(7, { hash: (text) => text });
    let drops = 0;
    for (let i = 0; i < 500_000; i++) {
      const caller = gateway.drawCaller(callers);
      const hasFailed = gateway.random() < 0.02;
      gateway.report('first', hasFailed ? 'error' : undefined, { caller });
      if (hasFailed && gateway.route({ caller }).best !== 'first') drops += 1;
    }
    expect(drops).toBeLessThan(5);
  });
});

describe.each(['request', 'error', 'rate_limit', 'account', 'not_found'] as const)(
  'when all calls of one caller fail with cause %s',
  (cause) => {
    it('never takes the model away from the other callers', () => {
      const gateway = startGateway(3, 3);
      let diverted = 0;
      for (let i = 0; i < 5000; i++) {
        // The bad caller names the model, in bursts, and sends most of the traffic.
        gateway.report('first', cause, { caller: 'bad' }, Math.floor(gateway.random() ** 4 * 20));
        if (gateway.call(0.02, gateway.drawCaller(3)).best !== 'first') diverted += 1;
      }
      expect(diverted).toBe(0);
      expect(gateway.getHealth()).toMatchObject({ health: 'healthy', affected_callers: 1 });
    });

    it('does not delay the recovery from a real outage', () => {
      const gateway = startGateway(3, 3);
      for (let i = 0; i < 100; i++) gateway.call(1, gateway.drawCaller(3));
      for (const endMs = gateway.nowMs + 60_000; gateway.nowMs < endMs;) {
        gateway.route({ caller: 'bad' });
        gateway.report('first', cause, { caller: 'bad' }, 2);
        gateway.call(0, gateway.drawCaller(3));
      }
      expect(gateway.route({ caller: 'key-0' })).toMatchObject({ best: 'first', reason: 'ranked' });
    });
  },
);

describe.each([0.1, 0.3, 0.7])('when the default model permanently fails a share of %d', (failureRate) => {
  it('retries it with less than 5% of requests', () => {
    const gateway = new Gateway(1, { hash: (text) => text });
    gateway.priors = indexPriors([...createPriors('first', 1 - failureRate), ...createPriors('second', 0.99)]);
    let retries = 0;
    for (let i = 0; i < 20_000; i++) {
      const { best } = gateway.route({ default_model: 'first' });
      if (best === 'first') retries += 1;
      gateway.report(best, best === 'first' && gateway.random() < failureRate ? 'error' : undefined);
    }
    expect(retries).toBeGreaterThan(0);
    expect(retries).toBeLessThan(1000);
  });
});
