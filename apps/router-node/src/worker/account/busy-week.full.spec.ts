import { measureGrowth, measureWorstError, simulateBusyWeek } from '../../../test/support/busy-week';
import { useTestFolder } from '../../../test/support/test-directory';

const directory = useTestFolder();

describe('over a week at 1/500 of the rate and the limits, without quotas', () => {
  it('follows a change within one round, with flat disk use', async () => {
    const records = await simulateBusyWeek(directory(), { scale: 500, idEvery: 4, quotas: false });
    expect(measureWorstError(records)).toBeLessThan(6.5);
    // The records of rounds and the account do not shrink with the scale, and add about 15% to this small store.
    expect(measureGrowth(records, 'diskMb')).toBeLessThan(1.25);
  });
});
