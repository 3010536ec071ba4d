import { inspect } from 'node:util';
import { indexPriors } from '@secagg/priors';
import { type Conversation, type RouteRequest } from '../src';
import { createPriors, Gateway } from './gateway';

const HOUR_MS = 3_600_000;
let gateway: Gateway;
beforeEach(() => (gateway = new Gateway()));

/** Starts a conversation on a model that the ranking would not choose. */
const startOnThird = (conversation: Conversation, caller = 'a') =>
  gateway.route({ candidates: ['third'], conversation, caller });
const choose = (conversation: Conversation, caller = 'a') => gateway.route({ conversation, caller }).best;
const answer = (model: string, fields: object) =>
  gateway.pipeline.recordAnswer({ model, caller: 'a', endedAtMs: gateway.nowMs, ...fields }, gateway.nowMs);

describe('affinity', () => {
  it.each(['session', 'opening'])('never switches interleaved conversations identified by %s', (kind) => {
    gateway.priors = indexPriors(['first', 'second', 'third'].flatMap((model) => createPriors(model, 0.9, 100)));
    const models = Array.from({ length: 50 }, () => new Set<string>());
    for (let turn = 0; turn < 20; turn++, gateway.nowMs += 60_000)
      models.forEach((used, id) => {
        const conversation = { [kind]: `${id}`, first_turn: turn === 0 };
        used.add(gateway.route({ conversation, exploration: 'thompson' }).best);
      });
    expect(models.filter(({ size }) => size > 1)).toEqual([]);
    expect(new Set(models.flatMap((used) => [...used])).size).toBe(3);
  });

  it('prefers the newest response id, then the session, then the opening', () => {
    startOnThird({ opening: 'o' });
    answer('second', { session: 's', responseIds: ['older'] });
    answer('first', { responseIds: ['newer'] });
    expect(choose({ opening: 'o' })).toBe('third');
    expect(choose({ opening: 'o', session: 's', continues: ['unknown'] })).toBe('second');
    expect(choose({ opening: 'o', session: 's', continues: ['older', 'newer', 'unknown'] })).toBe('first');
  });

  it('separates callers that use the same ids', () => {
    answer('third', { session: 's', responseIds: ['r'] });
    expect(choose({ session: 's', continues: ['r'] }, 'b')).toBe('first');
  });

  it('leaves an unhealthy model and returns when it has recovered', () => {
    choose({ session: 's' });
    gateway.report('first', 'error', {}, 5);
    expect(choose({ session: 's' })).toBe('second');
    gateway.nowMs += 30_000;
    expect(choose({ session: 's' })).toBe('second');
    gateway.report('first', undefined, {}, 5);
    expect(choose({ session: 's' })).toBe('first');
    expect(gateway.pipeline.getStatus(gateway.nowMs).conversation_switches).toBe(1);
  });

  it('stays on the model of a successful probe', () => {
    gateway.report('first', 'error', {}, 5);
    for (let request = 0; request < 3; request++) gateway.route();
    gateway.nowMs += 5000;
    expect(choose({ session: 's' })).toBe('first');
    gateway.report('first', undefined);
    expect(choose({ session: 's' })).toBe('first');
  });

  it("stays when the caller's other requests are rejected", () => {
    choose({ session: 's' });
    gateway.report('first', 'request', { caller: 'a' }, 5);
    expect([choose({ session: 's' }), choose({ session: 'new' })]).toEqual(['first', 'second']);
  });

  it('leaves a model that is no longer a candidate', () => {
    startOnThird({ session: 's' });
    gateway.route({ conversation: { session: 's' }, caller: 'a', candidates: ['first', 'second'] });
    expect(gateway.pipeline.listDecisions(1)).toMatchObject([{ model: 'first', switched_from: 'third' }]);
  });

  it('ignores a report that predates the latest move', () => {
    startOnThird({ session: 's' });
    answer('second', { session: 's', endedAtMs: gateway.nowMs - 1000 });
    expect(choose({ session: 's' })).toBe('third');
  });

  it('matches a reported alias to its candidate', () => {
    gateway = new Gateway(1, { resolveModel: (model) => model.replace('-2025', '') });
    answer('third-2025', { session: 's' });
    expect(choose({ session: 's' })).toBe('third');
  });

  it('ranks a repeated one-off prompt again', () => {
    const conversation = { opening: 'o', first_turn: true };
    startOnThird(conversation);
    const choices = [4000, 4000, 4000].map((delayMs) => ((gateway.nowMs += delayMs), choose(conversation)));
    expect(choices).toEqual(['third', 'third', 'first']);
  });

  it('does not let a new conversation move one with the same opening', () => {
    startOnThird({ opening: 'hi' });
    gateway.nowMs += 60_000;
    choose({ opening: 'hi', first_turn: true });
    expect(choose({ opening: 'hi' })).toBe('third');
  });

  it('does not bind a shadow request', () => {
    gateway.route({ candidates: ['third'], conversation: { session: 's' }, caller: 'a', taken: 'third' });
    expect(choose({ session: 's' })).toBe('first');
  });

  it('forgets a conversation after 24 idle hours', () => {
    startOnThird({ session: 's' });
    const choices = [23, 23, 24].map((hours) => ((gateway.nowMs += hours * HOUR_MS), choose({ session: 's' })));
    expect(choices).toEqual(['third', 'third', 'first']);
  });

  it('stays within its size limit and retains active conversations', () => {
    gateway = new Gateway(1, { affinityEntries: 100 });
    startOnThird({ session: 'active' });
    for (let i = 0; i < 1000; i++) {
      answer('first', { session: `${i}`, responseIds: [`${i}a`, `${i}b`] });
      if (i % 20 === 0) expect(choose({ session: 'active' })).toBe('third');
    }
    expect(gateway.pipeline.getStatus(gateway.nowMs).affinity_entries).toBeLessThanOrEqual(100);
  });

  it.each([{ session: 's' }, { continues: ['r'] }])("retains %j during another caller's flood of ids", (ids) => {
    gateway = new Gateway(1, { affinityEntries: 100 });
    answer('third', { session: 's', responseIds: ['r'] });
    for (let i = 0; i < 1000; i++) answer('first', { caller: 'flood', session: `${i}`, responseIds: [`${i}`] });
    expect(choose(ids)).toBe('third');
  });

  it('retains the latest conversations of a busy caller among many idle callers', () => {
    gateway = new Gateway(1, { affinityEntries: 160 });
    for (let i = 0; i < 1003; i++) answer('first', { caller: `idle-${i}`, session: 's' });
    const sessions = Array.from({ length: 40 }, (_, i) => `${i}`);
    for (const session of sessions) answer('third', { session });
    expect(new Set(sessions.map((session) => choose({ session })))).toEqual(new Set(['third']));
  });

  it('retains no id or text in memory', () => {
    choose({ opening: 'secret opening' }, 'secret caller');
    answer('first', { session: 'secret session', responseIds: ['secret response'] });
    gateway.report('first', 'error', { caller: 'secret caller', id: 'secret call' }, 5);
    const memory = inspect(gateway.pipeline, { depth: Infinity });
    expect(memory).toContain('boundAtMs');
    expect(memory).not.toContain('secret');
  });
});

it('ranks a repeated opening again if its task differs', () => {
  const gateway = new Gateway();
  const conversation = { opening: 'Hello', first_turn: true };
  gateway.route({ task: 'code', candidates: ['second'], conversation });
  expect(gateway.route({ task: 'code', conversation })).toMatchObject({ best: 'second', reason: 'affinity' });
  expect(gateway.route({ task: 'writing', conversation })).toMatchObject({ best: 'first', reason: 'ranked' });
});

describe('when a fallback has answered one turn', () => {
  const session = 's';
  const turn = (fields: Partial<RouteRequest> = {}, continues?: string[]) => {
    gateway.nowMs += 1000;
    return gateway.route({ conversation: { session, continues }, caller: 'a', ...fields }).best;
  };
  beforeEach(() => {
    turn();
    answer('second', { session, responseIds: ['text', 'reasoning'], portableIds: ['text'] });
  });

  it.each([
    [undefined, 'first'],
    [['text'], 'first'],
    [['edited', 'text'], 'first'],
    [['reasoning', 'text'], 'second'],
    [['text', 'not reported yet'], 'second'],
  ])('sends turns that continue %j to %s', (continues, model) => {
    expect([turn({}, continues), turn({}, continues)]).toEqual([model, model]);
  });

  it('stays on its own model after that has answered', () => {
    turn({}, ['text']);
    answer('first', { session, responseIds: ['later'] });
    expect(turn({}, ['text', 'later'])).toBe('first');
  });

  it('tries to return less often while every return fails', () => {
    const returns = Array.from({ length: 100 }, () => turn() === 'first' && (answer('second', { session }), true));
    expect(returns.flatMap((hasReturned, index) => (hasReturned ? index : []))).toEqual([
      0, 2, 6, 14, 30, 46, 62, 78, 94,
    ]);
  });

  it('probes its own model if there is no other traffic', () => {
    gateway.report('first', 'error', {}, 5);
    for (let i = 0; i < 60; i++) {
      const model = turn();
      gateway.report(model, undefined);
      answer(model, { session });
    }
    expect([gateway.getHealth()?.health, turn()]).toEqual(['healthy', 'first']);
  });

  describe('and only the fallback has a long prompt in its cache', () => {
    const price = (usd: number) => ({ input_usd_per_token: usd, output_usd_per_token: usd });
    const long = (usd: number) => ({ input_tokens: 50_000, prices: { first: price(usd), second: price(2e-6) } });
    beforeEach(() => {
      for (let i = 0; i < 400; i++) turn({ candidates: ['second'] });
    });

    it('stays until the conversation pauses', () => {
      expect(turn(long(3e-6))).toBe('second');
      gateway.nowMs += 300_000;
      expect(turn(long(3e-6))).toBe('first');
    });

    it('returns to a cheaper model', () => expect(turn(long(1e-6))).toBe('first'));
  });
});

it('moves a conversation that began in an outage to the recovered model', () => {
  gateway.report('first', 'error', {}, 5);
  expect(choose({ session: 's' })).toBe('second');
  gateway.report('first', undefined, {}, 5);
  expect(choose({ session: 's' })).toBe('first');
});

it('does not return to an explored model that never answered', () => {
  gateway = new Gateway(1, { scoredShare: 1 });
  const start = (session: string) => gateway.route({ caller: 'a', can_score: true, conversation: { session } }).reason;
  const session = ['s', 't', 'u', 'v', 'w'].find((id) => start(id) === 'explore');
  expect(session).toBeDefined();
  answer('first', { session });
  expect(choose({ session })).toBe('first');
});
