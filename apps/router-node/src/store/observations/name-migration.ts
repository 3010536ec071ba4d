/**
 * Moves the names that releases up to 0.6 stored in `reported_request` to `request_names`. A full store has millions of
 * names, which are too many for one transaction. Each step is one atomic statement, and the database's contents
 * determine the next step, so the migration resumes after a kill.
 *
 * It finishes before the node accepts reports. Otherwise, every lookup, merge and deletion would handle two tables.
 */
import { type Database } from '@secagg/journal/sqlite';

const NAMES_PER_STEP = 20_000;
const STEPS_PER_REPORT = 50;

/** Runs all remaining steps. A new or upgraded store reports no progress. */
export function migrateNames(database: Database, onProgress?: (text: string) => void): void {
  const total = estimateSteps(database);
  if (total > 0)
    onProgress?.(
      'upgrading observations.db before accepting requests; an interrupted upgrade resumes at the next start',
    );
  for (let step = 1; !migrateSomeNames(database); step++)
    if (step % STEPS_PER_REPORT === 0) onProgress?.(`upgrading observations.db: step ${step} of about ${total}`);
}

/** Each name is first copied and then deleted. */
function estimateSteps(database: Database): number {
  if (!exists(database, 'reported_request')) return 0;
  const sql = 'SELECT count(*) + total(observation > ?) FROM reported_request';
  const [names] = database.get(sql, findLastCopied(database)) as [number];
  return Math.ceil(names / NAMES_PER_STEP);
}

const exists = (database: Database, name: string): boolean =>
  database.get('SELECT 1 FROM sqlite_schema WHERE name = ?', name) !== undefined;

const findLastCopied = (database: Database): number =>
  database.get('SELECT coalesce(max(observation), -1) FROM request_names')?.[0] as number;

/**
 * Runs one step. Nothing else may write to `request_names` until the migration is complete.
 * @returns whether the migration is complete
 */
export function migrateSomeNames(database: Database, limit = NAMES_PER_STEP): boolean {
  if (!exists(database, 'reported_request')) return true;
  if (!database.get('SELECT 1 FROM reported_request LIMIT 1')) {
    database.run('DROP TABLE reported_request');
    database.checkpoint();
  } else if (exists(database, 'reported_request_by_age')) {
    // The copy reuses the pages of this index.
    database.run('DROP INDEX reported_request_by_age');
  } else if (exists(database, 'reported_request_by_observation')) {
    if (copySomeNames(database, limit) === 0) database.run('DROP INDEX reported_request_by_observation');
  } else {
    // Without the indexes, deleting in key order writes each page once.
    const lowest = 'SELECT request FROM reported_request ORDER BY request LIMIT ?';
    database.run(`DELETE FROM reported_request WHERE request <= (SELECT max(request) FROM (${lowest}))`, limit);
  }
  return false;
}

/** Copies all names of the next observations, and returns the number of new rows. */
function copySomeNames(database: Database, limit: number): number {
  const next = 'SELECT observation FROM reported_request WHERE observation > ?1 ORDER BY observation LIMIT ?2';
  return database.run(
    `INSERT INTO request_names (observation, at_ms, names)
     SELECT observation, at_ms, group_concat(request) FROM reported_request
     WHERE observation > ?1 AND observation <= (SELECT max(observation) FROM (${next}))
     GROUP BY observation, at_ms`,
    findLastCopied(database),
    limit,
  );
}
