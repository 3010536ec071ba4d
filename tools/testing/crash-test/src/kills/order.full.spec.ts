import { UnsafeDraw } from '@secagg/test-support/random';
import { type CrashPoint } from '../points';
import { type Fixture } from '@secagg/testbed/crashes/fixture';
import { type KillOrder, matrixOrders, randomOrders } from './order';

const fixture = {
  draw: new UnsafeDraw('w'),
  fleet: { kind: 'exact', routers: ['router-0', 'router-1', 'router-2'], members: ['router-0'] },
} as unknown as Fixture;
const point = (role: CrashPoint['role'], name: string, need: CrashPoint['need'] = 'round'): CrashPoint => ({
  role,
  name,
  need,
});

describe('matrixOrders', () => {
  it('visits every point, deferring those whose processes are busy', () => {
    const orders = matrixOrders(
      [point('coordinator', 'a'), point('coordinator', 'b'), point('member', 'c')],
      () => undefined,
    );
    const busy = new Set<string>();
    const next = () => orders.next(fixture, busy);
    expect(next()).toMatchObject({ name: 'coordinator', at: { name: 'a' } });
    busy.add('coordinator');
    expect(next()).toMatchObject({ name: 'router-0', at: { name: 'c' } });
    expect(next()).toBeUndefined();
    expect(orders.isDone).toBe(false);
    busy.clear();
    expect(next()).toMatchObject({ at: { name: 'b' } });
    expect(orders.isDone).toBe(true);
  });

  it('retries a missed point and gives up after four attempts', () => {
    const unreached: CrashPoint[] = [];
    const orders = matrixOrders([point('router', 'a', 'observe')], (missed) => unreached.push(missed));
    for (let tries = 0; tries < 4; tries++) {
      expect(unreached).toEqual([]);
      const order = orders.next(fixture, new Set());
      expect(order).toMatchObject({ name: 'router-2' });
      if (order) orders.missed(order);
    }
    expect(orders.isDone).toBe(true);
    expect(unreached.map(({ name }) => name)).toEqual(['a']);
  });
});

describe('randomOrders', () => {
  const drawn = (seed: string, busyAt: (turn: number) => ReadonlySet<string> = () => new Set()) => {
    const orders = randomOrders(new UnsafeDraw(seed), () => false);
    const given: KillOrder[] = [];
    for (let turn = 0; given.length < 300; turn++) {
      const order = orders.next(fixture, busyAt(turn));
      if (order) given.push(order);
    }
    return given;
  };

  it('generates the same varied orders from the same seed', () => {
    const given = drawn('a');
    expect(drawn('a')).toEqual(given);
    expect(drawn('b')).not.toEqual(given);
    expect(new Set(given.map(({ name }) => name))).toEqual(
      new Set(['coordinator', 'router-0', 'router-1', 'router-2']),
    );
    expect(given.some(({ at }) => at === undefined)).toBe(true);
    expect(given.some(({ gently }) => gently)).toBe(true);
    expect(given.some(({ others }) => others.length === 3)).toBe(true);
    expect(given.some(({ at, occurrence }) => at !== undefined && occurrence > 1)).toBe(true);
  });

  it('waits for busy processes without changing the sequence', () => {
    const names = ['coordinator', 'router-0', 'router-1', 'router-2'];
    const given = drawn('a', (turn) => new Set(names.filter((_, i) => (turn >> i) % 2 === 1)));
    expect(given).toEqual(drawn('a'));
    const orders = randomOrders(new UnsafeDraw('a'), () => false);
    const { name } = given[0];
    expect(orders.next(fixture, new Set([name]))).toBeUndefined();
    expect(orders.next(fixture, new Set(names.filter((other) => other !== name)))?.name).toBe(
      given[0].others.length > 0 ? undefined : name,
    );
  });
});
