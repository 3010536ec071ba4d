import { SIGNED_MEASURES } from '../signal/measures';
import { accumulate } from './encode';
import { requestNorm } from './request-norm';
import { boundChangedRequest } from './limit-factor';
import { getChangedRequestFactor } from './request-distance';
import { buildSignedFields, createSignedLayout } from './signed-layout';

const extremes = ['a', 'b']
  .flatMap((model) => [true, false].map((success) => ({ model, task: 't', success })))
  .flatMap((request) => [0, 1e6].map((latency_s) => ({ ...request, latency_s })))
  .flatMap((request) => [1, 1e9].map((tokens) => ({ ...request, tokens, output_tokens: tokens })))
  .flatMap((request) => [undefined, 0, 1].map((quality) => ({ ...request, quality })))
  .flatMap((request) => [undefined, 0, 1e9].map((cost_usd) => ({ ...request, cost_usd })));

describe.each([[SIGNED_MEASURES], [['success']], [['success', 'quality']]])('with quotas and %j', (measures) => {
  const pairs = { models: ['a'], maxRequests: 2500, minimum: { routers: 3, requests: 400 }, quotas: true };
  const fields = buildSignedFields(createSignedLayout({ measures, pairs }));

  it.each([[['a:t']], [['a:t', 'b:t']]])('tightly bounds the distance between encoded requests of %j', (keys) => {
    const layout = { keys, fields, max_requests_per_router: 1, max_participants: 1, word_bits: 32 };
    const vectors = extremes.map((request) => accumulate(layout, [request]).vector);
    const squares = vectors.flatMap((a) => vectors.map((b) => a.reduce((sum, x, i) => sum + (x - b[i]) ** 2, 0)));
    const measured = squares.reduce((max, square) => Math.max(max, square)) / requestNorm(layout) ** 2;
    const factor = boundChangedRequest({ input: 'requests', fields, pairs: keys.length, hasQuotas: true });
    expect(factor).toBeGreaterThanOrEqual(measured);
    expect(factor).toBeCloseTo(measured, 1);
    expect(getChangedRequestFactor(fields, keys.length)).toBeGreaterThanOrEqual(measured);
  });
});
