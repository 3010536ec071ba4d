/** Checks that a request which precedes a claim is treated alike, whether or not the round has counted its row. */
import { createPayload } from '@secagg/test-support/mock-gateway';
import { ORDINARY, SharingStore } from '../../../../test/support/sharing-store';
import { useTestFolder } from '../../../../test/support/test-directory';

type Payload = ReturnType<typeof createPayload>;

const folder = useTestFolder();
let store: SharingStore;
beforeEach(async () => {
  store = SharingStore.withPairs(folder());
  // With as many daily requests as comparisons, the coin selects every eligible call.
  await store.open({ shareDailyRequests: 50, maxObservations: 10 });
  await store.runRound();
});
afterEach(() => store.service.close());

const reportByHook = (calls: readonly Payload[]) =>
  store.report(calls.map((call) => ({ ...call, metadata: {}, secagg: {} })));

/** Level 0 is the innermost span, and only that span knows the response. */
function reportSpan(call: Payload, level: number) {
  const attributes = {
    'gen_ai.operation.name': 'chat',
    'gen_ai.request.model': 'usual',
    'gen_ai.usage.output_tokens': '100',
    ...(level === 0 && { 'gen_ai.response.id': call.id }),
  };
  const span = {
    traceId: 'a'.repeat(32),
    spanId: String(level + 1).repeat(16),
    parentSpanId: String(level + 2).repeat(16),
    startTimeUnixNano: `${Math.round(call.startTime * 1000)}000000`,
    endTimeUnixNano: `${Math.round(call.endTime * 1000)}000000`,
    attributes: Object.entries(attributes).map(([key, stringValue]) => ({ key, value: { stringValue } })),
  };
  return store.report({ resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] }, 'traces');
}

describe('when the store has evicted most rows', () => {
  let calls: Payload[];
  beforeEach(async () => {
    calls = Array.from({ length: 40 }, (_, i) => createPayload(i));
    await reportByHook(calls);
    expect((await store.service.status()).waiting).toBeLessThan(20);
  });

  it('draws every request for a comparison before a round', async () =>
    expect((await store.report(calls)).draws).toHaveLength(40));

  it('draws no request after a round, even if it was evicted', async () => {
    await store.runRound();
    expect((await store.report(calls)).draws).toEqual([]);
  });
});

it('removes a call whose duplicate preceded the claim of an aborted round', async () => {
  const call = createPayload(1);
  await reportSpan(call, 1);
  await reportByHook([call]);
  expect(await store.runRound({}, 'unused')).toMatchObject({ [ORDINARY]: { samples: 2 } });
  await reportSpan(call, 0);
  expect(await store.runRound()).toEqual({});
});
