import { indexPriors } from '@secagg/priors';
import { type CallOutcome } from '../src';
import { condenseOutcomes } from '../src/health/outcomes';
import { createPriors, Gateway } from './gateway';

let gateway: Gateway;
beforeEach(() => {
  gateway = new Gateway();
  gateway.route();
});

const repeat = <T>(count: number, value: T): T[] => Array.from({ length: count }, () => value);
const failAt = (endedAtMs: number): CallOutcome => ({ model: 'first', failure: 'error', latencyMs: 100, endedAtMs });
const countOutageFailures = () => gateway.outageFailures.reduce((sum, { count }) => sum + count, 0);

describe('when a model is unhealthy', () => {
  beforeEach(() => {
    gateway.report('first', 'error', {}, 5);
    for (let request = 0; request < 3; request++) gateway.route();
  });

  it('avoids it for other tasks and lists it last', () => {
    expect(gateway.route({ task: 'writing' })).toMatchObject({
      best: 'second',
      reason: 'ranked',
      fallbacks: ['third', 'first'],
      ranking: [{ health: 'healthy' }, { health: 'healthy' }, { health: 'unhealthy' }],
    });
  });

  it('gives a due probe to exactly one request', () => {
    gateway.nowMs += 5000;
    expect([gateway.route().reason, gateway.route().reason]).toEqual(['probe', 'ranked']);
  });

  it('probes with only one request in four at a quiet gateway', () => {
    const reasons = repeat(8, 30_000).map((pauseMs) => {
      gateway.nowMs += pauseMs;
      return gateway.route().reason;
    });
    expect(reasons).toEqual(['probe', 'ranked', 'ranked', 'ranked', 'probe', 'ranked', 'ranked', 'ranked']);
  });

  it('probes it even though the failures have lowered its rank', () => {
    gateway.priors = indexPriors([...createPriors('first', 0.5), ...createPriors('second', 0.95)]);
    gateway.nowMs += 5000;
    expect(gateway.route()).toMatchObject({ best: 'first', reason: 'probe' });
  });

  it('does not spend a probe on a shadow request', () => {
    gateway.nowMs += 5000;
    expect(gateway.route({ taken: 'second' })).toMatchObject({ best: 'second', agrees: true });
    expect(gateway.route().reason).toBe('probe');
  });

  it('still probes after the clock is set back', () => {
    gateway.nowMs -= 3_600_000;
    gateway.route();
    gateway.nowMs += 5000;
    expect(gateway.route().reason).toBe('probe');
  });

  it('recovers and detects the next outage after the clock is set back', () => {
    gateway.nowMs -= 3_600_000;
    gateway.report('first', undefined, {}, 70);
    expect(gateway.getHealth()?.health).toBe('healthy');
    gateway.nowMs -= 3_600_000;
    gateway.report('first', 'error', {}, 6);
    expect(gateway.getHealth()?.health).toBe('unhealthy');
  });

  it('ignores successes that started before the incident', () => {
    gateway.report('first', undefined, { latencyMs: 60_000 }, 8);
    gateway.report('first', undefined, { endedAtMs: gateway.nowMs - 30_000 }, 8);
    expect(gateway.route({ taken: 'first' }).best).toBe('second');
  });

  it('ignores timeouts from the incident that arrive after recovery', () => {
    gateway.report('first', undefined, {}, 5);
    gateway.report('first', 'error', { latencyMs: 60_000 }, 20);
    expect(gateway.getHealth()?.health).toBe('healthy');
  });

  it('needs more successes to recover from a relapse', () => {
    gateway.report('first', undefined, {}, 5);
    gateway.report('first', 'error', {}, 5);
    gateway.report('first', undefined, {}, 14);
    expect(gateway.getHealth()?.health).toBe('probing');
    gateway.report('first', undefined);
    expect(gateway.getHealth()).toMatchObject({ health: 'healthy', incidents: 2 });
  });

  it('forgets the incident after ten minutes without reports', () => {
    gateway.nowMs += 600_000;
    expect(gateway.getHealth()?.health).toBe('healthy');
  });

  it('releases the failures of the outage only after recovery', () => {
    gateway.report('first', 'error', {}, 20);
    gateway.report('first', 'account', { isInPriors: false }, 3);
    expect(gateway.outageFailures).toEqual([]);
    gateway.report('first', undefined, {}, 5);
    expect(gateway.outageFailures).toMatchObject([{ model: 'first', task: 'code', count: 25, sum: 12.5 }]);
  });

  it('counts the failures that have no latency separately', () => {
    gateway.report('first', 'error', { latencyMs: undefined }, 20);
    gateway.report('first', undefined, {}, 5);
    expect(gateway.outageFailures).toMatchObject([{ count: 25, untimed: 20, sum: 2.5 }]);
  });
});

describe('when a model that routing did not use fails', () => {
  beforeEach(() => gateway.report('third', 'error', {}, 10));

  it('sends it no probes', () => {
    gateway.nowMs += 60_000;
    expect(gateway.route().best).toBe('first');
  });

  it('leaves its failures in the priors', () => {
    gateway.report('third', undefined, {}, 5);
    expect([gateway.getHealth('third')?.health, gateway.outageFailures]).toEqual(['healthy', []]);
  });
});

describe('when every candidate is unhealthy', () => {
  it('returns the one that fails least', () => {
    gateway.report('second', 'error', {}, 4);
    gateway.report('second', undefined);
    gateway.report('second', 'error', {}, 3);
    gateway.report('first', 'error', {}, 5);
    const answer = gateway.route({ candidates: ['first', 'second'] });
    expect(answer).toMatchObject({ best: 'second', reason: 'least_bad', fallbacks: ['first'] });
  });
});

describe('when a model normally fails 30% of calls', () => {
  beforeEach(() => (gateway.priors = indexPriors(createPriors('first', 0.7))));

  it('stays healthy at that rate', () => {
    for (let i = 0; i < 10_000; i++) gateway.report('first', gateway.random() < 0.3 ? 'error' : undefined);
    expect(gateway.getHealth()?.incidents).toBe(0);
  });

  it('is still dropped after ten consecutive failures', () => {
    gateway.report('first', 'error', {}, 10);
    expect(gateway.getHealth()?.health).toBe('unhealthy');
  });
});

it('opens after five failures although the fleet claims that most calls fail', () => {
  const [[claimed], [own]] = [createPriors('first', 0.1), createPriors('first', 0.99)];
  gateway.priors = indexPriors([{ ...claimed, own }]);
  gateway.report('first', 'error', {}, 5);
  expect(gateway.getHealth()?.health).toBe('unhealthy');
});

describe('late and replayed reports', () => {
  it.each([undefined, 'key'])('lets newer successes outweigh late failures (caller: %s)', (caller) => {
    const burstMs = gateway.nowMs;
    gateway.report('first', undefined, { caller }, 20);
    gateway.pipeline.record(repeat(6, { ...failAt(burstMs), caller }), gateway.context);
    expect(gateway.route({ caller }).best).toBe('first');
  });

  it('ignores reports older than five minutes', () => {
    gateway.pipeline.record(repeat(50, failAt(gateway.nowMs - 301_000)), gateway.context);
    expect(gateway.pipeline.getStatus(gateway.nowMs)).toMatchObject({ models: [], late_reports: 50 });
  });

  it('counts a report with an id once', () => {
    gateway.report('first', 'account', { id: 'call-1' }, 50);
    expect(gateway.getHealth()).toMatchObject({ health: 'healthy', recent_failures: 1 });
  });

  it('recovers after failures that were dated in the future', () => {
    gateway.pipeline.record(repeat(5, failAt(gateway.nowMs + 3_600_000)), gateway.context);
    gateway.report('first', undefined, {}, 5);
    expect(gateway.getHealth()).toMatchObject({ health: 'healthy', incidents: 1 });
  });

  it.each([0.05, 0.4, 0.8])('accepts imported history that ends with its %d share of failures', (share) => {
    const history = Array.from({ length: 1000 }, (_, i) => ({
      model: 'new',
      task: 'code',
      latencyMs: 1000,
      failure: i >= 1000 * (1 - share) ? ('error' as const) : undefined,
    }));
    gateway.pipeline.record(condenseOutcomes(history), gateway.context);
    expect(gateway.getHealth('new')?.incidents).toBe(0);
  });
});

describe('callers', () => {
  it('never applies rejected requests to other callers', () => {
    for (const caller of ['a', 'b', 'c', undefined]) gateway.report('first', 'request', { caller }, 5);
    const choices = ['c', 'd', undefined].map((caller) => gateway.route({ caller }).best);
    expect(choices).toEqual(['second', 'first', 'first']);
  });

  it("applies the only caller's outage to requests without a caller", () => {
    gateway.report('first', 'error', { caller: 'a' }, 5);
    expect([gateway.route().best, gateway.route({ caller: 'b' }).best]).toEqual(['second', 'first']);
    gateway.report('first', undefined, { caller: 'b' });
    expect(gateway.route().best).toBe('first');
  });

  it("reports one caller's outage once the other callers are silent", () => {
    gateway.report('first', undefined, { caller: 'b' });
    gateway.report('first', 'error', { caller: 'a' }, 590);
    expect(gateway.getHealth()).toMatchObject({ cause: null, affected_callers: 1 });
    gateway.report('first', 'error', { caller: 'a' }, 20);
    expect(gateway.getHealth()?.cause).toBe('error');
  });

  it('does not mistake a busy caller for the only caller', () => {
    gateway.report('first', undefined);
    gateway.report('first', undefined, { caller: 'busy' }, 100);
    gateway.report('first', 'error', { caller: 'busy' }, 5);
    expect([gateway.route().best, gateway.getHealth()?.health]).toEqual(['first', 'healthy']);
  });

  it("releases one caller's failures immediately while others succeed", () => {
    gateway.report('first', undefined, { caller: 'good' });
    gateway.report('first', 'error', { caller: 'bad' }, 30);
    expect(countOutageFailures()).toBe(30);
  });

  it('releases a failure once if two breakers have seen it', () => {
    gateway.report('first', 'error', { caller: 'a' }, 5);
    gateway.report('first', 'error', { caller: 'b' }, 5);
    gateway.report('first', undefined, { caller: 'b' }, 5);
    expect(countOutageFailures()).toBe(10);
  });

  it('bounds the number of tracked callers and models', () => {
    for (let i = 0; i < 2000; i++)
      gateway.pipeline.record(
        repeat(5, { ...failAt(gateway.nowMs), failure: 'request', caller: `${i}` }),
        gateway.context,
      );
    expect(gateway.getHealth()?.affected_callers).toBeLessThanOrEqual(512);
    for (let i = 0; i < 3000; i++) gateway.report(`model-${i}`, undefined);
    expect(gateway.pipeline.getStatus(gateway.nowMs).models.length).toBeLessThanOrEqual(1000);
  });
});

describe('when a model recovers from an outage that affected all callers', () => {
  beforeEach(() => {
    for (const caller of ['bad', 'good']) gateway.report('first', 'error', { caller }, 5);
  });

  /** Sends one request of the good caller per second for a minute, and returns the decision that follows. */
  function runForOneMinute(interfere: () => void) {
    const report = (caller: string) =>
      gateway.pipeline.record([{ model: 'first', caller, latencyMs: 0 }], gateway.context);
    for (const endMs = gateway.nowMs + 60_000; gateway.nowMs < endMs;) {
      gateway.nowMs += 1000;
      interfere();
      if (gateway.route({ caller: 'good' }).best === 'first') report('good');
    }
    return gateway.route({ caller: 'good' });
  }
  const reportBad = (failure: CallOutcome['failure']) =>
    gateway.pipeline.record([{ model: 'first', caller: 'bad', failure, latencyMs: 0 }], gateway.context);

  it.each(['rejected', 'never reported'])("returns traffic although one caller's probes are %s", (fate) => {
    const decision = runForOneMinute(() => {
      if (gateway.route({ caller: 'bad' }).best === 'first' && fate === 'rejected') reportBad('request');
    });
    expect(decision).toMatchObject({ best: 'first', reason: 'ranked' });
  });

  it("returns traffic although half of one caller's calls fail", () => {
    const decision = runForOneMinute(() => {
      reportBad(undefined);
      reportBad('error');
    });
    expect(decision).toMatchObject({ best: 'first', reason: 'ranked' });
  });
});
