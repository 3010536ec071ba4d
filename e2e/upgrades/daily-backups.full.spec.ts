/** Continues the daily backups of release 0.16.0, whose database and file names have no identity. */
import { copyFileSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { formatBackupName, parseBackupName } from '@secagg/host/backups/backup-files';
import { needsLinux } from '@secagg/test-support/platform';
import { BackupMachine } from '../alerts/support/backup-machine';
import { type Environment } from '../support/services';
import { StoredFleet } from '../support/stored-fleet';

jest.setTimeout(300_000);

const REASONS = ['backup_failed', 'backup_overdue', 'database_replaced'];
const RETAINED_FILES = 7;

needsLinux(describe, 'systemd')('after an upgrade from 0.16.0', () => {
  let fleet: StoredFleet;
  let machine: BackupMachine;

  const listIds = () => machine.list().map((name) => parseBackupName(name)?.databaseId);

  async function backUp(): Promise<void> {
    expect(await machine.runJob(fleet.clock.environment)).toBeUndefined();
    // The file system does not follow the stored fleet's clock.
    const now = new Date(fleet.clock.nowMs);
    for (const name of machine.list()) utimesSync(join(machine.backups, name), now, now);
  }

  async function restart(database: Environment = {}): Promise<void> {
    await fleet.coordinator?.stop();
    machine.clearRuntimeDirectory();
    await fleet.startCoordinator({ ...database, ...machine.environment }, findShippedProgram);
  }

  async function listProblems(): Promise<string[]> {
    const { due } = JSON.parse((await fleet.run('status --json')).out) as { due: { reason: string }[] };
    return due.map(({ reason }) => reason).filter((reason) => REASONS.includes(reason));
  }

  beforeAll(async () => {
    fleet = await StoredFleet.unpack('0.16.0');
    machine = new BackupMachine(fleet.at('machine'));
    for (const serial of [1, 2]) {
      const name = formatBackupName({ serial, madeAtMs: fleet.manifest.timeMs, databaseId: undefined });
      copyFileSync(fleet.at('coordinator.backup'), join(machine.backups, name));
    }
    await restart();
  });
  afterAll(() => fleet.close());

  it('replaces the earlier files without an alarm', async () => {
    await backUp();
    expect(await listProblems()).toEqual([]);
    for (let day = 1; day < RETAINED_FILES; day++) await backUp();
    expect(listIds()).toEqual(Array(RETAINED_FILES).fill(expect.stringMatching(/^[0-9a-f]{8}$/)));
  });

  it('has no alarm after a restore of an earlier file', async () => {
    const database = { SECAGG_DATA_DIR: fleet.at('restored') };
    await fleet.restore('coordinator.backup', database);
    await restart(database);
    await backUp();
    expect(await listProblems()).toEqual([]);
  });
});
