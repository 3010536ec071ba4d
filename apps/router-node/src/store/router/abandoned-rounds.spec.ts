/**
 * Tests the migration of abandoned rounds. Their data may have been published, so it must not enter another round.
 * Earlier releases requeued such data together with its charge.
 */
import { useTestFolder } from '../../../test/support/test-directory';
import { Database } from '@secagg/journal/sqlite';
import { ClaimOutcomeTable } from './claim-outcomes';
import { observationMigrations, OBSERVATIONS_FILE } from '../observations/observation-migrations';
import { openObservationTables } from '../observations/observation-tables';
import { routerMigrations } from './router-migrations';

const directory = useTestFolder();

it('deletes only the observations that carry a charge', () => {
  const earlier = Database.open(
    `${directory()}/${OBSERVATIONS_FILE}`,
    observationMigrations.filter(({ number }) => number < 7),
  );
  earlier.run('UPDATE state SET requests_per_requester = 2');
  earlier.run("INSERT INTO requester_queue VALUES ('a:x', 'r', 2)");
  for (const [id, requester, takenBy, ready, charged] of [
    [1, null, 'c/1', 1, 0],
    [2, 'r', null, 1, 0],
    [3, 'r', null, 1, 0],
    [4, 'r', null, 0, 0],
    [5, 'r', null, 1, 40],
    [6, null, 'c/1', 1, 40],
  ] as const)
    earlier.run(
      "INSERT INTO observation (id, key, body, requester, received_at_ms, taken_by, ready, charged_units) VALUES (?, 'a:x', '{}', ?, 1, ?, ?, ?)",
      id,
      requester,
      takenBy,
      ready,
      charged,
    );
  earlier.run("INSERT INTO claim VALUES ('c/1', 2)");
  earlier.close();

  const store = openObservationTables({
    dataDir: directory(),
    hash: (requester) => requester,
    requestsPerRequester: 2,
  });
  const waitingIds = () =>
    store.observations.waiting
      .ready(['a:x'])
      .map(({ id }) => id)
      .sort();
  expect(store.observations.counts()).toEqual({ waiting: 3, taken: 1 });
  expect(waitingIds()).toEqual([2, 3, 4]);
  expect(store.claims.settleNextChunk('c/1', 'unused')).toBe(true);
  expect(waitingIds()).toEqual([1, 2, 3, 4]);
  store.close();
});

it('converts a pending charged release into a deletion', () => {
  const path = `${directory()}/router.db`;
  const earlier = Database.open(
    path,
    routerMigrations.filter(({ number }) => number < 15),
  );
  earlier.run(
    "INSERT INTO data_release VALUES ('c/1', 'published', NULL), ('c/2', 'unused', NULL), ('c/3', 'charged', 7)",
  );
  earlier.close();
  const database = Database.open(path, routerMigrations);
  expect(new ClaimOutcomeTable(database).all()).toEqual([
    { roundKey: 'c/1', outcome: 'published' },
    { roundKey: 'c/2', outcome: 'unused' },
    { roundKey: 'c/3', outcome: 'published' },
  ]);
  database.close();
});
