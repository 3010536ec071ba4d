import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatBackupName } from '@secagg/host/backups/backup-files';
import { readServiceState, writeServiceState } from '@secagg/host/backups/backup-service';
import { BACKUP_DIRECTORY } from '@secagg/host/backups/backup-timer';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type RuntimeState } from '../state/runtime-state';
import { DailyBackups } from './daily-backups';

// A coordinator without a unit reads the state from a fixed path.
jest.mock('@secagg/host/backups/backup-service', () => {
  const actual = jest.requireActual<{ readServiceState: typeof readServiceState }>(
    '@secagg/host/backups/backup-service',
  );
  return { ...actual, readServiceState: jest.fn(actual.readServiceState) };
});

describe('with the volume of the Compose service', () => {
  const identity = { id: '0000000a', startedEmpty: true, sinceMs: Date.now() };
  const store = { identity: { ensure: () => Promise.resolve(identity) } } as unknown as RuntimeState['store'];
  let root: string;
  let directory: string;

  const check = (hoursLater: number) =>
    new DailyBackups(root, identity, { store, now: () => Date.now() + hoursLater * HOUR_MS }, '/data').check();

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'secagg-daily-backups-'));
    directory = join(root, BACKUP_DIRECTORY);
    mkdirSync(directory, { recursive: true });
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it('reports nothing if the service has never run', () => expect(check(100)).toBeUndefined());

  it.each([
    [26, { dataDir: '/data', hasFailed: false }, []],
    [28, { dataDir: '/data', hasFailed: false }, ['backup_overdue']],
    [0, { dataDir: '/data', hasFailed: true }, ['backup_failed']],
  ])('after %i hours in the state %j reports %j', (hours, state, reasons) => {
    writeServiceState(directory, state);
    const remedies = [{ text: expect.stringContaining('docker compose logs backup') as string }];
    expect(check(hours)?.conditions).toMatchObject(reasons.map((reason) => ({ reason, remedies })));
  });

  it.each([
    [undefined, 'remove the service `backup` and the mounts of `backups`'],
    ['/other', "change the first path in the `command` of the service `backup` to the coordinator's data directory"],
  ])("explains the fix if the coordinator's data directory is %s", (dataDir, advice) => {
    writeServiceState(directory, { dataDir: '/data', hasFailed: false });
    expect(new DailyBackups(root, identity, { store, now: Date.now }, dataDir).check()?.conditions).toMatchObject([
      { reason: 'backup_failed', remedies: [{ text: expect.stringContaining(advice) as string }] },
    ]);
  });

  it('gives the remedy for Compose if the state is unreadable', () => {
    jest.mocked(readServiceState).mockImplementationOnce(() => {
      throw new Error('permission denied');
    });
    expect(new DailyBackups(undefined, identity, { store, now: Date.now }, '/data').check()?.conditions).toMatchObject([
      { reason: 'backup_failed', remedies: [{ text: expect.stringContaining('docker compose') as string }] },
    ]);
  });

  it('reports the backup of a lost database', () => {
    writeServiceState(directory, { dataDir: '/data', hasFailed: false });
    const name = formatBackupName({ serial: 1, madeAtMs: identity.sinceMs - HOUR_MS, databaseId: '0000000b' });
    writeFileSync(join(directory, name), '');
    expect(check(0)?.conditions).toMatchObject([{ reason: 'database_replaced' }]);
  });
});
