import { join } from 'node:path';
import { simulateSmallFleet } from '@secagg/fixtures/small-fleet';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { RoundHistory } from './round-history';
import { routerMigrations } from './router-migrations';

const directory = useTestFolder();

it('stores the period and the spans of a round', () => {
  const [round] = simulateSmallFleet(7);
  const { layout, source, period, spans, carriedRounds } = round;
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  const history = new RoundHistory(database);
  history.put({ ...round, cluster: 'c', isOfUse: true, isOurs: true, source: { ...source, layout } }, round.timeMs);
  expect(carriedRounds).toHaveLength(6);
  expect(history.get('c', 7)).toMatchObject({ period, spans, carriedRounds });
  database.close();
});
