/** Checks that a call counts alike with one tracer or two, however its spans reach the store. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { NOW_MS, type OutcomesByModel, SpanStore } from '../../../test/support/span-store';
import { claim, readWaiting, settleClaim } from '../../../test/support/stored-observations';
import { useTestFolder } from '../../../test/support/test-directory';

type Values = Record<string, string>;

const TEXT = 'llm.output_messages.0.message.content';
const PRIMARY = { 'llm.model_name': 'primary' };
const RESPONSE = { 'gen_ai.response.id': 'chatcmpl-0123456789abcdefghijklmn' };
const NO_MODEL = { 'llm.model_name': '' };

/** The attributes of each kind of span, and how it counts alone. */
const KINDS = {
  answer: [{ [TEXT]: 'Hi', 'llm.finish_reason': 'stop' }, 'success'],
  text: [{ [TEXT]: 'Hi' }, 'success'],
  outputTokens: [{ 'llm.token_count.completion': '20' }, 'success'],
  noOutput: [{ 'llm.token_count.prompt': '20' }, 'success'],
  emptyAnswer: [{ [TEXT]: '', 'llm.finish_reason': 'stop' }, 'failure'],
  emptyText: [{ [TEXT]: '' }, 'failure'],
  serverError: [{ 'error.type': '500' }, 'failure'],
  unknownError: [{ 'error.type': 'ModelProviderError' }, 'failure'],
  timeout: [{ 'error.type': 'TimeoutError' }, 'failure'],
  wrappedTimeout: [{ 'error.type': 'ModelProviderError', 'error.message': 'Request timed out.' }, 'failure'],
  namelessError: [{ 'error.type': '500', ...NO_MODEL }, undefined],
  invalid: [{ 'error.type': 'BadRequestError' }, undefined],
  rateLimit: [{ 'error.type': 'RateLimitError' }, undefined],
  cancelled: [{}, undefined],
  queued: [{ 'llm.finish_reason': 'queued' }, undefined],
} satisfies Record<string, [Values, string | undefined]>;
type Kind = keyof typeof KINDS;
const ALL = Object.keys(KINDS) as Kind[];

/** For each child, the parents that are more informative. Otherwise, the child is. */
const BETTER_PARENTS: Partial<Record<Kind, Kind[]>> = {
  namelessError: ALL,
  invalid: ['answer', 'text', 'outputTokens', 'timeout', 'wrappedTimeout'],
  rateLimit: ['answer', 'text', 'outputTokens', 'timeout', 'wrappedTimeout'],
  cancelled: ['answer', 'timeout', 'wrappedTimeout', 'emptyAnswer', 'serverError'],
  queued: ['answer', 'timeout', 'wrappedTimeout', 'emptyAnswer', 'serverError'],
};

interface SpanOptions {
  /** The model's name, which also determines the trace. */
  readonly call?: string;
  readonly endMs?: number;
  readonly values?: Values;
}

/** @param path the ids of the span's ancestors and its own, one digit each */
function createSpan(path: string, kind: Kind, { call = 'm', endMs = 0, values }: SpanOptions = {}): object {
  const common = { 'otel.scope.name': `level${path.length}`, 'openinference.span.kind': 'LLM', 'llm.model_name': call };
  const attributes = { ...common, ...KINDS[kind][0], ...values };
  return {
    traceId: `trace of ${call}`,
    spanId: path.padStart(16, '0'),
    parentSpanId: path.slice(0, -1).padStart(16, '0'),
    startTimeUnixNano: (NOW_MS - 20_000) * 1e6,
    endTimeUnixNano: (NOW_MS - 10_000 + endMs) * 1e6,
    attributes: Object.entries(attributes).map(([key, stringValue]) => ({ key, value: { stringValue } })),
  };
}
const parent = (kind: Kind, options?: SpanOptions): object => createSpan('1', kind, options);
const child = (kind: Kind, options?: SpanOptions): object => createSpan('11', kind, options);

const PAIRS = ALL.flatMap((inner) =>
  ALL.map((outer) => {
    const [, outcome] = KINDS[BETTER_PARENTS[inner]?.includes(outer) ? outer : inner];
    return { call: `${inner}-in-${outer}`, inner, outer, outcome };
  }),
);
const listExpected = (calls: readonly { call: string; outcome: string | undefined }[]): OutcomesByModel =>
  Object.fromEntries(calls.flatMap(({ call, outcome }) => (outcome ? [[call, [outcome]]] : [])));

const DELIVERIES: [string, (children: object[], parents: object[]) => object[][]][] = [
  ['first in one batch', (children, parents) => [[...children, ...parents]]],
  ['last in one batch', (children, parents) => [[...parents, ...children]]],
  ['in an earlier batch', (children, parents) => [children, parents]],
  ['in a later batch', (children, parents) => [parents, children]],
];

const permute = <T>(items: readonly T[]): T[][] =>
  items.length === 0
    ? [[]]
    : items.flatMap((item, i) => permute(items.filter((_, j) => j !== i)).map((rest) => [item, ...rest]));

const directory = useTestFolder();
let store: SpanStore;
beforeEach(() => (store = new SpanStore(directory())));
afterEach(() => store.tables.close());

function reopen(dataDir: string, maxRemembered?: number): void {
  store.tables.close();
  store = new SpanStore(dataDir, maxRemembered);
}

/** Also checks that each response accounts for every span. */
async function send(batches: readonly object[][]): Promise<void> {
  for (const spans of batches) {
    const { accepted, skipped, rejected } = await store.send(spans);
    expect(Object.values(skipped).reduce((sum, count) => sum + count, accepted + rejected.length)).toBe(spans.length);
  }
}
const sendSeparately = (...spans: object[]): Promise<void> => send(spans.map((span) => [span]));

function expectCounts(expected: OutcomesByModel): void {
  expect(store.readWaiting()).toEqual(expected);
  expect(store.readOwn()).toEqual(expected);
  // The account consists of the stored rows and these counts.
  expect(store.tables.account.sumCounts(0)).toEqual({});
}

it('counts each kind of span alone as declared', async () => {
  await send([ALL.map((kind) => child(kind, { call: kind }))]);
  expectCounts(listExpected(ALL.map((kind) => ({ call: kind, outcome: KINDS[kind][1] }))));
});

describe.each(DELIVERIES)('when the children arrive %s', (_, deliver) => {
  const sendPairs = (pairs: readonly { call: string; inner: Kind; outer: Kind }[]): Promise<void> =>
    send(
      deliver(
        pairs.map(({ call, inner }) => child(inner, { call })),
        pairs.map(({ call, outer }) => parent(outer, { call })),
      ),
    );
  const repeat = (inner: Kind, outer: Kind) =>
    Array.from({ length: 20 }, (_item, i) => ({ call: `m${i}`, inner, outer }));

  it('counts every pair like its more informative span', async () => {
    await sendPairs(PAIRS);
    expectCounts(listExpected(PAIRS));
    await sendPairs(PAIRS);
    expectCounts(listExpected(PAIRS));
  });

  it.each<[Kind, Kind, boolean]>([
    ['serverError', 'namelessError', false],
    ['invalid', 'namelessError', false],
    ['namelessError', 'serverError', false],
    ['cancelled', 'namelessError', true],
    ['namelessError', 'text', true],
  ])('reports lost failures for %s in %s: %s', async (inner, outer, isLost) => {
    await sendPairs(repeat(inner, outer));
    expect(store.listProblems().includes('failures_without_model')).toBe(isLost);
  });

  it('notices that both tracers record responses', async () => {
    await sendPairs([{ call: 'answered', inner: 'answer', outer: 'text' }, ...repeat('cancelled', 'cancelled')]);
    expect(store.listProblems()).not.toContain('spans_without_response');
  });

  it.each([
    ['ended earlier', child('invalid', { endMs: -5000 })],
    ['has another parent', createSpan('21', 'invalid')],
    ['is in another trace', child('invalid', { call: 'other' })],
    ['is no model call', child('invalid', { values: { 'openinference.span.kind': 'TOOL' } })],
    ['has no times', { ...child('invalid'), endTimeUnixNano: undefined }],
  ])('ignores a skipped span that %s', async (_case, skipped) => {
    await send(deliver([skipped], [parent('noOutput')]));
    expectCounts({ m: ['success'] });
  });

  it('counts the output of an untraced fallback after a rate limit', async () => {
    await send(deliver([child('rateLimit', { values: PRIMARY })], [parent('text')]));
    expectCounts({ m: ['success'] });
  });

  it('keeps a skipped call out of the trial', async () => {
    const routed = (call: string) =>
      parent('text', { call, values: { 'secagg.ranking_id': store.rankingIds.create(call, 0.01, NOW_MS) } });
    const batches = deliver([child('cancelled')], [routed('m'), routed('other')]);
    await send([...batches, ...batches]);
    expect(store.readWaiting()).toEqual({ other: ['success'] });
  });
});

describe.each(DELIVERIES.slice(0, 2))('when several attempts arrive %s', (_, deliver) => {
  const retried = [child('rateLimit', { endMs: -800 }), createSpan('12', 'answer')];

  it('counts a routed call that succeeds after a rate limit', async () => {
    const values = { 'secagg.ranking_id': store.rankingIds.create('m', 0.01, NOW_MS) };
    await send(deliver(retried, [parent('noOutput', { values })]));
    expect([store.readWaiting(), store.readOwn()]).toEqual([{ m: ['success'] }, { m: ['success'] }]);
  });

  it("joins the parent's score after a rate limit", async () => {
    await send(deliver(retried, [parent('noOutput', { values: RESPONSE })]));
    store.tables.requests.score([`response:${RESPONSE['gen_ai.response.id']}`], 0.5, NOW_MS);
    expect([...readWaiting(store.tables, ['m:general'])].map(({ quality }) => quality)).toEqual([0.5]);
  });

  it('counts a failure and its fallback under their own models', async () => {
    await send(deliver([child('serverError', { values: PRIMARY }), createSpan('12', 'answer')], [parent('answer')]));
    expectCounts({ primary: ['failure'], m: ['success'] });
  });

  it("counts the retry that shares the parent's response id", async () => {
    const children = [child('serverError', { endMs: -800 }), createSpan('12', 'answer', { values: RESPONSE })];
    await send(deliver(children, [parent('answer', { values: RESPONSE })]));
    expectCounts({ m: ['success'] });
  });

  it('rejects a failure without a model if its sibling replaces the parent', async () => {
    const lost = createSpan('12', 'namelessError');
    const [spans] = deliver([child('answer'), lost], [parent('serverError')]);
    expect((await store.send(spans)).rejected).toMatchObject([{ index: spans.indexOf(lost) }]);
    expectCounts({ m: ['success'] });
  });

  it('lets a parent make up for one failure without a model', async () => {
    const children = ['11', '11', '12', '13'].map((path) => createSpan(path, 'namelessError'));
    const [spans] = deliver(children, [parent('serverError')]);
    expect((await store.send(spans)).rejected).toHaveLength(2);
  });
});

describe('when a failed child names another model in a later batch', () => {
  it.each<[Kind, string]>([
    ['answer', 'success'],
    ['text', 'failure'],
  ])('counts a parent that shows %s as a %s', async (outer, outcome) => {
    await sendSeparately(parent(outer), child('serverError', { values: PRIMARY }));
    expectCounts({ m: [outcome] });
  });
});

describe("when a gateway's span has the response id of a cancelled call", () => {
  const gateway = { ...createSpan('7', 'answer', { values: RESPONSE }), traceId: 'ab'.repeat(16) };
  const outer = parent('text', { values: RESPONSE });
  const inner = child('cancelled');

  it.each([
    ['precedes the parent', [[gateway], [outer], [inner]]],
    ['follows the child', [[outer], [inner], [gateway]]],
    ['is in the same batch', [[outer, gateway, inner]]],
  ])('counts that span if it %s', async (_, batches) => {
    await send(batches);
    expectCounts({ m: ['success'] });
  });

  it('withdraws that span if it was already merged into the parent', async () => {
    await sendSeparately(outer, gateway, inner);
    expectCounts({});
  });
});

it('counts alike in any order, with repeated batches and restarts', async () => {
  const times = fc.record({ endMs: fc.nat(4000), lagMs: fc.nat(999) });
  const history = fc
    .tuple(fc.subarray(PAIRS, { minLength: 40, maxLength: 40 }), times)
    .chain(([pairs, { endMs, lagMs }]) => {
      const spans = pairs.flatMap(({ call, inner, outer }) => [
        child(inner, { call, endMs }),
        parent(outer, { call, endMs: endMs + lagMs }),
      ]);
      const step = fc.record({ batch: fc.shuffledSubarray(spans, { maxLength: 40 }), restarts: fc.boolean() });
      return fc.record({
        pairs: fc.constant(pairs),
        spans: fc.constant(spans),
        steps: fc.array(step, { minLength: 2, maxLength: 5 }),
      });
    });
  const property = fc.asyncProperty(history, async ({ pairs, spans, steps }) => {
    const dataDir = mkdtempSync(join(directory(), 'run-'));
    reopen(dataDir);
    for (const { batch, restarts } of steps) {
      await send([batch]);
      if (restarts) reopen(dataDir);
    }
    await send([spans.filter((span) => !steps.some(({ batch }) => batch.includes(span)))]);
    expectCounts(listExpected(pairs));
  });
  await fc.assert(property, { numRuns: 15, endOnFailure: true });
});

describe.each(['once', 'twice'])('when a parent and several children are sent %s', (frequency) => {
  /** Sends each order of the spans as a call of its own, and returns the names of those calls. */
  async function sendInEveryOrder(spans: readonly [path: string, kind: Kind, values?: Values][]): Promise<string[]> {
    const orders = permute(spans);
    const calls = orders.map((order) => `order-${order.map(([path]) => path).join('-')}`);
    const rows = orders.map((order, i) =>
      order.map(([path, kind, values]) => createSpan(path, kind, { call: calls[i], values })),
    );
    const batches = spans.map((_, position) => rows.map((row) => row[position]));
    await send(frequency === 'once' ? batches : [...batches, ...batches]);
    return calls;
  }

  it.each<Kind>(['answer', 'noOutput', 'unknownError', 'timeout'])(
    'counts each child separately inside %s',
    async (outer) => {
      const calls = await sendInEveryOrder([
        ['1', outer],
        ['11', 'invalid'],
        ['12', 'answer'],
        ['13', 'serverError'],
      ]);
      expectCounts(Object.fromEntries(calls.map((call) => [call, ['failure', 'success']])));
    },
  );

  it("applies the parent's ranking id despite a skipped child", async () => {
    await sendInEveryOrder([
      ['1', 'noOutput', { 'secagg.ranking_id': 'private' }],
      ['11', 'invalid'],
      ['12', 'answer'],
    ]);
    expect(store.readWaiting()).toEqual({});
  });
});

describe('when a round has claimed the parent', () => {
  it.each<Kind>(['cancelled', 'serverError'])('leaves its row unchanged by a child that shows %s', async (inner) => {
    await sendSeparately(parent('text'));
    claim(store.tables, 'round', ['m:general']);
    await sendSeparately(child(inner), parent('text'));
    expect(store.tables.observations.counts()).toEqual({ waiting: 0, taken: 1 });
    settleClaim(store.tables, 'round', 'unused');
    expectCounts({ m: ['success'] });
  });

  it.each<Kind>(['cancelled', 'serverError'])('ignores %s before the claim has marked its rows', async (inner) => {
    await sendSeparately(parent('text'));
    const { claims } = store.tables;
    claims.put({ roundKey: 'round', observations: 1 }, { ...claims.findUnclaimedRange(), keys: ['m:general'] });
    await sendSeparately(child(inner));
    settleClaim(store.tables, 'round', 'unused');
    expectCounts({ m: ['success'] });
  });
});

describe('a skipped child', () => {
  it('still applies after a round', async () => {
    await sendSeparately(child('invalid'));
    claim(store.tables, 'round', ['m:general']);
    await sendSeparately(parent('unknownError'));
    expectCounts({});
  });

  it.each(DELIVERIES.slice(0, 3))('applies through two frameworks if it arrives %s', async (_, deliver) => {
    await send(deliver([createSpan('111', 'invalid'), child('unknownError')], [parent('unknownError')]));
    expectCounts({});
  });

  it('is forgotten like a request', async () => {
    reopen(directory(), 100);
    const calls = Array.from({ length: 200 }, (_, i) => `m${i}`);
    await send([
      calls.map((call) => child('invalid', { call })),
      ['m99', 'm100'].map((call) => parent('noOutput', { call })),
    ]);
    expectCounts({ m99: ['success'] });
  });
});

describe('a failed span without a model', () => {
  it('is a duplicate if its child counts', async () => {
    const response = await store.send([parent('namelessError'), child('serverError')]);
    expect(response).toMatchObject({ accepted: 1, skipped: { duplicate: 1 }, rejected: [] });
  });

  it('is one lost failure however often it is sent', async () => {
    await send([Array<object>(20).fill(parent('namelessError'))]);
    expect(store.listProblems()).toEqual([]);
  });
});
