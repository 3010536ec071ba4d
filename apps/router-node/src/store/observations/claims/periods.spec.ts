import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../../test/support/test-directory';
import { observationMigrations, OBSERVATIONS_FILE } from '../observation-migrations';
import { PeriodTable } from './periods';

const directory = useTestFolder();
/** The migrations of release d4c6b0b7. */
const RELEASED = observationMigrations.slice(0, 19);

it.each([
  ['a new store', 'catalogue_of = NULL', false],
  ['a released store', "catalogue_of = 'cluster'", true],
  ['a released store with undated signals', "catalogue_of = 'cluster', signal_end_ms = 1", false],
])('records the age of %s once', (_, state, isOlder) => {
  const file = join(directory(), OBSERVATIONS_FILE);
  const released = Database.open(file, RELEASED);
  released.run(`UPDATE state SET ${state}`);
  released.close();
  const database = Database.open(file, observationMigrations);
  for (const nowMs of [1000, 2000])
    expect(new PeriodTable(database, () => nowMs).age).toEqual({ createdAtMs: 1000, isOlder });
  database.close();
});
