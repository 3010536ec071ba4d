/** Runs the timer's job against a real coordinator, and checks what `doctor` reports about the timer. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { listBackups } from '@secagg/host/backups/backup-files';
import { needsLinux } from '@secagg/test-support/platform';
import { checkBackupTimer } from '../../src/doctor/backup-timer';
import { readShipped } from '../../src/system/layout';
import { secagg } from '../support/secagg';
import { createDirectory, createFleet, TestMachine, UNITS } from './test-machine';

const onLinux = needsLinux(describe, 'systemd');

jest.setTimeout(120_000);

onLinux("the timer's job", () => {
  const postgres = TestPostgres.start();
  const root = createDirectory();
  const backups = join(root, 'var/lib/secagg-backup');
  const readUnit = (name: string, key: string): string =>
    String(new RegExp(`^${key}=(.*)`, 'm').exec(readShipped(`systemd/secagg-${name}.service`))?.[1]);
  const runtime = join(root, 'run', readUnit('coordinator', 'RuntimeDirectory'));
  let config: string;

  function runJob(path: string | undefined = process.env.PATH) {
    const args = readUnit('backup', 'ExecStart')
      .split(' ')
      .slice(1)
      .map((word) => (word.startsWith('/') ? root + word : word));
    return spawnSync(process.execPath, [findShippedProgram('cli'), ...args], {
      encoding: 'utf8',
      env: { PATH: path },
    });
  }

  /** Calls `act` while a coordinator runs with these variables. */
  async function whileRunning<Result>(variables: Record<string, string>, act: () => Result): Promise<Result> {
    mkdirSync(runtime, { recursive: true });
    const environment = { ...variables, SECAGG_CONFIG: config, SECAGG_PORT: '0', RUNTIME_DIRECTORY: runtime };
    const service = new ServiceProcess({ name: 'coordinator', script: findShippedProgram('coordinator'), environment });
    try {
      await service.port;
      return act();
    } finally {
      await service.stop();
      rmSync(runtime, { recursive: true });
    }
  }

  /** Returns the path of a backup of a coordinator that has these variables. */
  async function backUp(variables: Record<string, string>): Promise<string> {
    expect(await whileRunning(variables, runJob)).toMatchObject({ status: 0, stderr: '' });
    return join(backups, listBackups(backups)[0].name);
  }

  /** Returns the job's error if a shell script replaces `prlimit`. */
  async function readError(variables: Record<string, string>, script: string): Promise<string> {
    const directory = createDirectory();
    writeFileSync(join(directory, 'prlimit'), `#!/bin/sh\nPATH=\${PATH#*:}\n${script}\n`, { mode: 0o755 });
    return (await whileRunning(variables, () => runJob(`${directory}:${process.env.PATH}`))).stderr;
  }

  beforeAll(async () => {
    mkdirSync(backups, { recursive: true });
    config = join(await createFleet(), 'parties/coordinator/coordinator.json');
  });
  afterAll(() => postgres?.stop());

  it('writes a backup of the embedded database that restores', async () => {
    const file = await backUp({});
    expect(file).toMatch(/Z-[0-9a-f]{8}-00001\.backup$/);
    const { status, out } = await secagg('restore', file, createDirectory());
    expect([status, JSON.parse(out)]).toEqual([0, { service: 'coordinator', file: expect.any(String) }]);
  });

  (postgres ? it : it.skip)("follows a database that only the service's environment names", async () => {
    const file = await backUp({ DATABASE_URL: String(postgres?.createDatabase()) });
    expect(readFileSync(file, 'latin1').slice(0, 5)).toBe('PGDMP');
    expect(file).toMatch(/Z-[0-9a-f]{8}-00002\.backup$/);
  });

  describe('when the backup exceeds its size limit', () => {
    const LOWER_LIMIT = 'shift; exec prlimit --fsize=1000 "$@"';

    it('advises freeing space for the embedded database', async () =>
      expect(await readError({}, LOWER_LIMIT)).toMatch(/enlarge the volume \(cannot write to the disk .*\)\n$/));

    (postgres ? it : it.skip)('advises freeing space for PostgreSQL', async () => {
      const variables = { DATABASE_URL: String(postgres?.createDatabase()) };
      expect(await readError(variables, LOWER_LIMIT)).toContain('enlarge the volume (pg_dump failed: ');
    });
  });

  it.each([
    ["the command's error", 'touch "$7"; exec prlimit "$@"', '/\\S+ already exists'],
    ['a crash', 'echo it crashed >&2; exit 1', 'it crashed'],
    ['a kill', 'kill -9 $$', 'its process was killed'],
  ])('reports %s without advice on space', async (_, script, cause) =>
    expect(await readError({}, script)).toMatch(new RegExp(`^secagg: refused: the backup failed: ${cause}\\n$`)),
  );

  it('fails if the coordinator is stopped', () =>
    expect(runJob()).toMatchObject({ status: 1, stderr: expect.stringContaining('no running coordinator') }));
});

onLinux('doctor', () => {
  const LINK = `${UNITS}/timers.target.wants/secagg-backup.timer`;
  const BACKUP = '/var/lib/secagg-backup/coordinator-20270101T000000Z-00001.backup';
  let machine: TestMachine;
  const diagnose = (): string[] => checkBackupTimer(machine).map(({ state, check }) => `${state} ${check}`);

  function writeAged(path: string, hours: number): void {
    const time = new Date(Date.now() - hours * 3_600_000);
    machine.write(path, '');
    utimesSync(machine.at(path), time, time);
  }

  beforeEach(() => {
    machine = new TestMachine();
    machine.write(`${UNITS}/secagg-backup.timer`, '');
    machine.running.add('secagg-backup.timer');
    writeAged(LINK, 1);
  });

  it('ignores a machine without the timer', () => expect(checkBackupTimer(new TestMachine())).toEqual([]));

  it.each([
    ['a new timer', () => undefined, 'ok backup'],
    ["yesterday's backup", () => writeAged(BACKUP, 25), 'ok backup'],
    ['an older backup', () => writeAged(BACKUP, 28), 'fault backup_overdue'],
    ['a timer that has never succeeded', () => writeAged(LINK, 28), 'fault backup_overdue'],
    ['a stopped timer', () => machine.running.clear(), 'fault backup_failed'],
    [
      'a failed job',
      () =>
        machine.outcomes.set('systemctl show --property=ActiveState --value secagg-backup.service', {
          stdout: 'failed',
        }),
      'fault backup_failed',
    ],
    ['a disabled timer', () => rmSync(machine.at(LINK)), 'ok backup_unchecked'],
  ])('reports %s', (_, change, expected) => {
    change();
    expect(diagnose()[0]).toBe(expected);
  });
});
