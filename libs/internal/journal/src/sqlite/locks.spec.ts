import { join } from 'node:path';
import Libsql from 'libsql';
import { useTestFolder } from '../../test/support/test-directory';
import { Database } from './database';
import { whenUnlocked } from './locks';
import { Statements } from './statements';

const directory = useTestFolder();
const LOCKED = 'another process has locked the database';
const SCHEMA = `CREATE TABLE a (id INTEGER PRIMARY KEY);
  CREATE TABLE orphan (parent INTEGER REFERENCES a DEFERRABLE INITIALLY DEFERRED)`;
let database: Database;
let other: Libsql.Database;

beforeEach(() => {
  const path = join(directory(), 'x.db');
  database = Database.open(path, [{ number: 1, sql: SCHEMA }], { readable: true });
  other = new Libsql(path);
});
afterEach(() => {
  other.close();
  database.close();
});

const listCommitted = (): unknown[] => other.prepare('SELECT id FROM a').raw().all([]).flat();

describe.each<[string, () => unknown]>([
  ['a write', () => database.run('INSERT INTO a VALUES (?)', 1)],
  ['a write that returns rows', () => database.all('INSERT INTO a VALUES (?) RETURNING id', 1)],
  ["a query builder's write", () => database.statement('INSERT INTO a VALUES (?)').run([1])],
])('after %s has met a lock', (_, write) => {
  beforeEach(() => {
    other.exec('BEGIN IMMEDIATE');
    expect(write).toThrow(LOCKED);
    other.exec('ROLLBACK');
  });

  it('commits the next transaction, without the failed write', () => {
    database.transaction(() => database.run('INSERT INTO a VALUES (2)'));
    expect(listCommitted()).toEqual([2]);
  });

  it('commits the next write outside a transaction', () => {
    database.run('INSERT INTO a VALUES (2)');
    expect(listCommitted()).toEqual([2]);
  });
});

it('ends a read that has met a lock', () => {
  // Without a write-ahead log, a writer can lock out a reader, and an active reader locks out the writer.
  const [reader, writer] = [0, 1].map(() => new Libsql(join(directory(), 'plain.db')));
  writer.exec(SCHEMA);
  const statements = new Statements(reader);
  const read = (sql: string) => statements.use(sql, (statement) => statement.all([]));
  read('SELECT 1 FROM a');
  writer.exec('BEGIN EXCLUSIVE');
  expect(() => read('SELECT 2 FROM a')).toThrow(LOCKED);
  writer.exec('ROLLBACK');
  read('SELECT 1 FROM a');
  expect(() => writer.exec('INSERT INTO a VALUES (1)')).not.toThrow();
  statements.exec('INSERT INTO a VALUES (2)');
  for (const connection of [reader, writer]) connection.close();
});

describe('whenUnlocked', () => {
  it('retries a transaction that could not begin', async () => {
    const work = jest.fn(() => database.run('INSERT INTO a VALUES (1)'));
    other.exec('BEGIN IMMEDIATE');
    const writing = whenUnlocked(() => database.transaction(work), Infinity);
    other.exec('ROLLBACK');
    await writing;
    expect(work).toHaveBeenCalledTimes(1);
  });

  it('never repeats a transaction whose COMMIT is busy', async () => {
    // `run` stops at the first row, so the statement stays active and COMMIT fails with SQLITE_BUSY.
    const sql = 'INSERT INTO a VALUES (1) RETURNING id';
    const work = jest.fn(() => database.run(sql));
    await expect(whenUnlocked(() => database.transaction(work), 200)).rejects.toThrow(LOCKED);
    database.all(sql);
    expect(work).toHaveBeenCalledTimes(1);
  });
});

it('restores tracked memory only if the commit fails', () => {
  let count = 0;
  database.trackMemory(() => {
    const saved = count;
    return () => (count = saved);
  });
  const add = (sql: string) => database.transaction(() => (count += database.run(sql)));
  add('INSERT INTO a VALUES (1)');
  expect(() => add('INSERT INTO orphan VALUES (2)')).toThrow('FOREIGN KEY');
  expect(count).toBe(1);
});
