/** Tests duplicate detection, because a parent that has lost its data can include a round in a second total. */
import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { createClusterHash, type RoundNumber } from '@secagg/schema';
import { type CountedRound, TOTALS } from '@secagg/schema/internal/messages/total';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { useTestFolder } from '../../../test/support/test-directory';
import { CountedRounds, RoundHistory } from './round-history';
import { routerMigrations } from './router-migrations';

const directory = useTestFolder();
const cluster = createClusterHash('west', 'a-salt');
const NOW_MS = 1_800_000_000_000;
const DAY_MS = 86_400_000;

const round = (fleet: string, number: number): CountedRound => ({
  fleet,
  cluster,
  round: number as RoundNumber,
  decision_hash: new Uint8Array(32),
  participants: 5,
  noise_variance_numerator: 0,
  noise_variance_denominator: 1,
});

it('counts each round once while its total is retained', () => {
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  const history = new RoundHistory(database);
  const counted = new CountedRounds(database);
  const layout = { keys: ['m:t'], fields: defaultFields() };
  const source = { kind: 'sums', layout, sums: new Float64Array(layout.fields.length), noiseVariance: 1 } as const;
  const take = (totalMs: number, ...rounds: CountedRound[]): void =>
    database.transaction(() => {
      counted.add(totalMs, rounds);
      const known = { cluster: TOTALS, round: totalMs, timeMs: totalMs, participants: 5, layout, source };
      history.put({ ...known, isOfUse: false, isOurs: false }, totalMs);
    });

  take(NOW_MS, round('west', 1), round('north', 1));
  take(NOW_MS + 1, round('west', 2));
  expect(() => take(NOW_MS + 2, round('north', 2), round('west', 1))).toThrow(
    'round 1 of west is already included in an earlier total',
  );
  expect(history.list(TOTALS)).toEqual([NOW_MS + 1, NOW_MS]);
  // The rounds of a rejected total are not marked as counted.
  take(NOW_MS + 3, round('north', 2));
  take(NOW_MS + 60 * DAY_MS, round('west', 3));
  expect(history.list(TOTALS)).toHaveLength(1);
  take(NOW_MS + 60 * DAY_MS + 1, round('west', 1));
  database.close();
});
