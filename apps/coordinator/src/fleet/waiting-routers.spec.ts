import { WaitingRouters } from './waiting-routers';

describe('WaitingRouters', () => {
  it('counts a router once per cluster until its last poll ends', () => {
    const waiting = new WaitingRouters();
    const leave = [
      waiting.enter('a', 'r1'),
      waiting.enter('a', 'r1'),
      waiting.enter('a', 'r2'),
      waiting.enter('b', 'r1'),
    ];
    expect([waiting.countWaiting('a'), waiting.countWaiting('b'), waiting.countWaiting('c')]).toEqual([2, 1, 0]);
    leave[0]();
    expect(waiting.countWaiting('a')).toBe(2);
    leave[1]();
    leave[2]();
    expect([waiting.countWaiting('a'), waiting.countWaiting('b')]).toEqual([0, 1]);
  });
});
