/** Checks that a call which the caller's SDK has marked as a retry enters no round, and affects no other call. */
import { createPayload } from '@secagg/test-support/mock-gateway';
import { ORDINARY, SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const HEADER = 'x-stainless-retry-count';
const START_S = 1_800_000_000;
const NO_SHARING = { shareModels: undefined };
const FAILURE = { status: 'failure', error_information: { error_code: '500' } };
const HOOK_MARK = { secagg: { is_client_retry: true } };

const folder = useTestFolder();
let store: SharingStore;
beforeEach(async () => {
  store = SharingStore.withPairs(folder());
  await store.open(NO_SHARING);
  await store.runRound();
});
afterEach(() => store.service.close());

function createRow(id: number, change: object = {}): object {
  const own = {
    id: `response-${id}`,
    litellm_call_id: `call-${id}`,
    startTime: START_S + id,
    endTime: START_S + id + 1,
  };
  return { ...createPayload(0), ...own, ...change };
}

const formatId = (id: number): string => String(id).padStart(16, '0');

function createSpan(id: number, attributes: Record<string, object>): object {
  return {
    traceId: 'a'.repeat(32),
    spanId: formatId(id),
    startTimeUnixNano: `${START_S}000000000`,
    endTimeUnixNano: `${START_S + 1}000000000`,
    attributes: Object.entries(attributes).map(([key, value]) => ({ key, value })),
  };
}

const CHAT = { 'gen_ai.operation.name': { stringValue: 'chat' }, 'gen_ai.request.model': { stringValue: 'usual' } };
const toList = (stringValue: string): object => ({ arrayValue: { values: [{ stringValue }] } });
const reportSpans = (spans: object[]): Promise<unknown> =>
  store.report({ resourceSpans: [{ scopeSpans: [{ spans }] }] }, 'traces');

async function count(): Promise<{ samples: number; successes: number; later: number }> {
  const { samples = 0, successes = 0 } = (await store.runRound())[ORDINARY] ?? {};
  return { samples, successes, later: (await store.service.status()).rowCounts.laterAttempts };
}

/** The values of the header. Only the last two mark a retry. */
const VALUES = ['0', '', 'many', '-1', '1', '12'];

it.each<[string, (value: string) => object]>([
  ['a tag', (value) => ({ request_tags: [`${HEADER}: ${value}`] })],
  ['the metadata', (value) => ({ metadata: { requester_metadata: { headers: { [HEADER]: value } } } })],
  ['the custom headers', (value) => ({ metadata: { requester_custom_headers: { [HEADER]: value } } })],
])("reads the mark from %s of LiteLLM's log", async (_, mark) => {
  await store.report(VALUES.map((value, id) => createRow(id, mark(value))));
  expect(await count()).toEqual({ samples: 4, successes: 4, later: 2 });
});

it.each<[string, (value: string) => object]>([
  [`http.request.header.${HEADER}`, toList],
  [`litellm.metadata.headers.${HEADER}`, (stringValue) => ({ stringValue })],
  ['http.request.header.x_stainless_retry_count', toList],
  ['metadata.requester_metadata', (value) => ({ stringValue: `{'headers': {'${HEADER}': '${value}'}}` })],
  ['metadata.requester_custom_headers', (value) => ({ stringValue: `{'${HEADER}': '${value}'}` })],
])('reads the mark from the attribute %s', async (name, format) => {
  await reportSpans(VALUES.map((value, id) => createSpan(id + 1, { ...CHAT, [name]: format(value) })));
  expect(await count()).toEqual({ samples: 4, successes: 4, later: 2 });
});

it('excludes a retry whatever its outcome', async () => {
  await store.report([createRow(0, FAILURE), createRow(1, { ...FAILURE, ...HOOK_MARK }), createRow(2, HOOK_MARK)]);
  expect(await count()).toEqual({ samples: 1, successes: 0, later: 2 });
});

it('excludes a retry without any id', async () => {
  await store.report([createRow(0, { ...HOOK_MARK, id: null, litellm_call_id: null })]);
  expect(await count()).toEqual({ samples: 0, successes: 0, later: 1 });
});

describe.each(['first', 'last'])('when the marked report arrives %s', (position) => {
  async function report(marked: object, other: object): Promise<void> {
    for (const row of position === 'first' ? [marked, other] : [other, marked]) await store.report([row]);
  }

  it('excludes a call that another source reports without the mark', async () => {
    await report(createRow(0, HOOK_MARK), createRow(0));
    expect(await count()).toEqual({ samples: 0, successes: 0, later: 1 });
  });

  it('does not replace another call with the same call id', async () => {
    await report(createRow(0, { ...FAILURE, ...HOOK_MARK, litellm_call_id: 'call-1' }), createRow(1));
    expect(await count()).toEqual({ samples: 1, successes: 1, later: 1 });
  });
});

it('draws no retry for a shared comparison', async () => {
  await store.restart({ shareDailyRequests: 50 });
  await store.report([createRow(0), createRow(1, { request_tags: [`${HEADER}: 1`] })]);
  expect(await store.jobs.describe()).toMatchObject({ eligibleToday: 1, drawn: 1 });
});
