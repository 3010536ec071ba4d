import { ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { countRetainedRows, getSampleLimits } from './sample-limits';

describe('with the limits that join writes', () => {
  const rows = countRetainedRows(getSampleLimits({ maxRequestsPerRound: ROWS_PER_NODE }));

  it('retains two thirds of a store of 200,000 rows', () => {
    expect(rows).toBe(133_334);
  });

  it('fills the store in six hours at six requests a second', () => {
    expect(Math.round(rows / (6 * 3600))).toBe(6);
  });
});
