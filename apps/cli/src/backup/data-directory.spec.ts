/** Tests where a backup can be restored and who owns the restored files. */
import { chownSync, existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { shellQuote } from '@secagg/host/shell-quote';
import { listOpenFiles, needsLinux, removeDirectory } from '@secagg/test-support/platform';
import { secagg } from '../../test/support/secagg';
import { makeBackup, restoreBackup } from './data-directory';

let folder: string;
const at = (...names: string[]) => join(folder, ...names);

function query(file: string, statement: string): unknown {
  const database = new DatabaseSync(at(file));
  const rows = database.prepare(statement, { returnArrays: true }).all();
  database.close();
  return rows;
}

function execute(file: string, statement: string): void {
  const database = new DatabaseSync(at(file));
  database.exec(statement);
  database.close();
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'secagg-restore-'));
  mkdirSync(at('from'));
  const database = new DatabaseSync(at('from/router.db'));
  database.exec('CREATE TABLE ledger_entry (id INTEGER)');
  database.exec('CREATE TABLE backup_mark (id INTEGER PRIMARY KEY, made_at_ms INTEGER, assumed_units INTEGER)');
  database.close();
  makeBackup(at('from'), at('backup'));
});
afterEach(() => removeDirectory(folder));

// Windows cannot rename a database that is still open.
needsLinux(it, '/proc')('closes each database that it renames', () => {
  mkdirSync(at('new'));
  makeBackup(at('from'), at('new/backup'));
  restoreBackup(at('backup'), at('new/data'), { units: 1 });
  expect(listOpenFiles(at('new'))).toEqual([]);
});

it.each(['router.db', 'router.db-wal', 'router.db-shm', 'router.db-journal', 'committee.db-wal'])(
  'rejects a restore into a directory that contains %s',
  (name) => {
    mkdirSync(at('to'));
    writeFileSync(at('to', name), 'left of a killed service');
    expect(() => restoreBackup(at('backup'), at('to'), {})).toThrow(`${name} already exists`);
    rmSync(at('to', name));
    restoreBackup(at('backup'), at('to'), {});
  },
);

it('detects a PostgreSQL backup and suggests --postgres', async () => {
  writeFileSync(at('dump'), 'PGDMP and more');
  const { status, err } = await secagg('restore', at('dump'), at('to'));
  expect({ status, err }).toEqual({
    status: 1,
    err: expect.stringContaining(`secagg restore --postgres ${shellQuote(at('dump'))}`),
  });
  expect(existsSync(at('to'))).toBe(false);
});

it('warns that the node will skip rounds, unless its spending is bounded', async () => {
  const { out } = await secagg('restore', at('backup'), at('to'));
  expect(out).toMatch(/skip all rounds for its budget window.*--assume-spent-rho/);
  const bounded = await secagg('restore', at('backup'), at('other'), '--assume-spent-rho', '0');
  expect(JSON.parse(bounded.out)).toMatchObject({ service: 'router-node', file: at('other/router.db') });
  expect(bounded.out).not.toContain('skip all rounds');
});

it('names the command that gives a committee member a new seat', async () =>
  expect((await secagg('restore', at('backup'), at('to'), '--assume-spent-rho', '0')).out).toMatch(
    /lost its seat.*`secagg epoch start`/,
  ));

describe('when the backup lacks the signing key', () => {
  it('names the files of a node without a store key', () => {
    const database = new DatabaseSync(at('from/router.db'));
    database.exec("CREATE TABLE signing_key AS SELECT 0 AS position, '/keys/own.key' AS file, NULL AS sealed");
    database.close();
    expect(makeBackup(at('from'), at('again')).warnings).toEqual([
      expect.stringContaining('no store key; save /keys/own.key and any /keys/own.key.next'),
    ]);
  });

  it('warns about a node of an earlier release', () => {
    expect(makeBackup(at('from'), at('again')).warnings).toEqual([expect.stringContaining('identity.key.next')]);
  });
});

describe('the marker of a restored database', () => {
  it('has the time of the backup', () => {
    const clock = jest.spyOn(Date, 'now').mockReturnValue(1_800_000_000_123);
    makeBackup(at('from'), at('dated'));
    clock.mockRestore();
    restoreBackup(at('dated'), at('to'), {});
    expect(query('to/router.db', 'SELECT made_at_ms, assumed_units FROM backup_mark')).toEqual([
      [1_800_000_000_123, null],
    ]);
  });

  it("has a node's assumed spending, rounded up", async () => {
    await secagg('restore', at('backup'), at('to'), '--assume-spent-rho', '0.1');
    // A tenth of 2^40 is 109,951,162,777.6.
    expect(query('to/router.db', 'SELECT assumed_units FROM backup_mark')).toEqual([[109_951_162_778]]);
  });

  it("has a coordinator's assumed rounds", async () => {
    execute('old-backup', 'CREATE TABLE journal (id INTEGER)');
    await secagg('restore', at('old-backup'), at('to'), '--assume-rounds', '7');
    expect(query('to/coordinator.db', 'SELECT assumed_numbers FROM backup_mark')).toEqual([[7]]);
  });
});

describe('a restore', () => {
  it("rejects a committee's database, which also has a journal", () => {
    execute('committee', 'CREATE TABLE journal (id INTEGER); CREATE TABLE epoch_secret (id INTEGER)');
    expect(() => restoreBackup(at('committee'), at('to'), {})).toThrow('not a backup of a coordinator');
  });

  it("rejects a plain copy of a node's database", () =>
    expect(() => restoreBackup(at('from/router.db'), at('to'), {})).toThrow('not made by `secagg backup`'));

  it("rejects a coordinator's assumption for a node", () =>
    expect(() => restoreBackup(at('backup'), at('to'), { rounds: 7 })).toThrow('--assume-rounds applies only'));
});

it("retains the time but not the assumption of a restored database's marker", () => {
  const readMarker = (file: string): unknown => query(file, 'SELECT made_at_ms, assumed_units FROM backup_mark');
  restoreBackup(at('backup'), at('to'), { units: 1 });
  const clock = jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 1000);
  makeBackup(at('to'), at('again'));
  clock.mockRestore();
  expect(readMarker('again')).toEqual(readMarker('backup'));
});

const asRoot = process.getuid?.() === 0 ? it : it.skip;

asRoot("gives the restored file to the data directory's owner", () => {
  mkdirSync(at('to'), { mode: 0o700 });
  chownSync(at('to'), 1234, 1234);
  restoreBackup(at('backup'), at('to'), {});
  expect(statSync(at('to/router.db'))).toMatchObject({ uid: 1234, gid: 1234 });
});
