/**
 * Runs the statements of one connection, and ensures that none stays active after a failure.
 *
 * SQLite suspends a statement that meets a lock, and ends it after any other error. While a write is suspended, every
 * COMMIT fails, and writes outside a transaction succeed without being committed. A suspended read pins the snapshot of
 * the next read. libsql 0.5.29 has no `reset`, and resets a statement only before it runs that statement again
 * (https://github.com/tursodatabase/libsql-js/pull/238).
 */
import type Libsql from 'libsql';
import { DatabaseLocked, isLockConflict } from './locks';

export class Statements {
  private readonly prepared = new Map<string, Libsql.Statement>();
  /** Repeats the statement that a lock has suspended. */
  private suspended: (() => unknown) | undefined;

  constructor(private readonly db: Libsql.Database) {}

  /**
   * Passes the prepared statement to `run`, which must have no other effect, because a lock makes it run again.
   * Use {@link exec} for COMMIT, which could succeed in that second run.
   * @throws `unavailable` if another process has locked the database
   */
  use<T>(sql: string, run: (statement: Libsql.Statement) => T): T {
    return this.unlessLocked(() => {
      const statement = this.prepare(sql);
      try {
        return run(statement);
      } catch (error) {
        if (isLockConflict(error)) {
          this.suspended = () => run(statement);
          this.endSuspended();
        }
        throw error;
      }
    });
  }

  /**
   * Runs statements without parameters. The driver finalises them, whether or not they succeed.
   * @throws `unavailable` if another process has locked the database
   */
  exec(sql: string): void {
    this.unlessLocked(() => this.db.exec(sql));
  }

  /** Lets the garbage collector free a statement, along with the last parameters that the driver retains for it. */
  forget(sql: string): void {
    this.prepared.delete(sql);
  }

  clear(): void {
    this.prepared.clear();
    this.suspended = undefined;
  }

  private prepare(sql: string): Libsql.Statement {
    const known = this.prepared.get(sql);
    if (known) return known;
    const statement = this.db.prepare(sql) as Libsql.Statement;
    this.prepared.set(sql, statement);
    return statement;
  }

  private unlessLocked<T>(act: () => T): T {
    try {
      this.endSuspended();
      return act();
    } catch (error) {
      throw isLockConflict(error) ? new DatabaseLocked(error, this.db.inTransaction) : error;
    }
  }

  /**
   * Repeats the suspended statement while the connection is read-only. SQLite then ends a write before it requests any
   * lock. A read ends when it completes, so this throws if a read is still locked out, and precedes the next statement.
   */
  private endSuspended(): void {
    if (!this.suspended) return;
    this.db.exec('PRAGMA query_only=ON');
    try {
      this.suspended();
    } catch (error) {
      // Any other error has ended the statement. For a write, that is the expected SQLITE_READONLY.
      if (isLockConflict(error)) throw error;
    } finally {
      this.db.exec('PRAGMA query_only=OFF');
    }
    this.suspended = undefined;
  }
}
