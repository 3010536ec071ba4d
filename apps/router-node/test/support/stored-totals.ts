import { join } from 'node:path';
import { readStoreKey, systemRandom } from '@secagg/host/identity-file';
import { type RetainedTotals } from '@secagg/schema/internal/layout/carried-totals';
import { CARRIED_VALUES } from '@secagg/schema/internal/layout/spans';
import { Database } from '@secagg/journal/sqlite';
import { observationMigrations } from '../../src/store/observations/observation-migrations';
import { openRowSeal } from '../../src/store/observations/rows/row-seal';

/**
 * Lists the values of a round that a stopped node has stored, which are all that a coordinator could make it carry.
 * @param directory the directory in which the node has joined
 */
export function listStoredValues(directory: string, router: string, round: number): string[] {
  const database = Database.open(join(directory, 'data', 'observations.db'), observationMigrations);
  try {
    const storeKey = readStoreKey('storeKeyFile', join(directory, 'store.key'));
    const seal = openRowSeal(database, { storeKey, router, random: systemRandom });
    return database.all('SELECT id, body FROM carried_totals WHERE round = ?', round).flatMap(([id, body]) => {
      const totals = JSON.parse(seal.open(body, 'carried_totals', id as number)) as RetainedTotals;
      return CARRIED_VALUES.flatMap((value) => Object.keys(totals[value]).map((key) => `${key} ${value}`));
    });
  } finally {
    database.close();
  }
}
