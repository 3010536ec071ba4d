import { measureGrowth, measureWorstError, simulateBusyWeek } from '../../../test/support/busy-week';
import { useTestFolder } from '../../../test/support/test-directory';

const directory = useTestFolder();
const TIMEOUT_MS = 4 * 3_600_000;

describe('over a week at 200 requests a second with default settings', () => {
  it(
    'follows a change within one round, with flat disk and memory use',
    async () => {
      const records = await simulateBusyWeek(directory(), 1, 100);
      console.table(records);
      expect(measureWorstError(records)).toBeLessThan(6.5);
      expect(measureGrowth(records, 'diskMb')).toBeLessThan(1.15);
      expect(measureGrowth(records, 'memoryMb')).toBeLessThan(1.15);
    },
    TIMEOUT_MS,
  );
});
