import { WorkQueue } from './admission';

const turn = () => new Promise((resolve) => setImmediate(resolve));

describe('WorkQueue', () => {
  it('starts all requests in order, in batches', async () => {
    const queue = new WorkQueue();
    const passed: number[] = [];
    const sizes: number[] = [];
    const all = Promise.all(Array.from({ length: 100 }, (_, i) => queue.turn().then(() => passed.push(i))));
    while (passed.length < 100) {
      const before = passed.length;
      await turn();
      sizes.push(passed.length - before);
    }
    await all;
    expect(passed).toEqual(Array.from({ length: 100 }, (_, i) => i));
    expect(Math.max(...sizes)).toBe(64);
  });

  it('accepts a bounded number of connections between batches', async () => {
    const queue = new WorkQueue();
    let passed = 0;
    for (let i = 0; i < 128; i++) void queue.turn().then(() => (passed += 1));
    let turns = 0;
    for (; passed < 128; turns++) {
      queue.connectionAccepted();
      await turn();
      expect([0, 64, 128]).toContain(passed);
    }
    expect(turns).toBeGreaterThan(30);
    expect(turns).toBeLessThan(100);
    expect(passed).toBe(128);
  });

  it('resumes after being idle', async () => {
    const queue = new WorkQueue();
    await queue.turn();
    for (let i = 0; i < 5; i++) await turn();
    await queue.turn();
  });
});
