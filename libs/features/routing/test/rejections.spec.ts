import { condenseOutcomes } from '../src/health/outcomes';
import { Gateway, LATENCY_MS } from './gateway';

const MODELS = ['first', 'second', 'third'];

describe.each([
  ['with request ids', true],
  ['without request ids', false],
])('%s', (_, hasIds) => {
  /** Reports 20 requests that try the models in order, in one batch per request, and returns the next choice. */
  function chooseAfter(rejecting: number): string {
    const gateway = new Gateway();
    for (let request = 0; request < 20; request++) {
      const attempts = MODELS.slice(0, rejecting + 1).map((model, index) => ({
        model,
        caller: 'a',
        failure: index < rejecting ? ('request' as const) : undefined,
        latencyMs: LATENCY_MS,
        endedAtMs: (gateway.nowMs += LATENCY_MS),
        requestId: hasIds ? `${request}` : undefined,
      }));
      gateway.pipeline.record(condenseOutcomes(attempts.reverse()), gateway.context);
    }
    const { best, ranking } = gateway.route({ caller: 'a' });
    return `${best} ${ranking.filter(({ health }) => health === 'healthy').length}`;
  }

  it('opens no breaker if every model rejects the requests', () => expect(chooseAfter(3)).toBe('first 3'));

  it('leaves a model that rejects what the next one answers', () => expect(chooseAfter(1)).toBe('second 2'));

  it('leaves two models that reject what the third answers', () => expect(chooseAfter(2)).toBe('third 1'));
});

it('closes a breaker when another model rejects the same concurrent requests', () => {
  const gateway = new Gateway();
  const choices = ['first', 'second'].map((model) => {
    for (let i = 0; i < 6; i++) gateway.report(model, 'request', { caller: 'a', requestId: `${i}` });
    return gateway.route({ caller: 'a' }).best;
  });
  expect(choices).toEqual(['second', 'first']);
});
