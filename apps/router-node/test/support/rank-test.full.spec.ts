import { areDistinguishable, shareBelow } from './rank-test';

it('distinguishes samples that really differ', () => {
  expect(areDistinguishable([1, 2, 3, 4, 5, 6, 7, 8], [11, 12, 13, 14, 15, 16, 17, 18])).toBe(true);
  // One outlier does not hide the difference.
  expect(areDistinguishable([1, 2, 3, 4, 5, 6, 7, 99], [11, 12, 13, 14, 15, 16, 17, 18])).toBe(true);
  expect(areDistinguishable([1, 3, 5, 7, 9, 11, 13, 15], [2, 4, 6, 8, 10, 12, 14, 16])).toBe(false);
  expect(shareBelow([1, 2], [2, 3])).toBe(0.875);
});
