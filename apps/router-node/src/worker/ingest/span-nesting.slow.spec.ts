/** Checks that a call counts alike with one, two or three tracers, however its spans reach the store. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import {
  ALL,
  ARRIVAL_CALLS,
  ARRIVALS,
  child,
  createChain,
  createSpan,
  DELIVERIES,
  generateChains,
  generateTrees,
  inEveryArrival,
  type Kind,
  KINDS,
  listExpected,
  PAIRS,
  parent,
  permute,
  PRIMARY,
  RESPONSE,
  type SpanOptions,
  type Trace,
  UNCOUNTED,
  type Values,
} from '../../../test/support/nested-spans';
import { NOW_MS, type OutcomesByModel, SpanStore } from '../../../test/support/span-store';
import { claim, readWaiting, settleClaim } from '../../../test/support/stored-observations';
import { useTestFolder } from '../../../test/support/test-directory';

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
  const { skipped, rejected } = await store.send(ALL.map((kind) => child(kind, { call: kind })));
  // Each kind that does not count has a different reason.
  expect(Object.keys(skipped).length + rejected.length).toBe(UNCOUNTED.length);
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

/** Sends three nested spans in each of the arrivals, as a call of its own. */
function sendInEveryArrival(
  kinds: readonly Kind[],
  getValues?: (call: string) => Values,
  valuesLevel = 2,
): Promise<void> {
  const calls = ARRIVAL_CALLS.map((call, i) => {
    const spans = createChain(kinds, (level) => ({
      call,
      values: level === valuesLevel ? getValues?.(call) : undefined,
    }));
    return ARRIVALS[i].map((batch) => batch.map((level) => spans[level]));
  });
  return send([0, 1, 2].map((position) => calls.flatMap((batches) => batches[position] ?? [])));
}

describe('when the middle of three spans does not count', () => {
  describe.each(['with', 'without'])('%s quotas', (quotas) => {
    it.each(UNCOUNTED)('counts only the innermost span if the middle one is %s', async (middle) => {
      if (quotas === 'with') store.signQuotas(ARRIVAL_CALLS);
      await sendInEveryArrival(['serverError', middle, 'answer']);
      expectCounts(inEveryArrival('failure'));
    });
  });

  it('counts one call if the middle span has a reserved task', async () => {
    await sendInEveryArrival(['answer', 'answer', 'answer'], () => ({ 'secagg.task': 'secagg.watch' }), 1);
    expectCounts(inEveryArrival('success'));
  });

  it("clears the outermost span's failure", async () => {
    await sendInEveryArrival(['answer', 'cancelled', 'timeout']);
    expectCounts(inEveryArrival('success'));
  });

  it("applies the outermost span's ranking id", async () => {
    await sendInEveryArrival(['answer', 'cancelled', 'text'], () => ({ 'secagg.ranking_id': 'private' }));
    expect(store.readWaiting()).toEqual({});
  });

  it("retains the outermost span's trial row", async () => {
    await sendInEveryArrival(['serverError', 'cancelled', 'answer'], (call) => ({
      'secagg.ranking_id': store.rankingIds.create(call, 0.01, NOW_MS),
    }));
    expect(store.readWaiting()).toEqual(inEveryArrival('success'));
  });

  it("retains the innermost span's trial row if the outermost is excluded", async () => {
    const values = { 'secagg.ranking_id': store.rankingIds.create('m', 0.01, NOW_MS) };
    await sendSeparately(
      parent('answer', { values: { ...values, 'llm.model_name': 'alias' } }),
      createSpan('111', 'serverError', { values }),
      child('cancelled', { values }),
    );
    expect(store.readWaiting()).toEqual({ m: ['failure'] });
  });

  it("joins the outermost span's score", async () => {
    await sendInEveryArrival(['answer', 'cancelled', 'answer'], (call) => ({ 'gen_ai.response.id': call }));
    for (const call of ARRIVAL_CALLS) store.tables.requests.score([`response:${call}`], 0.5, NOW_MS);
    const rows = readWaiting(
      store.tables,
      ARRIVAL_CALLS.map((call) => `${call}:general`),
    );
    expect(rows.map(({ quality }) => quality)).toEqual(ARRIVALS.map(() => 0.5));
  });

  it("uses the innermost span's model within a batch", async () => {
    await send([[parent('answer'), child('cancelled'), createSpan('111', 'serverError', { values: PRIMARY })]]);
    expectCounts({ primary: ['failure'] });
  });

  it.each([
    ['innermost', 0, 'failure'],
    ['outermost', 2, 'success'],
  ])('retains only the %s span if a round has claimed it', async (_, level, outcome) => {
    const spans = createChain(['serverError', 'cancelled', 'answer']);
    await sendSeparately(spans[level]);
    claim(store.tables, 'round', ['m:general']);
    await sendSeparately(spans[2 - level], spans[1]);
    settleClaim(store.tables, 'round', 'unused');
    expectCounts({ m: [outcome] });
  });

  it('connects a retry through a span that was skipped with its child', async () => {
    await sendSeparately(...createChain(['rateLimit', 'noOutput', 'timeout']), createSpan('112', 'answer'));
    expectCounts({ m: ['success'] });
  });

  it('counts a rejected span that is corrected and sent again', async () => {
    await sendSeparately(child('namelessText'), ...createChain(['serverError', 'text', 'answer']));
    expectCounts({ m: ['failure'] });
  });

  it.each<[string, SpanOptions, SpanOptions]>([
    ['the middle span is no model call', {}, { values: { 'openinference.span.kind': 'TOOL' } }],
    ['the innermost span ended earlier', { endMs: -5000 }, {}],
  ])('counts two calls if %s', async (_, ...options) => {
    await send([createChain(['serverError', 'cancelled', 'answer'], (level) => options[level])]);
    expectCounts({ m: ['failure', 'success'] });
  });
});

it('connects two spans through eight skipped ones', async () => {
  await send([createChain(['serverError', ...Array<Kind>(8).fill('cached'), 'answer'])]);
  expectCounts({ m: ['failure'] });
});

it('merges a parent with one of two children that end apart', async () => {
  await sendSeparately(
    parent('answer', { endMs: -400 }),
    child('serverError', { endMs: -1200 }),
    createSpan('12', 'answer', { endMs: 200 }),
  );
  expectCounts({ m: ['failure', 'success'] });
});

describe.each(['with', 'without'])('in any order, with repeated batches, restarts and %s quotas', (quotas) => {
  const CALLS = Array.from({ length: 30 }, (_, i) => `call-${i}-x`);
  const BATCHES = [0, 1, 2, 3];

  async function checkTraces(traces: fc.Arbitrary<Trace>, numRuns: number): Promise<void> {
    const repeat = <T>(item: fc.Arbitrary<T>, length: number) =>
      fc.array(item, { minLength: length, maxLength: length });
    const delivery = fc.record({ batches: fc.subarray(BATCHES, { minLength: 1, maxLength: 2 }), position: fc.nat() });
    const call = traces.chain((trace) =>
      fc.record({
        trace: fc.constant(trace),
        offsetMs: fc.nat(4000),
        deliveries: repeat(delivery, trace.spans.length),
      }),
    );
    const property = fc.property(repeat(call, CALLS.length), fc.nat(2), async (calls, restartAfter) => {
      const dataDir = mkdtempSync(join(directory(), 'run-'));
      reopen(dataDir);
      if (quotas === 'with') store.signQuotas(CALLS);
      const spans = calls.flatMap(({ trace, offsetMs, deliveries }, i) =>
        trace.spans.map(({ path, kind, endMs }, j) => ({
          span: createSpan(path, kind, { call: CALLS[i], endMs: offsetMs + endMs }),
          ...deliveries[j],
        })),
      );
      spans.sort((a, b) => a.position - b.position);
      for (const batch of BATCHES) {
        await send([spans.filter(({ batches }) => batches.includes(batch)).map(({ span }) => span)]);
        if (batch === restartAfter) reopen(dataDir);
      }
      const counted = store.readWaiting();
      calls.forEach(({ trace, deliveries }, i) => {
        const acceptable = trace.listAcceptable(deliveries.map(({ batches }) => batches[0]));
        // The call is part of the comparison, so that a failure shows it.
        const withCall = (rows: string[] = []): string => JSON.stringify({ rows, ...calls[i] });
        expect(acceptable.map(withCall)).toContain(withCall(counted[CALLS[i]]));
      });
      expectCounts(counted);
    });
    await fc.assert(property, { numRuns, endOnFailure: true, plugins: [fc.unbiased()] });
  }

  it('counts two or three nested spans like the most informative one', async () => {
    await checkTraces(generateChains(), 6);
  });

  it('counts each request inside a common parent as if it were alone', async () => {
    await checkTraces(generateTrees(), 3);
  });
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
