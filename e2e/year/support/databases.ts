/** The coordinator's two databases, behind the operations that a long run needs from them. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { DatabaseClock, findLibfaketime } from '@secagg/testbed/skipped-time';
import { type Environment } from '../../support/services';
import { measurePostgres, measureSqlite, type StorageUsage } from './storage-usage';

export interface Database {
  /** Selects a new, empty database. */
  createEmpty(directory: string): void;
  /** The environment with which the coordinator and the CLI find the selected database. */
  readonly environment: Environment;
  listBackupArguments(file: string): string[];
  listRestoreArguments(file: string): string[];
  measure(coordinator: ServiceProcess): StorageUsage | Promise<StorageUsage>;
  setClockShift?(shiftMs: number): void;
  close?(): void;
}

export function createEmbeddedDatabase(): Database {
  let dataDir = '';
  return {
    createEmpty: (directory) => void (dataDir = directory),
    get environment() {
      return { SECAGG_DATA_DIR: dataDir };
    },
    listBackupArguments: (file) => [dataDir, file],
    listRestoreArguments: (file) => [file, dataDir],
    measure: (coordinator) => measureSqlite(coordinator, dataDir),
  };
}

/** Warns and returns undefined if PostgreSQL or libfaketime is not installed. */
export function startPostgres(): Database | undefined {
  const libfaketime = findLibfaketime();
  const clock = libfaketime === undefined ? undefined : new DatabaseClock(libfaketime);
  const server = clock && TestPostgres.start('in-memory', clock.environment);
  if (!clock || !server) {
    clock?.remove();
    console.error(`${clock ? 'PostgreSQL' : 'faketime'} is not installed: skipping the long run on PostgreSQL`);
    return undefined;
  }
  let url = '';
  return {
    createEmpty: () => void (url = server.createDatabase()),
    get environment() {
      return { DATABASE_URL: url, PATH: clock.path };
    },
    listBackupArguments: (file) => ['--postgres', file],
    listRestoreArguments: (file) => ['--postgres', file],
    measure: () => measurePostgres(url),
    setClockShift: (shiftMs) => clock.setShift(shiftMs),
    close() {
      server.stop();
      clock.remove();
    },
  };
}
