import { countSpans } from './count-spans';

const span = {
  traceId: '1'.repeat(32),
  spanId: '2'.repeat(16),
  startTimeUnixNano: '1800000000000000000',
  endTimeUnixNano: '1800000002000000000',
  attributes: [
    { key: 'gen_ai.operation.name', value: { stringValue: 'chat' } },
    { key: 'gen_ai.request.model', value: { stringValue: 'small' } },
  ],
};

function count(...groups: object[]) {
  const bodies = groups.map((group) => Buffer.from(JSON.stringify({ resourceSpans: [{ scopeSpans: [group] }] })));
  return countSpans({ exports: bodies.map((body) => ({ format: 'json', body })) });
}

it('counts a span once if two exports contain it', async () => {
  expect(await count({ spans: [span] }, { spans: [span] })).toMatchObject({
    calls: [{ model: 'small', success: true, latency_s: 2 }],
    skipped: ['duplicate'],
  });
});

it('discards the spans whose scope arrives after the limit', async () => {
  const large = { name: 'x'.repeat(17 * 1024 * 1024) };
  expect(await count({ spans: [span, large, large], scope: { name: 'tracer' } })).toMatchObject({
    calls: [],
    rejected: [expect.stringContaining('send the scope first')],
  });
});
