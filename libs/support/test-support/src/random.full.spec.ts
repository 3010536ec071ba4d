import { gaussianFrom, uniform, UnsafeDraw, unsafeSeededRandom } from './random';

// Simulator and crash-test reports cite seeds, so the output for a seed must never change.
it('produces fixed output for a given seed', () => {
  const next = uniform(20240101);
  expect([next(), next(), next()]).toEqual([0.5047466824762523, 0.39312056615017354, 0.46913501154631376]);
  expect(Buffer.from(unsafeSeededRandom('seed')(8)).toString('hex')).toBe('1024e03ef1672193');
  const draw = new UnsafeDraw('seed');
  expect([draw.below(1000), draw.below(0), draw.chance(0.5), draw.pick(['a', 'b', 'c']), [...draw.bytes(3)]]).toEqual([
    458,
    0,
    true,
    'b',
    [199, 132, 1],
  ]);
});

it('treats a seed as a 32-bit integer', () => {
  expect(uniform(-1)()).toBe(uniform(2 ** 32 - 1)());
});

it('produces the same byte stream regardless of request sizes', () => {
  const [whole, parts] = [unsafeSeededRandom('seed'), unsafeSeededRandom('seed')];
  expect([...parts(3), ...parts(5)]).toEqual([...whole(8)]);
});

it('generates standard normal numbers', () => {
  const next = gaussianFrom(uniform(7));
  const drawn = Array.from({ length: 10_000 }, next);
  const mean = drawn.reduce((sum, value) => sum + value, 0) / drawn.length;
  expect(Math.abs(mean)).toBeLessThan(0.05);
  expect(drawn.reduce((sum, value) => sum + (value - mean) ** 2, 0) / drawn.length).toBeCloseTo(1, 1);
});
