/** A new pipeline with failures in its priors is the state of a node that restarted during an outage. */
import { indexPriors, noOwnStatistics, priorOf, priorOptionsSchema } from '@secagg/priors';
import { type RouteRequest } from '../src';
import { Gateway } from './gateway';

const price = (usd: number) => ({ input_usd_per_token: usd, output_usd_per_token: usd });
const prices = { first: price(1e-6), second: price(1e-5) };
let gateway: Gateway;

function restart(hasScores: boolean): void {
  gateway = new Gateway();
  const { nowMs } = gateway;
  const scores = hasScores ? { quality: { count: 500, sum: 400, squares: 400 } } : {};
  gateway.priors = indexPriors(
    Object.entries({ first: 600, second: 995 }).map(([model, successes]) => {
      const own = [{ timeMs: nowMs, statistics: { ...noOwnStatistics, ...scores, count: 1000, successes } }];
      return priorOf(`${model}:code`, { rounds: [], own, nowMs, isListed: true }, priorOptionsSchema.parse({}));
    }),
  );
}

/** Returns how many of `count` requests go to `first`. */
function serve(count: number, fields: Partial<RouteRequest>, isDown = false): number {
  return Array.from({ length: count }, () => {
    const { best } = gateway.route({ candidates: ['first', 'second'], ...fields });
    gateway.report(best, isDown && best === 'first' ? 'error' : undefined);
    return best;
  }).filter((model) => model === 'first').length;
}

describe.each<[string, boolean, Partial<RouteRequest>]>([
  ['the default model without scores', false, { default_model: 'first' }],
  ['the default model with scores', true, { default_model: 'first' }],
  ['the cheaper model with scores', true, { prices }],
])('when failures have demoted %s', (_, hasScores, fields) => {
  beforeEach(() => restart(hasScores));

  it('only probes it while it is down', () => {
    const probes = serve(1000, fields, true);
    expect(probes).toBeGreaterThan(10);
    expect(probes).toBeLessThan(50);
  });

  it('returns its traffic within a minute of its recovery', () => {
    serve(1000, fields, true);
    serve(120, fields);
    expect(serve(500, fields)).toBe(500);
  });

  it('probes it if direct calls have opened its breaker', () => {
    gateway.report('first', 'error', {}, 20);
    serve(120, fields);
    expect(serve(100, fields)).toBe(100);
  });

  it('leaves it again if it relapses', () => {
    serve(120, fields);
    expect(serve(20, fields, true)).toBeLessThan(6);
  });
});

describe('when failures do not explain the rank of a model', () => {
  beforeEach(() => restart(false));

  it.each([{ default_model: 'second' }, {}])('never retries it for %j', (fields) => expect(serve(200, fields)).toBe(0));
});

it('spends no retry on a shadow request or a conversation', () => {
  restart(false);
  gateway.route({ candidates: ['second'], conversation: { session: 's' } });
  expect(serve(50, { default_model: 'first', taken: 'second' })).toBe(0);
  expect(serve(50, { default_model: 'first', conversation: { session: 's' } })).toBe(0);
});

it("does not reinstate a model for one caller because of other callers' successes", () => {
  restart(false);
  let retries = 0;
  for (let i = 0; i < 200; i++) {
    gateway.report('first', undefined, { caller: 'other' }, 20);
    const { best, reason } = gateway.route({ default_model: 'first', caller: 'failing' });
    gateway.report(best, best === 'first' ? 'error' : undefined, { caller: 'failing' });
    if (best === 'first') retries += 1;
    expect(best === 'first').toBe(reason === 'probe');
  }
  expect(retries).toBeGreaterThan(0);
});

describe('when failures have demoted the default model of some callers', () => {
  const fields = { default_model: 'first' };
  beforeEach(() => restart(false));

  /** Routes one request, and reports it under `reporter`. Returns true if it went to `first`. */
  function call(caller: string, reporter: string | undefined, isDown = false): boolean {
    const { best } = gateway.route({ ...fields, candidates: ['first', 'second'], caller });
    gateway.report(best, isDown && best === 'first' ? 'error' : undefined, { caller: reporter });
    return best === 'first';
  }
  const count = (length: number, send: (index: number) => boolean): number =>
    Array.from({ length }, (_, index) => send(index)).filter(Boolean).length;

  it('retries it although a busier caller has another default model', () => {
    const send = (): boolean => {
      for (let i = 0; i < 5; i++) gateway.route({ default_model: 'second', caller: 'busy' });
      return call('a', 'a');
    };
    count(120, send);
    expect(count(50, send)).toBe(50);
  });

  it("retries it although a busier caller's own breaker is open", () => {
    gateway.report('first', undefined, { caller: 'a' });
    gateway.report('first', 'request', { caller: 'busy' }, 5);
    const send = (): boolean => {
      gateway.route({ ...fields, candidates: ['first', 'second'], caller: 'busy' });
      return call('a', 'a');
    };
    count(120, send);
    expect(count(50, send)).toBe(50);
  });

  it.each([undefined, 'end-user'])('reinstates it if the reports name the caller %s', (reporter) => {
    count(200, () => call('tenant', reporter));
    expect(count(50, () => call('tenant', reporter))).toBe(50);
  });

  it('notices a relapse after the callers that retried it have left', () => {
    count(120, () => call('early', 'early'));
    const chosen = count(400, (index) => call(`user-${index}`, `user-${index}`, gateway.random() < 0.4));
    expect(chosen).toBeLessThan(80);
  });
});
