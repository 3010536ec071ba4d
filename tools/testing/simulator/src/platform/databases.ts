/**
 * Replaces libsql with a wrapper around real SQLite files whose writes can be made to fail. After a crash, the files
 * contain the state as of the last commit.
 */
import { join } from 'node:path';
import Libsql from 'libsql';
import { type Party } from './party';
import { type Scheduler } from './scheduler';

/** Returns whether the party's disk is full. */
export type Disk = (party: Party) => boolean;

const COMMITS = /^\s*commit/i;
const WRITES = /^\s*(insert|update|delete|replace|create)/i;

/** Marks a coordinator database as a backup, in the same way as `secagg backup` and `secagg restore`. */
export function flagAsBackup(directory: string, madeAtMs: number, assumedRounds?: number): void {
  const database = new Libsql(join(directory, 'coordinator.db'));
  const insert = database.prepare('INSERT INTO backup_mark (id, made_at_ms, assumed_numbers) VALUES (1, ?, ?)');
  insert.run([madeAtMs, assumedRounds ?? null]);
  database.close();
}

function estimateSize(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return value.byteLength;
  if (typeof value !== 'object' || value === null) return 1;
  let bytes = 0;
  for (const item of Object.values(value)) bytes += estimateSize(item);
  return bytes;
}

export function databasesModule(scheduler: Scheduler, isFull: Disk): unknown {
  const checkAlive = ({ isAlive }: Party): void => {
    if (!isAlive) throw new Error('the simulated process has already exited');
  };

  /**
   * Throws if the disk rejects the statement. A transaction writes to disk on commit, and SQLite rolls it back if the
   * commit fails.
   */
  const check = (party: Party, real: Libsql.Database, sql: string): void => {
    checkAlive(party);
    if (!isFull(party) || !(real.inTransaction ? COMMITS : WRITES).test(sql)) return;
    if (real.inTransaction) real.exec('ROLLBACK');
    throw Object.assign(new Error('simulated: SQLITE_FULL'), { code: 'SQLITE_FULL', rawCode: 13 });
  };

  /**
   * Tracks whether SQLite syncs its write-ahead log on every commit
   * (https://sqlite.org/pragma.html#pragma_synchronous).
   */
  const noteSyncing = (party: Party, path: string, sql: string): void => {
    const [, mode] = /^\s*pragma\s+synchronous\s*=\s*(\w+)/i.exec(sql) ?? [];
    if (mode === undefined) return;
    if (/^(full|extra)$/i.test(mode)) party.unsyncedLogs.delete(`${path}-wal`);
    else party.unsyncedLogs.add(`${path}-wal`);
  };

  return class Database {
    open = true;
    private readonly party = scheduler.running;
    private readonly real: Libsql.Database;
    /** Closes the database after a crash. The files have already been copied, so these writes are never read. */
    private readonly abandon = () =>
      void scheduler.after(0, scheduler.outside, () => {
        if (this.real.inTransaction) this.real.exec('ROLLBACK');
        this.real.close();
      });

    constructor(
      private readonly path: string,
      options?: Libsql.Options,
    ) {
      this.real = new Libsql(path, options);
      this.party.databases.set(path, this.real);
      this.party.onDeath.add(this.abandon);
    }

    get inTransaction(): boolean {
      return this.party.isAlive && this.real.inTransaction;
    }

    exec(sql: string): this {
      check(this.party, this.real, sql);
      noteSyncing(this.party, this.path, sql);
      this.real.exec(sql);
      return this;
    }

    prepare(sql: string): Libsql.Statement {
      const { party } = this;
      checkAlive(party);
      noteSyncing(party, this.path, sql);
      const statement = this.real.prepare(sql) as Libsql.Statement;
      for (const name of ['run', 'get', 'all', 'iterate'] as const) {
        const real = statement[name].bind(statement) as (...values: unknown[]) => unknown;
        Object.assign(statement, {
          [name]: (...values: unknown[]) => {
            check(party, this.real, sql);
            const result = real(...values);
            if (name === 'all') party.bytesRead += estimateSize(result);
            return result;
          },
        });
      }
      return statement;
    }

    pragma(text: string): unknown {
      return this.prepare(`PRAGMA ${text}`).all();
    }

    close(): void {
      if (!this.party.isAlive) return;
      this.party.onDeath.delete(this.abandon);
      this.party.databases.delete(this.path);
      this.open = false;
      this.real.close();
    }
  };
}
