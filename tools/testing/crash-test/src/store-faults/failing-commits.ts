/**
 * Makes a chosen commit of a real process fail. The process preloads a module that wraps its SQLite driver. The test
 * requests a failure by writing a file, which the module deletes when it fails the commit.
 */
import { existsSync, renameSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type CrashFleet } from '@secagg/testbed/crashes/crash-fleet';

/** SQLite rolls back by itself after SQLITE_FULL. After the other errors, the transaction remains open. */
export type CommitError = 'SQLITE_BUSY' | 'SQLITE_FULL' | 'SQLITE_IOERR_FSYNC';

const getRequestPrefix = (fleet: CrashFleet, name: string): string => fleet.at(`${name}.fail-`);

/** Only a commit with changes fails, because an empty one does not write to the disk. */
const PRELOAD = `
const { existsSync, readFileSync, rmSync } = require('node:fs');
const { basename } = require('node:path');
const Database = require(DRIVER);
const { exec, prepare } = Database.prototype;
const read = (db, sql) => prepare.call(db, sql).raw().all([])[0][0];
const changesAtBegin = new WeakMap();
const requests = new WeakMap();
const insertedTables = new Set();
let passedCommits = 0;

function check(db, sql) {
  if (/^begin/i.test(sql)) {
    changesAtBegin.set(db, read(db, 'SELECT total_changes()'));
    insertedTables.clear();
  }
  if (!/^commit/i.test(sql)) return;
  if (!requests.has(db)) requests.set(db, PREFIX + basename(read(db, 'SELECT file FROM pragma_database_list')));
  const request = requests.get(db);
  if (!existsSync(request) || read(db, 'SELECT total_changes()') === changesAtBegin.get(db)) return;
  const { code, afterCommits, table } = JSON.parse(readFileSync(request, 'utf8'));
  if (table && !insertedTables.has(table)) return;
  if (passedCommits++ < afterCommits) return;
  passedCommits = 0;
  rmSync(request, { force: true });
  if (code === 'SQLITE_FULL') exec.call(db, 'ROLLBACK');
  throw new Database.SqliteError('the crash test has failed this commit', code);
}

Database.prototype.exec = function (sql) {
  check(this, sql);
  return exec.call(this, sql);
};
Database.prototype.prepare = function (sql) {
  const statement = prepare.call(this, sql);
  const run = statement.run.bind(statement);
  const [, table] = /^insert into (\\w+)/i.exec(sql) ?? [];
  if (table) statement.run = (...values) => (insertedTables.add(table), run(...values));
  return statement;
};
`;

/** Returns the path of the module that the process must preload. */
export function writePreload(fleet: CrashFleet, name: string, script: string): string {
  const driver = JSON.stringify(createRequire(script).resolve('libsql'));
  const prefix = JSON.stringify(getRequestPrefix(fleet, name));
  return fleet.write(`${name}.preload.cjs`, `const DRIVER = ${driver};\nconst PREFIX = ${prefix};${PRELOAD}`);
}

export interface CommitFailure {
  hasHappened(): boolean;
  cancel(): void;
}

/** Makes a commit of a database fail, after the given number have succeeded. */
export function failCommit(
  fleet: CrashFleet,
  name: string,
  database: string,
  failure: { readonly code: CommitError; readonly afterCommits: number; readonly table: string | undefined },
): CommitFailure {
  const request = getRequestPrefix(fleet, name) + database;
  // The process must never read a partly written file.
  renameSync(fleet.write(`${name}.request`, JSON.stringify(failure)), request);
  return { hasHappened: () => !existsSync(request), cancel: () => rmSync(request, { force: true }) };
}
