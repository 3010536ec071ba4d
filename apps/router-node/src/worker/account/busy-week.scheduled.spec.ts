import { measureGrowth, measureWorstError, simulateBusyWeek } from '../../../test/support/busy-week';
import { useTestFolder } from '../../../test/support/test-directory';

jest.setTimeout(1_800_000);

const directory = useTestFolder();
/** The pair has 15,625 places, and half as many rows can await deletion. */
const MAX_ROWS = 1.5 * 15_625;
/** A row needs about 0.4 KB. */
const MAX_DISK_MB = 10;

describe('over a week at four requests a second, with the recommended quota', () => {
  it('follows a change within one round, with flat disk and memory use', async () => {
    const records = await simulateBusyWeek(directory(), { scale: 50, idEvery: 100, quotas: true });
    console.table(records);
    expect(new Set(records.map(({ observations }) => observations))).toEqual(new Set([2500]));
    expect(Math.max(...records.map(({ waiting }) => waiting))).toBeLessThanOrEqual(MAX_ROWS);
    expect(measureWorstError(records)).toBeLessThan(6.5);
    // After a round, only the ids, the records of rounds and the account remain.
    expect(Math.max(...records.map(({ retainedMb }) => retainedMb))).toBeLessThan(0.5);
    expect(Math.max(...records.map(({ diskMb }) => diskMb))).toBeLessThan(MAX_DISK_MB);
    expect(measureGrowth(records, 'memoryMb')).toBeLessThan(1.15);
  });
});
