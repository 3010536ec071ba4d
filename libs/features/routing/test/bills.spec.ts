import { indexPriors, noOwnStatistics, priorOf, priorOptionsSchema } from '@secagg/priors';
import { type RouteRequest, routeRequestSchema, RoutingPipeline } from '../src';
import { BillLedger } from '../src/cost/bill-ledger';
import { type Bill, type BilledCall } from '../src/cost/bills';

const PRICE = { input_usd_per_token: 1e-6, output_usd_per_token: 0, cache_read_usd_per_token: 1e-7 };
const MODELS = ['a', 'b', 'c'];
const PROMPT = 10_000;
/** The list price of one prompt. */
const UNIT = 0.01;
const identity = (text: string) => text;

const createRequest = (fields: Partial<RouteRequest>) =>
  routeRequestSchema.parse({
    task: 'code',
    candidates: MODELS,
    default_model: 'a',
    prices: { a: PRICE, b: PRICE, c: PRICE },
    input_tokens: PROMPT,
    ...fields,
  });

class Rig {
  readonly ledger = new BillLedger({ hash: identity, hashCaller: identity, resolveModel: identity });
  nowMs = 0;
  stepMs = 1000;
  private count = 0;

  quote(fields: Partial<RouteRequest> = {}) {
    return this.ledger.quote(createRequest(fields), () => undefined, (this.nowMs += this.stepMs));
  }

  /** Returns the expected cost of a conversation with each model, in units. */
  expect(fields: Partial<RouteRequest> = {}): number[] {
    this.nowMs += 120_000;
    // A large ledger spreads its update over several requests.
    for (let i = 0; i < 15; i++) this.quote();
    return this.quote(fields).costs.map(
      ({ conversationUsd }) => Math.round((100 * Number(conversationUsd)) / UNIT) / 100,
    );
  }

  rank(model: string, fields: Partial<RouteRequest> = {}): string {
    const id = `${this.count++}`;
    this.quote(fields).accept(id, model);
    return id;
  }

  settle(rankingId: string, model: string, call: Partial<BilledCall> = {}, cacheRead = 0): Bill | undefined {
    const usage = { input: PROMPT, output: 0, cacheRead, cacheWrite: 0 };
    return this.ledger.settle({ rankingId, model, kind: 'answer', usage, ...call }, this.nowMs);
  }

  call(model: string, fields: Partial<RouteRequest> = {}, call: Partial<BilledCall> = {}, cacheRead = 0) {
    return this.settle(this.rank(model, fields), model, call, cacheRead);
  }

  /** @returns the bills of all turns */
  converse(model: string, count: number, turns: number, caller?: string, cacheRead = 0) {
    return Array.from({ length: count * turns }, (_, i) => {
      const conversation = { opening: `${model}${Math.floor(i / turns)}`, first_turn: i % turns === 0 };
      return this.call(model, { caller, conversation }, {}, i % turns === 0 ? 0 : cacheRead);
    });
  }
}

let rig: Rig;
beforeEach(() => (rig = new Rig()));
const repeat = (count: number, act: (index: number) => unknown) => Array.from({ length: count }, (_, i) => act(i));

describe('a rarely used model', () => {
  it('is expected to have the cache and the conversations of the traffic', () => {
    rig.converse('a', 30, 11, 'agent', PROMPT);
    expect(rig.expect({ caller: 'agent' })).toEqual([2, 2, 2]);
  });

  it('is not judged by its cold cache', () => {
    rig.stepMs = 100_000;
    for (let i = 0; i < 10; i++) {
      repeat(4, () => rig.call('a', {}, {}, PROMPT));
      rig.call('b');
    }
    const [a, b] = rig.quote({ caller: undefined }).costs;
    expect([a.conversationUsd, b.conversationUsd]).toEqual([expect.closeTo(0.001, 5), expect.closeTo(0.001, 5)]);
  });

  it('does not inherit the discount of another model', () => {
    repeat(10, () => rig.call('a', {}, { costUsd: UNIT / 2 }));
    expect(rig.expect()).toEqual([0.5, 1, 1]);
  });

  it('is not judged by one long conversation', () => {
    rig.converse('a', 30, 5);
    rig.converse('b', 1, 25);
    expect(rig.expect()[1]).toBeLessThan(8);
  });
});

describe('with several callers', () => {
  beforeEach(() => rig.converse('a', 30, 1, 'chat'));

  it("ignores one caller's long conversations and high bills for the others", () => {
    rig.converse('a', 30, 2, 'odd');
    rig.converse('b', 30, 40, 'odd');
    repeat(50, () => rig.call('c', { caller: 'odd' }, { costUsd: 3 * UNIT }));
    expect([rig.expect({ caller: 'chat' }), rig.expect({ caller: 'new' })]).toEqual([
      [1, 1, 1],
      [1, 1, 1],
    ]);
    expect(rig.expect({ caller: 'odd' })).toEqual([2, 40, 3]);
  });

  it('does not blame a model for the traffic that uses it', () => {
    for (const caller of ['agent-1', 'agent-2', 'agent-3']) rig.converse('b', 30, 10, caller);
    expect([rig.expect({ caller: 'chat' }), rig.expect({ caller: 'agent-1' })]).toEqual([
      [1, 1, 1],
      [10, 10, 10],
    ]);
  });

  it('learns from callers that have one conversation with one model each', () => {
    repeat(50, (i) => [rig.converse('a', 1, 3, `x${i}`), rig.converse('b', 1, 30, `y${i}`)]);
    const [a, b] = rig.expect({ caller: 'new' });
    expect(Math.abs(a / 3 - 1)).toBeLessThan(0.2);
    expect(Math.abs(b / 30 - 1)).toBeLessThan(0.2);
  });

  it('bounds its memory, and retains a quiet caller during a flood', () => {
    repeat(10, () => rig.call('b', { caller: 'chat' }, { costUsd: UNIT / 2 }));
    rig.stepMs = 1;
    repeat(3000, (i) => rig.call('a', { caller: 'flood', task: `t${i}` }));
    expect((JSON.parse(rig.ledger.profiles.serialize()) as unknown[]).length).toBeLessThanOrEqual(2000);
    expect(rig.expect({ caller: 'chat' })[1]).toBe(0.5);
  });
});

it.each([
  { costUsd: 1e6 },
  { usage: { input: 1e9, output: 1e9, cacheRead: 0, cacheWrite: 0 } },
  { usage: { input: 1e6, output: 0, cacheRead: 0, cacheWrite: 0 } },
])('limits the effect of the absurd report %j', (call) => {
  repeat(50, () => rig.call('a', {}, { costUsd: UNIT }));
  rig.call('a', {}, call);
  expect(rig.expect()[0]).toBeLessThan(1.1);
});

it('follows a conversation through stored responses that are reported late', () => {
  repeat(20, (i) => {
    const later = [0, 1].map((turn) => ({ opening: `${i}.${turn}`, first_turn: false, continues: [`r${i}.${turn}`] }));
    const ids = [{ opening: `${i}`, first_turn: true }, ...later].map((conversation) =>
      rig.rank('a', { conversation }),
    );
    ids.forEach((id, turn) => rig.settle(id, 'a', { responseId: `r${i}.${turn}` }));
  });
  expect(rig.expect()[0]).toBe(3);
});

it('follows a change in the bills within a few hundred calls', () => {
  repeat(300, () => rig.call('a', {}, { costUsd: UNIT }));
  repeat(300, () => rig.call('a', {}, { costUsd: 2 * UNIT }));
  expect(rig.expect()[0]).toBeGreaterThan(1.9);
});

it('halves the weight of bills after a week', () => {
  repeat(20, () => rig.call('a', {}, { costUsd: UNIT }));
  rig.nowMs += 7 * 86_400_000;
  repeat(10, () => rig.call('a', {}, { costUsd: 2 * UNIT }));
  expect(rig.expect()[0]).toBe(1.5);
});

it('applies a price tier to the later turns of a conversation', () => {
  const prices = { a: { ...PRICE, tiers: [{ ...PRICE, input_usd_per_token: 2e-6, above_input_tokens: PROMPT / 2 }] } };
  repeat(60, (i) => rig.call('a', { prices, conversation: { session: `${i >> 1}`, first_turn: i % 2 === 0 } }));
  expect(rig.expect({ prices })[0]).toBe(4);
});

it('scales the value of an answer with the conversation', () => {
  const before = rig.quote({ answer_usd: 1 }).costs[0].relative;
  rig.converse('a', 30, 10);
  expect(rig.quote({ answer_usd: 1 }).costs[0].relative).toBeCloseTo(before, 4);
  expect(rig.quote().costs[0].relative).toBeCloseTo(new Rig().quote().costs[0].relative, 3);
});

describe('a bill', () => {
  it('uses the list price if the report has no cost', () => {
    expect(rig.call('b', {}, {}, PROMPT)).toMatchObject({
      billedUsd: 0.001,
      replaces: { usd: UNIT, defaultUsd: UNIT },
    });
  });

  it("compares with the default model's own cache and number of turns", () => {
    rig.converse('a', 30, 11, undefined, PROMPT);
    rig.converse('b', 30, 41);
    const bills = rig.converse('b', 1, 41);
    expect(bills.reduce((sum, bill) => sum + Number(bill?.defaultUsd), 0)).toBeCloseTo(2 * UNIT, 3);
  });

  it('counts the default model once for an answer, its fallback and the judge', () => {
    const id = rig.rank('b');
    const bills = [rig.settle(id, 'b'), rig.settle(id, 'c'), rig.settle(id, 'c', { kind: 'judge', costUsd: 1 })];
    expect(bills.map((bill) => [bill?.billedUsd, bill?.defaultUsd])).toEqual([
      [UNIT, UNIT],
      [UNIT, 0],
      [1, 0],
    ]);
  });

  it("cancels the prediction for an answer from the gateway's cache", () => {
    const replaces = { usd: UNIT, defaultUsd: UNIT };
    expect(rig.call('b', {}, { isFree: true })).toMatchObject({ billedUsd: 0, defaultUsd: 0, replaces });
  });

  it('counts a call once, even if only its repeated report has the ranking id', () => {
    const id = rig.rank('b');
    const calls = [{ isRepeated: true }, { isRepeated: true }, { kind: 'judge' }, { kind: 'judge' }] as const;
    expect(calls.map((call) => rig.settle(id, 'b', call)?.kind)).toEqual(['answer', undefined, 'judge', undefined]);
  });
});

it.each([
  [0.5e-6, 0.5],
  [2e-6, 1],
  [10e-6, 2],
])('corrects list prices of 1 and 5 by an own mean of %d per token', (mean, factor) => {
  const cost = { count: 500, sum: 500 * mean, squares: 500 * mean ** 2 };
  const own = [{ timeMs: 0, statistics: { ...noOwnStatistics, count: 500, successes: 500, cost } }];
  const prior = priorOf('a:code', { rounds: [], own, nowMs: 0, isListed: true }, priorOptionsSchema.parse({}));
  const request = createRequest({ prices: { a: { ...PRICE, output_usd_per_token: 5e-6 } }, max_output_tokens: 0 });
  const context = { priors: indexPriors([prior]), nowMs: 0, random: Math.random };
  const [entry] = new RoutingPipeline({ hash: identity }).route(request, context).ranking;
  expect(Number(entry.expected_cost_usd) / UNIT).toBeCloseTo(factor, 1);
});
