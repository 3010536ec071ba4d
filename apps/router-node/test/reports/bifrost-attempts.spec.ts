/** The spans are built from Bifrost's source code. */
import { useTestNode } from '../support/use-test-node';
import { readWaitingOutcomes } from '../support/waiting-outcomes';

interface Attempt {
  readonly id: number;
  readonly parent?: number;
  readonly retries?: number;
  readonly fallback?: number;
  readonly status?: number;
}

const node = useTestNode();
const START_MS = Date.now() - 60_000;
const ROOT = 99;
const formatId = (id: number): string => String(id).padStart(16, '0');

/** All spans are in one trace, and end within a second, as nested spans of a single attempt would. */
function createSpan(model: string, { id, parent = ROOT, retries = 0, fallback = 0, status = 200 }: Attempt): object {
  const texts = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': model };
  const numbers = { 'bifrost.retries': retries, 'bifrost.fallback_index': fallback, 'http.status_code': status };
  return {
    traceId: Buffer.from(model.padEnd(16).slice(0, 16)).toString('hex'),
    spanId: formatId(id),
    parentSpanId: formatId(parent),
    startTimeUnixNano: `${START_MS + 100 * id}000000`,
    endTimeUnixNano: `${START_MS + 100 * id + 50}000000`,
    attributes: [
      ...Object.entries(texts).map(([key, stringValue]) => ({ key, value: { stringValue } })),
      ...Object.entries(numbers).map(([key, intValue]) => ({ key, value: { intValue } })),
    ],
  };
}

const FAILED: Attempt = { id: 1, status: 503 };
/** The attempts and the outcomes of each case, whose name is also its model. */
const CASES: Record<string, readonly [attempts: Attempt[], outcomes: string[] | undefined]> = {
  siblings: [[FAILED, { id: 2, retries: 1, status: 503 }, { id: 3, retries: 2, status: 503 }], ['failure']],
  chain: [[FAILED, { id: 2, parent: 1, retries: 1, status: 503 }, { id: 3, parent: 2, retries: 2 }], ['failure']],
  'rotated-key': [
    [
      { id: 1, status: 429 },
      { id: 2, parent: 50, retries: 1 },
    ],
    ['failure'],
  ],
  fallback: [[FAILED, { id: 2, parent: 50, fallback: 1 }], ['failure']],
  'cancelled-retry': [[FAILED, { id: 2, parent: 1, retries: 1, status: 499 }], ['failure']],
  'skipped-first': [
    [
      { id: 1, status: 401 },
      { id: 2, parent: 50, retries: 1 },
    ],
    undefined,
  ],
  'separate-calls': [
    [FAILED, { id: 2, retries: 1 }, { id: 3 }, { id: 4, status: 503 }],
    ['failure', 'failure', 'success'],
  ],
};
const SPANS = Object.entries(CASES).flatMap(([model, [attempts]]) => attempts.map((span) => createSpan(model, span)));

it.each([
  ['one batch', [SPANS]],
  ['separate batches', SPANS.map((span) => [span])],
  ['reverse order, twice', [...SPANS.map((span) => [span]).reverse(), SPANS]],
])('counts only the first attempt of each call in %s', async (_, batches) => {
  await node.start();
  for (const spans of batches) {
    const body = JSON.stringify({ resourceSpans: [{ scopeSpans: [{ scope: { name: 'my-gateway' }, spans }] }] });
    expect((await node.call('POST', '/v1/traces', body)).status).toBe(200);
  }
  expect((await node.call('GET', '/v1/status')).json).toHaveProperty('reports.later_attempts', 8);
  expect(await readWaitingOutcomes(node)).toEqual(
    Object.fromEntries(Object.entries(CASES).map(([model, [, outcomes]]) => [model, outcomes])),
  );
});
