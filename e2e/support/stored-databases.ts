/** A PostgreSQL server for stored fleets. It follows a fleet's clock, because the coordinator uses the server's time. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { DatabaseClock, findLibfaketime } from '@secagg/testbed/skipped-time';
import { type StoredFleet } from './stored-fleet';

export class StoredDatabases {
  private constructor(
    private readonly server: TestPostgres,
    private readonly clock: DatabaseClock,
  ) {}

  /** Warns and returns undefined if PostgreSQL or libfaketime is not installed. */
  static start(): StoredDatabases | undefined {
    const libfaketime = findLibfaketime();
    const clock = libfaketime === undefined ? undefined : new DatabaseClock(libfaketime);
    const server = clock && TestPostgres.start('in-memory', clock.environment);
    if (clock && server) return new StoredDatabases(server, clock);
    clock?.remove();
    console.error(`${clock ? 'PostgreSQL' : 'faketime'} is not installed: skipping the stored fleets on PostgreSQL`);
    return undefined;
  }

  /** Creates an empty database, and returns its URL. */
  create(): string {
    return this.server.createDatabase();
  }

  /** Loads the fleet's dump into a new database, moves the server to the fleet's time, and returns the URL. */
  load(fleet: StoredFleet): string {
    const url = this.create();
    // Older versions of psql lack these two commands.
    const input = readFileSync(fleet.at('coordinator.sql'), 'utf8').replace(/^\\(un)?restrict .*/gm, '');
    execFileSync('psql', ['-Xq', '--set=ON_ERROR_STOP=1', url], { input });
    this.clock.setShift(fleet.clock.offsetMs);
    return url;
  }

  stop(): void {
    this.server.stop();
    this.clock.remove();
  }
}
