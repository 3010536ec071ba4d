import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { databaseReplaced } from '@secagg/host/backups/backup-conditions';
import { type DatabaseIdentity, listBackups, listLostBackups } from '@secagg/host/backups/backup-files';
import { removeDirectory } from '@secagg/test-support/platform';
import { addBackup } from './backup-series';

const DAY_MS = 86_400_000;
const START_MS = Date.UTC(2027, 0, 1);

let directory: string;
let day: number;

const createDatabase = (digit: string, startedEmpty = true, sinceDay = day + 0.5): DatabaseIdentity => ({
  id: digit.repeat(8),
  startedEmpty,
  sinceMs: START_MS + sinceDay * DAY_MS,
});

/** Makes one backup a day, and returns the last file. Without an identity, the names are those of 0.16.0. */
function backUp(identity: DatabaseIdentity | undefined, days = 1, target = directory): string {
  jest.setSystemTime(START_MS + ++day * DAY_MS);
  const { file } = addBackup(target, (draft) => {
    writeFileSync(draft, '');
    return identity;
  });
  return days > 1 ? backUp(identity, days - 1, target) : file;
}

const listSerials = (): number[] =>
  listBackups(directory)
    .map(({ serial }) => serial)
    .reverse();
const listLost = (current: DatabaseIdentity): number[] =>
  listLostBackups(listBackups(directory), current).map(({ serial }) => serial);
const range = (first: number, last: number): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-series-'));
  day = 0;
  jest.useFakeTimers();
});
afterEach(() => {
  jest.useRealTimers();
  removeDirectory(directory);
});

it('retains the latest seven and other files, whatever the dates are', () => {
  const database = createDatabase('a');
  writeFileSync(join(directory, 'manual.backup'), '');
  backUp(database, 7);
  day -= 100;
  backUp(database);
  expect(listSerials()).toEqual(range(2, 8));
  expect(readdirSync(directory)).toContain('manual.backup');
});

it("sorts a new server's first backup after the lost server's last", () => {
  const last = backUp(createDatabase('f'), 7);
  const first = backUp(createDatabase('0'), 1, mkdtempSync(join(directory, 'replacement-')));
  expect(basename(first) > basename(last)).toBe(true);
});

it('deletes only the partial files after a failure', () => {
  backUp(createDatabase('a'), 7);
  const before = readdirSync(directory);
  const fail = (draft: string): never => {
    for (const suffix of ['', '.new', '.new-journal']) writeFileSync(draft + suffix, '');
    throw new Error('killed');
  };
  expect(() => addBackup(directory, fail)).toThrow('killed');
  expect(readdirSync(directory)).toEqual(before);
});

it.each(['manual.backup.new', 'notes.new', 'coordinator.db.new-wal'])('retains the unrelated draft %s', (name) => {
  writeFileSync(join(directory, name), '');
  backUp(createDatabase('a'));
  expect(readdirSync(directory)).toContain(name);
});

describe('when an empty database has replaced a lost one', () => {
  let lost: DatabaseIdentity;
  let empty: DatabaseIdentity;

  beforeEach(() => {
    backUp((lost = createDatabase('a')), 7);
    backUp((empty = createDatabase('b')), 10);
  });

  it('retains and reports the last backup of the lost one', () => {
    expect(listSerials()).toEqual([7, ...range(11, 17)]);
    expect(listLost(empty)).toEqual([7]);
  });

  it('retains and reports both after a second loss', () => {
    const third = createDatabase('c');
    backUp(third, 8);
    expect(listSerials()).toEqual([7, 17, ...range(19, 25)]);
    expect(listLost(third)).toEqual([17, 7]);
  });

  it("retains the replacement's last backup after a restore, without reporting it", () => {
    expect(listLost(lost)).toEqual([]);
    backUp(lost, 8);
    expect(listSerials()).toEqual([17, ...range(19, 25)]);
    expect(listLost(lost)).toEqual([]);
  });
});

describe('when a lost database still has several backups', () => {
  it('ends the alarm once the operator moves the advised files', () => {
    backUp(createDatabase('a'), 7);
    const empty = createDatabase('b');
    backUp(empty);
    const backups = listBackups(directory);
    const names = listLostBackups(backups, empty).map(({ name }) => name);
    const advice = databaseReplaced({ sinceMs: empty.sinceMs, names }).remedies.at(-1)?.text;
    const earlier = backups.filter(({ madeAtMs }) => madeAtMs < empty.sinceMs).map(({ name }) => name);
    const advised = advice?.includes('move all backups from before that time') ? earlier : names;
    for (const name of advised) rmSync(join(directory, name));
    expect(listLost(empty)).toEqual([]);
  });
});

describe('with seven files without an identity', () => {
  beforeEach(() => void backUp(undefined, 7));

  it('deletes them if the database has an earlier round', () => {
    backUp(createDatabase('a', false, 0), 7);
    expect(listSerials()).toEqual(range(8, 14));
  });

  it("retains those from before the database's first round", () => {
    const database = createDatabase('a', false, 3.5);
    backUp(database, 7);
    expect(listSerials()).toEqual([1, 2, 3, ...range(8, 14)]);
    expect(listLost(database)).toEqual([]);
  });

  it('retains and reports all of them if the database started empty', () => {
    const database = createDatabase('a');
    backUp(database, 8);
    expect(listSerials()).toEqual([...range(1, 7), ...range(9, 15)]);
    expect(listLost(database)).toEqual(range(1, 7).reverse());
  });

  it('deletes nothing until the database has an identity', () => {
    backUp(undefined, 2);
    expect(listSerials()).toEqual(range(1, 9));
  });
});
