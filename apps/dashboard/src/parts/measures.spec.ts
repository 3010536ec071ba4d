import { combineEstimates } from './measures';

describe('combineEstimates', () => {
  it('halves the error with four rounds that agree', () => {
    expect(combineEstimates(Array(4).fill({ value: 0.8, error: 0.1 }))).toEqual({
      value: expect.closeTo(0.8, 9),
      error: expect.closeTo(0.05, 9),
    });
  });

  it('gives a noisy round little weight', () => {
    const combined = combineEstimates([
      { value: 0.8, error: 0.01 },
      { value: 0, error: 1 },
    ]);
    expect(combined?.value).toBeCloseTo(0.8, 3);
  });

  it('uses the scatter of rounds without noise as their error', () => {
    expect(combineEstimates([0.7, 0.9].map((value) => ({ value, error: 0 })))).toEqual({
      value: expect.closeTo(0.8, 9),
      error: expect.closeTo(0.1, 9),
    });
  });

  it('returns nothing without rounds', () => {
    expect(combineEstimates([])).toBeUndefined();
  });
});
