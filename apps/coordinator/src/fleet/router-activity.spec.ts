import { SecaggError } from '@secagg/schema';
import { ACTIVE_WINDOW_MS, RouterActivity } from './router-activity';

it("records a router's last poll, version and rejections", () => {
  const activity = new RouterActivity();
  expect(activity.get('r1')).toEqual({ refusals: 0 });
  activity.recordPoll('r1', 'a', 'secagg/1.2.3', 10);
  activity.recordPoll('r1', 'a', undefined, 20);
  activity.recordRejection('r1', new SecaggError('unavailable', 'full'), 30);
  expect(activity.get('r1')).toEqual({ lastMs: 20, cluster: 'a', version: '1.2.3', refusals: 0 });
  activity.recordRejection('r1', new SecaggError('stale_round', 'too late'), 40);
  const lastRejection = { code: 'stale_round', detail: 'too late', atMs: 40 };
  expect(activity.get('r1')).toEqual({ lastMs: 20, cluster: 'a', version: '1.2.3', refusals: 1, lastRejection });
});

it('counts active routers per cluster across replicas', () => {
  const [one, other] = [new RouterActivity(), new RouterActivity()];
  one.recordPoll('r1', 'a', undefined, 10);
  one.recordPoll('r2', 'a', 'secagg/1.2.3 secagg-round/4', 10);
  other.recordPoll('r2', 'a', undefined, 5);
  other.recordPoll('r3', 'b', undefined, 20);
  for (const [from, to] of [
    [one, other],
    [other, one],
    [one, other],
  ])
    to.merge(from.serialize(20));
  for (const activity of [one, other]) {
    expect([activity.countActive(20), activity.countActive(20, 'a'), activity.countActive(20, 'b')]).toEqual([3, 2, 1]);
    expect(activity.get('r2')).toMatchObject({ lastMs: 10, version: '1.2.3' });
    expect(activity.countActive(15 + ACTIVE_WINDOW_MS)).toBe(1);
  }
});

it('shares the limits that nodes declined on until they rejoin', () => {
  const [one, other] = [new RouterActivity(), new RouterActivity()];
  one.recordPoll('r1', 'a', undefined, 10, 'limits.round_cost');
  other.merge(one.serialize(10));
  for (const activity of [one, other]) {
    expect([...activity.declined('a', 10)]).toEqual(['limits.round_cost']);
    expect([...activity.declined('b', 10)]).toEqual([]);
  }
  one.recordPoll('r1', 'a', undefined, 20);
  other.merge(one.serialize(20));
  for (const activity of [one, other]) expect([...activity.declined('a', 20)]).toEqual([]);
});

it('accepts a cause for declining only from a signed poll', () => {
  const [one, other] = [new RouterActivity(), new RouterActivity()];
  for (const router of ['signed', 'limited']) one.recordSignature(router, 10);
  for (const router of ['signed', 'forged']) one.recordPoll(router, 'a', undefined, 10, 'limits.accepted_terms');
  one.recordPoll('limited', 'a', undefined, 10, 'limits.round_cost');
  other.merge(one.serialize(10));
  for (const activity of [one, other]) {
    const causes = ['signed', 'forged', 'limited'].map((router) => activity.findDecline(router));
    expect(causes).toEqual(['consent', undefined, 'limits']);
  }
});
