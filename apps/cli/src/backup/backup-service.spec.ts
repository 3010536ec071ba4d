import { mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listBackups } from '@secagg/host/backups/backup-files';
import { readServiceState } from '@secagg/host/backups/backup-service';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { CommandError } from '../base/output';
import { addBackup } from './backup-series';
import { BackupService } from './backup-service';

let directory: string;
let isBroken: boolean;

const createService = (): BackupService =>
  new BackupService('/data', directory, () => {
    if (isBroken) throw new CommandError('the backup failed');
    addBackup(directory, (file) => void writeFileSync(file, 'data'));
  });

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-backup-service-'));
  isBroken = false;
  jest.spyOn(process.stderr, 'write').mockReturnValue(true);
});
afterEach(() => {
  jest.restoreAllMocks();
  rmSync(directory, { recursive: true });
});

it.each([
  [0, 1],
  [23, 1],
  [25, 2],
  [-25, 2],
])('restarts on a backup of %i hours, and then has %i', (hours, count) => {
  createService().runIfDue();
  const time = new Date(Date.now() - hours * HOUR_MS);
  utimesSync(join(directory, listBackups(directory)[0].name), time, time);
  createService().runIfDue();
  expect(listBackups(directory)).toHaveLength(count);
});

it('replaces a damaged state file, and makes a backup', () => {
  writeFileSync(join(directory, 'service.json'), '');
  createService().runIfDue();
  expect(listBackups(directory)).toHaveLength(1);
  expect(readServiceState(directory)?.hasFailed).toBe(false);
});

it('explains that it needs SQLite if the database is missing', () => {
  const log = jest.spyOn(process.stderr, 'write');
  new BackupService(join(directory, 'data'), directory).runIfDue();
  expect(log).toHaveBeenCalledWith(expect.stringContaining('this service backs up only SQLite'));
  expect(readServiceState(directory)?.hasFailed).toBe(true);
});

describe('when the job fails', () => {
  beforeEach(() => void (isBroken = true));

  it('retries less often, down to once an hour', () => {
    const service = createService();
    expect(Array.from({ length: 8 }, () => service.runIfDue() / 60_000)).toEqual([1, 2, 4, 8, 16, 32, 60, 60]);
  });

  it('reports the failure across a restart, until a backup succeeds', () => {
    createService().runIfDue();
    const restarted = createService();
    expect(readServiceState(directory)?.hasFailed).toBe(true);
    isBroken = false;
    restarted.runIfDue();
    expect(readServiceState(directory)?.hasFailed).toBe(false);
  });
});
