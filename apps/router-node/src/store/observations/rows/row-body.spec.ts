import { parseObservation } from '@secagg/schema';
import { encodeBody } from './row-body';

const observation = { model: 'm', task: 't', success: true, latency_s: 1 };

it('omits ids and any field that is not listed', () => {
  const reported = { ...observation, requester: 'u', id: 'a', ranking_id: 'r', fallback_of: 'f', prompt: 'secret' };
  expect(encodeBody(reported)).toBe('{"model":"m","task":"t","success":true,"latency_s":1}');
});

it('retains the order of the fields, and omits undefined ones', () => {
  const body = encodeBody({ quality: 0.5, ...observation, cost_usd: undefined, output_tokens: 7, tokens: 9 });
  expect(body).toBe('{"quality":0.5,"model":"m","task":"t","success":true,"latency_s":1,"output_tokens":7,"tokens":9}');
});

it.each([
  [
    { tokens: 9, output_tokens: 7, cache_read_tokens: 1, latency_s: 1 },
    '"latency_s":1,"tokens":9,"output_tokens":7,"cache_read_tokens":1',
  ],
  [{ input_tokens: 2, output_tokens: 7 }, '"tokens":9,"output_tokens":7'],
])('stores the report %j in a fixed form', (fields, stored) => {
  const parsed = parseObservation({ ...fields, model: 'm', task: 't', success: true });
  expect(encodeBody(parsed)).toBe(`{"model":"m","task":"t","success":true,${stored}}`);
});
