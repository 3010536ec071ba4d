/** An embedded SQLite database that belongs to one process. Every commit is on disk when it returns. */
import { closeSync, existsSync, openSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { type DatabaseSync, type SQLOutputValue, type StatementSync } from 'node:sqlite';
import { syncPath } from '@secagg/host/disk';
import { failpoint } from '@secagg/host/failpoint';
import { exitCodes, toHostFault, HostFault } from '@secagg/host/faults';
import { ensurePrivateDatabase } from '@secagg/host/key-file';
import { SecaggError } from '@secagg/schema';
import { openSqlite } from './connection';
import { DatabaseLocked, isLockConflict, LOCK_TIMEOUT_MS, whenUnlocked } from './locks';

export type SqlValue = string | number | Uint8Array | null;
/** A row's values in the order of the selected columns. Byte strings are `Uint8Array`s. */
export type Row = readonly SqlValue[];

export interface Migration {
  readonly number: number;
  readonly sql: string;
}

/** Thrown if another process has the database open. Two nodes that shared a ledger would each spend its budget. */
export class DatabaseInUse extends HostFault {
  constructor(message: string) {
    super(exitCodes.inUse, message);
  }
}

/** Stay open until the process exits, because closing would merge the write-ahead log into the damaged file. */
const damagedConnections: DatabaseSync[] = [];
const hasLog = (path: string): boolean => Boolean(statSync(`${path}-wal`, { throwIfNoEntry: false })?.size);

export class Database {
  private readonly statements = new Map<string, StatementSync>();
  private readonly memorySavers: (() => () => void)[] = [];
  private depth = 0;
  private isHalted = false;

  private constructor(
    private readonly db: DatabaseSync,
    private readonly path: string,
    private readonly unlock: () => void,
    private readonly isShared: boolean,
  ) {}

  /**
   * Opens or creates the file, accessible only to its owner, and applies pending migrations.
   * @param readable Lets other processes read the open database, for backups. Off by default.
   * @param groupAccess Lets the file's group read and write it.
   * @param isLarge For multi-gigabyte files without secrets. Skips the integrity check and secure deletion.
   * @throws {@link DatabaseInUse} if another process has the file, or a HostFault if a newer version wrote it.
   */
  static open(
    path: string,
    migrations: readonly Migration[],
    { readable = false, groupAccess = false, isLarge = false } = {},
  ): Database {
    ensurePrivateDatabase(path, groupAccess);
    const unlock = readable ? lock(path) : () => undefined;
    const db = openSqlite(path, { timeout: OPEN_TIMEOUT_MS });
    try {
      // Set this before enabling WAL, so that the first access takes the lock permanently.
      if (!readable) db.exec('PRAGMA locking_mode=EXCLUSIVE');
      const database = new Database(db, path, unlock, readable);
      if (!isLarge) database.checkIntegrity();
      // On macOS, a plain fsync does not flush the drive's cache. Other systems ignore this setting.
      db.exec('PRAGMA fullfsync=ON');
      db.exec('PRAGMA journal_mode=WAL');
      db.exec('PRAGMA synchronous=FULL');
      if (!isLarge) db.exec('PRAGMA secure_delete=ON');
      // Checkpoint a large database only every 16 MB, so that checkpoints rarely delay a request.
      else db.exec('PRAGMA wal_autocheckpoint=4096');
      database.migrate(path, migrations);
      // From now on a statement blocks for at most 10 ms. Callers wait asynchronously with `unlocked` instead.
      db.exec('PRAGMA busy_timeout=10');
      return database;
    } catch (error) {
      const fault = toHostFault(error);
      if (fault.exitCode === exitCodes.corrupt && hasLog(path)) damagedConnections.push(db);
      else db.close();
      unlock();
      if (fault.exitCode === exitCodes.inUse) throw new DatabaseInUse(`${path} is in use by another process`);
      if (fault.exitCode === exitCodes.software || fault === error) throw error;
      throw new HostFault(fault.exitCode, `${path}: ${fault.message}`, { cause: error });
    }
  }

  /** Creates a database that writes no file, so that even a killed process leaves no data behind. */
  static openInMemory(migrations: readonly Migration[]): Database {
    const database = new Database(openSqlite(IN_MEMORY), IN_MEMORY, () => undefined, false);
    database.migrate(IN_MEMORY, migrations);
    return database;
  }

  /** Returns the number of changed rows. */
  run(sql: string, ...values: SqlValue[]): number {
    return this.use(sql, (statement) => {
      try {
        return Number(statement.run(...toParameters(values)).changes);
      } finally {
        // A statement retains a copy of its last parameters. An iterator without parameters frees it, and runs nothing.
        if (values.some((value) => value instanceof Uint8Array && value.length > MAX_CACHED_BYTES)) statement.iterate();
      }
    });
  }

  get(sql: string, ...values: SqlValue[]): Row | undefined {
    // The statement's own `get` stops at the first row, and can miss the failed commit of a write with RETURNING.
    return this.all(sql, ...values)[0];
  }

  all(sql: string, ...values: SqlValue[]): Row[] {
    return this.use(sql, (statement) => {
      statement.setReturnArrays(true);
      const rows = statement.all(...toParameters(values)) as unknown as SQLOutputValue[][];
      return rows.map((row) => row.map(fromColumn));
    });
  }

  /** Like {@link all}, but returns each row as an object keyed by column name. */
  rows<T>(sql: string, ...values: SqlValue[]): T[] {
    return this.use(sql, (statement) => {
      statement.setReturnArrays(false);
      return statement.all(...toParameters(values)).map((found) => {
        // Unlike the row from Node.js, this one has a prototype.
        const row: Record<string, SqlValue> = {};
        for (const name in found) row[name] = fromColumn(found[name]);
        return row as T;
      });
    });
  }

  /** Returns a statement with the better-sqlite3 interface, for use by a query builder. */
  statement(sql: string) {
    return {
      reader: this.use(sql, (statement) => statement.columns().length > 0),
      all: (values: readonly unknown[]) => this.rows(sql, ...(values as SqlValue[])),
      run: (values: readonly unknown[]) => ({ changes: this.run(sql, ...(values as SqlValue[])), lastInsertRowid: 0 }),
      iterate: (values: readonly unknown[]) => this.rows(sql, ...(values as SqlValue[])).values(),
    };
  }

  /** Begins or ends a transaction that spans asynchronous calls, for use by a query builder. */
  control(sql: 'BEGIN' | 'BEGIN IMMEDIATE' | 'COMMIT' | 'ROLLBACK'): void {
    this.assertRunning();
    this.exec(sql);
  }

  get inTransaction(): boolean {
    return this.db.isOpen && this.db.isTransaction;
  }

  /**
   * Inserts a row, given as an object keyed by column name.
   * @param onConflict An SQL `ON CONFLICT` clause.
   * @returns The number of rows inserted or updated.
   */
  insert(table: string, row: Readonly<Record<string, SqlValue>>, onConflict = ''): number {
    const columns = Object.keys(row);
    const places = columns.map(() => '?').join(', ');
    return this.run(
      `INSERT INTO ${table} (${columns.join(', ')}) VALUES (${places}) ${onConflict}`,
      ...Object.values(row),
    );
  }

  /** Inserts many rows, each given as its values in the order of `columns`. */
  insertAll(table: string, columns: readonly string[], rows: readonly Row[]): void {
    const placeholders = `(${columns.map(() => '?').join(', ')})`;
    for (let at = 0; at < rows.length;) {
      // Only three statement sizes are used, because every prepared statement stays in memory.
      const size = [64, 8, 1].find((candidate) => at + candidate <= rows.length) as number;
      const values: SqlValue[] = [];
      for (const row of rows.slice(at, at + size)) values.push(...row);
      this.run(
        `INSERT INTO ${table} (${columns.join(', ')}) VALUES ${Array(size).fill(placeholders).join()}`,
        ...values,
      );
      at += size;
    }
  }

  /** Runs a {@link transaction} with crash points before, inside and after it (libs/service/host/src/failpoint.ts). */
  durably<T>(name: string, work: () => T): T {
    failpoint(`before-durable:${name}`);
    const result = this.transaction(() => {
      const made = work();
      failpoint(`in-durable:${name}`);
      return made;
    });
    failpoint(`after-durable:${name}`);
    return result;
  }

  /**
   * Runs `work` atomically; its writes are durable on return. A nested call joins the outer transaction. If the
   * transaction fails, the state that {@link trackMemory} has registered is restored before the error propagates.
   * @throws `unavailable` if another process has locked the database, as all query methods do. See {@link unlocked}.
   */
  transaction<T>(work: () => T): T {
    this.assertRunning();
    if (this.depth > 0) return work();
    const restorers = this.memorySavers.map((save) => save());
    this.depth += 1;
    try {
      this.exec('BEGIN IMMEDIATE');
      const result = work();
      this.exec('COMMIT');
      return result;
    } catch (error) {
      for (const restore of restorers) restore();
      // SQLite rolls back automatically if the disk is full. A second rollback would fail and hide the original error.
      if (this.inTransaction) this.db.exec('ROLLBACK');
      throw error;
    } finally {
      this.depth -= 1;
    }
  }

  /**
   * Registers state in memory that a {@link transaction} can change, because a rollback restores only the database.
   * @param save Runs before every transaction, so it must be fast. It returns the function that restores the state, or
   * discards a cache, if that transaction fails. Neither function may use the database.
   */
  trackMemory(save: () => () => void): void {
    this.memorySavers.push(save);
  }

  /**
   * Waits, without blocking the event loop, until no other process has the database locked. Call it just before a
   * write.
   * @throws `unavailable` if the wait exceeds `patienceMs`.
   */
  async unlocked(patienceMs = LOCK_TIMEOUT_MS): Promise<void> {
    if (this.isShared) await whenUnlocked(() => this.transaction(() => undefined), patienceMs);
  }

  /** Checkpoints and truncates the write-ahead log, so that no copy of deleted content remains. */
  checkpoint(): void {
    if (this.path === IN_MEMORY) return;
    this.db.exec('PRAGMA wal_checkpoint(TRUNCATE)');
    // SQLite does not sync the truncated log, so a power loss could otherwise restore its old contents.
    syncPath(`${this.path}-wal`);
  }

  /** Throws if the database is not writable. */
  checkWritable(): void {
    const version = Number(this.get('PRAGMA user_version')?.[0] ?? 0);
    this.durably('check', () => this.db.exec(`PRAGMA user_version = ${version}`));
  }

  /** Rejects all further statements, so that nothing more is written after a fatal error. You can still close it. */
  halt(): void {
    this.isHalted = true;
  }

  /** @throws `unavailable` after {@link halt} */
  assertRunning(): void {
    if (this.isHalted) throw new SecaggError('unavailable', 'the store has stopped after a fatal error');
  }

  /** Frees the file and its locks, even if it throws because the disk is not writable. */
  close(): void {
    if (!this.db.isOpen) return;
    try {
      // Leaving WAL mode merges the log into the file, which can then be read on a read-only volume.
      this.db.exec('PRAGMA busy_timeout=500; PRAGMA journal_mode=DELETE');
    } catch (error) {
      // If a reader such as a backup prevents that, the next start merges the log.
      if (!isLockConflict(error)) throw error;
    } finally {
      this.db.close();
      this.statements.clear();
      this.unlock();
    }
  }

  [Symbol.dispose](): void {
    this.close();
  }

  private use<T>(sql: string, run: (statement: StatementSync) => T): T {
    this.assertRunning();
    const prepare = (): StatementSync => this.db.prepare(sql, { readBigInts: true });
    return this.unlessLocked(() => run(this.statements.getOrInsertComputed(sql, prepare)));
  }

  private exec(sql: string): void {
    this.unlessLocked(() => this.db.exec(sql));
  }

  /** @throws `unavailable` if another process has locked the database */
  private unlessLocked<T>(act: () => T): T {
    try {
      return act();
    } catch (error) {
      throw isLockConflict(error) ? new DatabaseLocked(error, this.inTransaction) : error;
    }
  }

  /** Checks for corruption before any write can make it worse. */
  private checkIntegrity(): void {
    const problem = this.get('PRAGMA quick_check(1)')?.[0];
    if (problem !== 'ok') throw Object.assign(new Error(String(problem)), { code: 'SQLITE_CORRUPT' });
  }

  private migrate(path: string, migrations: readonly Migration[]): void {
    const current = Number(this.get('PRAGMA user_version')?.[0] ?? 0);
    const latest = migrations.at(-1)?.number ?? 0;
    if (current > latest)
      throw new HostFault(
        exitCodes.config,
        `${path} was written by a newer version (schema version ${current}; this release supports up to ${latest})`,
      );
    if (current === latest) return;
    this.durably(`${basename(path, '.db')}/migration`, () => {
      for (const { number, sql } of migrations) if (number > current) this.db.exec(sql);
      this.db.exec(`PRAGMA user_version = ${latest}`);
    });
    // A migration can rewrite whole tables, and the log would otherwise retain that size until the database closes.
    if (current > 0) this.checkpoint();
  }
}

/**
 * Excludes other instances of the service until the returned function is called or the process exits for any reason.
 * The lock is on a separate file, so that the database itself stays readable.
 */
function lock(path: string): () => void {
  const file = `${path}.lock`;
  // The file stays empty, so it does not matter that earlier releases made it world-readable. Do not open an existing
  // file here, because closing any descriptor for a file frees all of the process's locks on it (fcntl(2)).
  if (!existsSync(file)) closeSync(openSync(file, 'a', 0o600));
  const guard = openSqlite(file, { timeout: OPEN_TIMEOUT_MS });
  try {
    guard.exec('BEGIN EXCLUSIVE');
  } catch (error) {
    guard.close();
    if (isLockConflict(error)) throw new DatabaseInUse(`${path} is in use by another process`);
    throw error;
  }
  return () => guard.close();
}

/** SQLite's name for a database without a file. */
const IN_MEMORY = ':memory:';
/** How long opening waits for another process, in milliseconds. */
const OPEN_TIMEOUT_MS = 2000;
/** A cached statement does not retain a larger parameter. */
const MAX_CACHED_BYTES = 1024 * 1024;

/** Later versions of Node.js 26 bind `undefined` as NULL, but the first ones reject it. */
const toParameters = (values: readonly (SqlValue | undefined)[]): SqlValue[] => values.map((value) => value ?? null);

/** Integers are read as bigints, because Node.js otherwise throws on any row with a value from 2^53. */
const fromColumn = (value: SQLOutputValue): SqlValue => (typeof value === 'bigint' ? Number(value) : value);
