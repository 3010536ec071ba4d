import { roundLayoutSchema } from '@secagg/schema/internal';
import { catalogueFor } from './catalogue';

describe('catalogueFor', () => {
  it.each([
    [3, 3],
    [1024, 1025],
    [100_000, 100_000],
    [458_752, 458_752],
    [1, 3],
  ])('rounds a dimension of %p to %p', (requested, actual) => {
    const { keys, fields, dimension } = catalogueFor(requested);
    expect(dimension).toBe(actual);
    expect(keys.length * fields.length).toBe(actual);
    const layout = {
      keys: [...keys],
      fields: [...fields],
      max_requests_per_router: 10,
      max_participants: 10,
      word_bits: 48,
    };
    expect(roundLayoutSchema.safeParse(layout).success).toBe(true);
  });

  it('exceeds the requested dimension by at most two words', () => {
    for (let dimension = 3; dimension < 400; dimension++)
      expect(catalogueFor(dimension).dimension - dimension).toBeLessThanOrEqual(2);
  });

  it.each([0, -1, 1.5, 458_753, NaN])('rejects %p', (dimension) => {
    expect(() => catalogueFor(dimension)).toThrow(RangeError);
  });
});
