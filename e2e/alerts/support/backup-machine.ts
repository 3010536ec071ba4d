/** A directory with the files that systemd gives a coordinator and its backup timer. The job is the real one. */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { type Environment } from '../../support/services';

const UNIT = readFileSync(join(__dirname, '../../../deploy/systemd/secagg-backup.service'), 'utf8');
const run = promisify(execFile);

export class BackupMachine {
  readonly backups: string;
  readonly timerLink: string;
  /** The environment of a coordinator under the shipped unit. It must run as a process. */
  readonly environment: Environment;

  constructor(private readonly root: string) {
    this.backups = join(root, 'var/lib', this.readUnit('StateDirectory'));
    this.timerLink = join(root, 'etc/systemd/system/timers.target.wants/secagg-backup.timer');
    this.environment = { RUNTIME_DIRECTORY: join(root, 'run/secagg-database') };
    const runtime = join(root, 'run', this.readUnit('RuntimeDirectory'));
    for (const path of [this.backups, dirname(this.timerLink), this.environment.RUNTIME_DIRECTORY, runtime])
      mkdirSync(path, { recursive: true });
    writeFileSync(this.timerLink, '');
  }

  /** Returns the names of all files by serial number, because a test can start two backups within a second. */
  list(): string[] {
    const getSerial = (name: string): number => Number(/-(\d+)\.backup/.exec(name)?.[1]);
    return readdirSync(this.backups).sort((a, b) => getSerial(a) - getSerial(b));
  }

  /** systemd does this when the coordinator stops. */
  clearRuntimeDirectory(): void {
    rmSync(join(this.environment.RUNTIME_DIRECTORY, 'database.json'), { force: true });
  }

  /** Runs the unit's commands, and returns the error if the job has failed. */
  async runJob(variables: Environment = {}): Promise<unknown> {
    const args = this.readUnit('ExecStart').split(' ').slice(1);
    const env = { PATH: process.env.PATH, ...variables };
    const failure: unknown = await run(process.execPath, [findShippedProgram('cli'), ...args], { env }).then(
      () => undefined,
      (error: unknown) => error,
    );
    const stop = this.readUnit('ExecStopPost').replaceAll('$$', () => '$');
    await run('sh', ['-c', stop], { env: { SERVICE_RESULT: failure ? 'exit-code' : 'success' } });
    return failure;
  }

  private readUnit(key: string): string {
    const value = String(new RegExp(`^${key}=(.*)`, 'm').exec(UNIT)?.[1]);
    return value.replace(/ (\/(run|var)\/)/g, (_, path: string) => ` ${this.root}${path}`);
  }
}
