import { roundUpCost } from './round-up';

it.each([
  [0.0000010000000002205504, 1.001e-6],
  [1e-6, 1e-6],
  [0.99991, 1],
  [1.23449, 1.235],
  [0, 0],
])('rounds %p up to %p', (cost, rounded) => expect(roundUpCost(cost)).toBe(rounded));
