import { QUALITY_FIELD_OPTIONS, defaultFields, type FieldOptions } from '../stored-rounds/unsigned-fields';
import { accumulate } from './encode';
import { requestNorm } from './request-norm';
import { getChangedRequestFactor } from './request-distance';

const extremes = ['a', 'b', 'unlisted']
  .flatMap((model) => [true, false].map((success) => ({ model, task: 't', success, tokens: 1 })))
  .flatMap((request) => [0, 1e6].map((latency_s) => ({ ...request, latency_s })))
  .flatMap((request) => [undefined, 0, 1].map((quality) => ({ ...request, quality })))
  .flatMap((request) => [undefined, 0, 1].map((cost_usd) => ({ ...request, cost_usd })));

describe.each<FieldOptions>([
  {},
  QUALITY_FIELD_OPTIONS,
  { quality: true, cost: true },
  { weights: { samples: 8 } },
  { quality: true, weights: { quality_samples: 4 } },
])('with the fields %j', (options) => {
  it.each([[['a:t']], [['a:t', 'b:t']]])('equals the largest distance between encoded requests of %j', (keys) => {
    const layout = {
      keys,
      fields: defaultFields(options),
      max_requests_per_router: 1,
      max_participants: 1,
      word_bits: 32,
    };
    const vectors = extremes.map((request) => accumulate(layout, [request]).vector);
    const squares = vectors.flatMap((a) => vectors.map((b) => a.reduce((sum, x, i) => sum + (x - b[i]) ** 2, 0)));
    const measured = Math.max(...squares) / requestNorm(layout) ** 2;
    const factor = getChangedRequestFactor(layout.fields, keys.length);
    expect(factor).toBeGreaterThanOrEqual(measured);
    expect(factor).toBeCloseTo(measured, 3);
  });
});
