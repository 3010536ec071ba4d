import { rank, rankRequestSchema } from '@secagg/priors';
import { uniform } from '@secagg/test-support/random';
import { Gateway } from './gateway';

describe('a request without routing fields', () => {
  it.each(['mean', 'thompson', 'upper_bound'] as const)('gets the same result as rank with %s', (exploration) => {
    const gateway = new Gateway(5);
    const request = { task: 'code', candidates: ['third', 'unknown', 'first'], exploration, taken: 'first' };
    expect(gateway.route(request)).toMatchObject(rank(gateway.priors, rankRequestSchema.parse(request), uniform(5)));
  });
});

describe('the default model', () => {
  it('is chosen while there is no evidence, even when exploring', () => {
    const gateway = new Gateway();
    const request = { candidates: ['a', 'b', 'c'], default_model: 'b', exploration: 'thompson' as const };
    expect(new Set(Array.from({ length: 50 }, () => gateway.route(request).best))).toEqual(new Set(['b']));
  });

  it.each(['third', 'not-a-candidate'])('does not override the evidence (%s)', (model) => {
    expect(new Gateway().route({ default_model: model }).best).toBe('first');
  });
});

describe('the decision log', () => {
  it('retains the latest 200 decisions and counts all of them', () => {
    const gateway = new Gateway();
    for (let i = 0; i < 450; i++) gateway.route({ conversation: { session: 's' } });
    const ids = gateway.pipeline.listDecisions().map(({ id }) => id);
    expect(ids).toEqual(Array.from({ length: 200 }, (_, i) => 450 - i));
    expect(gateway.pipeline.getStatus(gateway.nowMs).decisions).toMatchObject({ ranked: 1, affinity: 449 });
  });

  it('explains why the top-ranked model was not chosen', () => {
    const gateway = new Gateway();
    gateway.report('first', 'account', {}, 5);
    gateway.route();
    expect(gateway.pipeline.listDecisions()).toMatchObject([
      { task: 'code', model: 'second', top_ranked: 'first', unhealthy: ['first'], candidates: 3 },
    ]);
  });
});
