/**
 * Backs up and restores the main database in a service's data directory. Backups never include `committee.db`, because
 * votes and epoch secrets must not be restored (docs/design/protocol.md, "Epochs").
 *
 * The marker of a restore is written into the backup, because copying the file would bypass a safeguard in the restore
 * command.
 */
import { chmodSync, copyFileSync, existsSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { type DatabaseSync } from 'node:sqlite';
import { fillAtomically } from '@secagg/host/disk';
import { nextIdentityFile } from '@secagg/host/identity-file';
import { shellQuote } from '@secagg/host/shell-quote';
import { openSqlite, selectColumn } from '@secagg/journal/sqlite';
import { copyOwner, makeDirectory, checkFilePath } from '../base/files';
import { addWarnings, CommandError, UsageError } from '../base/output';
import { appendDigest, type BackupFormat, readRange, verifyDigest } from './digest';

/** Each service's database, with a table that identifies it, and the marker's column for the operator's assumption. */
const kinds = [
  { service: 'coordinator', file: 'coordinator.db', table: 'journal', assumption: 'assumed_numbers' },
  { service: 'router-node', file: 'router.db', table: 'ledger_entry', assumption: 'assumed_units' },
] as const;
type Kind = (typeof kinds)[number];

/** Upper bounds, supplied by the operator, on the activity since the backup. */
export interface RestoreAssumptions {
  /** For a node: the most it can have spent, in units of 2^-40 rho. Defaults to its whole budget. */
  readonly units?: number;
  /**
   * For a coordinator: the maximum number of epochs, and of rounds per cluster. Defaults to as many as the elapsed time
   * allows.
   */
  readonly rounds?: number;
}

export function checkAssumed(service: Kind['service'], { units, rounds }: RestoreAssumptions): void {
  if (service === 'coordinator' && units !== undefined)
    throw new UsageError('--assume-spent-rho applies only to a router-node backup');
  if (service === 'router-node' && rounds !== undefined)
    throw new UsageError('--assume-rounds applies only to a coordinator backup');
}

/**
 * A row in this table notifies a restored service that it may have lost state: a node's answers and spending, or the
 * round and epoch numbers that a coordinator has signed. Databases from earlier releases lack the table.
 */
export const CREATE_BACKUP_MARK_TABLE =
  'CREATE TABLE IF NOT EXISTS backup_mark (id bigint PRIMARY KEY, made_at_ms bigint, assumed_numbers bigint)';

/**
 * Files that must not exist before a restore. SQLite would replay a leftover write-ahead log into the restored
 * database.
 */
const LEFTOVER_FILES = ['coordinator.db', 'router.db', 'observations.db', 'committee.db'].flatMap((name) =>
  ['', '-wal', '-shm', '-journal'].map((suffix) => name + suffix),
);
/** A reader may have to wait while the service checkpoints its write-ahead log. */
const TIMEOUT_MS = 10_000;

/**
 * Writes a consistent snapshot of a service's database to a new file, whether or not the service is running. The
 * snapshot includes everything acknowledged before the backup started.
 */
export function makeBackup(dataDir: string, file: string) {
  if (existsSync(file)) throw new CommandError(`${file} already exists`);
  const found = kinds.filter((kind) => existsSync(join(dataDir, kind.file)));
  if (found.length !== 1)
    throw new CommandError(
      `${dataDir} must contain exactly one of ${kinds.map((kind) => kind.file).join(' and ')}, but ` +
        `contains ${found.length === 0 ? 'neither; if the coordinator uses PostgreSQL, pass --postgres instead of the directory' : 'both'}`,
    );
  const [{ service, file: name, assumption }] = found;
  const madeAtMs = Date.now();
  const warnings: string[] = [];
  fillAtomically(file, (draft) => {
    // Never write or checkpoint here. Releases up to 0.19.0 have a SQLite before 3.51.3, whose file that can corrupt.
    withDatabase(join(dataDir, name), (source) => {
      source.prepare('VACUUM INTO ?').run(draft);
      if (service === 'router-node') warnings.push(...describeMissingKeys(source));
    });
    updateDurably(draft, (backup) => {
      backup.exec(CREATE_BACKUP_MARK_TABLE);
      // A restored database has a marker until its service starts. The data is still as old as that marker, but the
      // operator's assumption covered only the time until that restore.
      backup.exec(
        `INSERT INTO backup_mark (id, made_at_ms) VALUES (1, ${madeAtMs}) ` +
          `ON CONFLICT (id) DO UPDATE SET ${assumption} = NULL`,
      );
    });
    appendDigest(draft);
  });
  return { service, file, bytes: statSync(file).size, ...(warnings.length > 0 && { warnings }) };
}

/** Names the key files that the owner must save, because the node's database has no sealed copy of them. */
function describeMissingKeys(source: DatabaseSync): string[] {
  const describe = (reason: string, files: string): string[] => [
    `the backup does not contain the node's signing key, because ${reason}; save ${files} now and after every renewal`,
  ];
  if (!listTables(source).includes('signing_key'))
    return describe('the node runs an earlier release', 'identity.key and any identity.key.next');
  const files = selectColumn(source, 'SELECT file FROM signing_key WHERE sealed IS NULL ORDER BY position');
  if (files.length === 0) return [];
  return describe(
    'the node has no store key',
    files.length > 1 ? files.join(' and ') : `${files[0]} and any ${nextIdentityFile(files[0])}`,
  );
}

const listTables = (database: DatabaseSync): string[] =>
  selectColumn(database, "SELECT name FROM sqlite_master WHERE type = 'table'");

const SITS_OUT =
  'the node assumes that it has spent its whole privacy budget, so it will skip all rounds for its budget window (30 ' +
  'days by default), which can stop a small fleet; to avoid that, empty the data directory before the node starts, and ' +
  'restore again with --assume-spent-rho RHO, an upper bound on its spending since the backup (docs/guide/recover.md)';

const LOST_SEAT =
  'if the node was a committee member, it has lost its seat, which can stop rounds until the next epoch; once it runs, ' +
  "ask the fleet's operator to run `secagg epoch start`";

/** Restores a backup into an empty data directory. The service compensates for the lost state when it starts. */
export function restoreBackup(backup: string, dataDir: string, assumed: RestoreAssumptions) {
  const format = detectBackupFormat(backup);
  if (format === 'postgres')
    throw new CommandError(`${backup} is a PostgreSQL backup; run secagg restore --postgres ${shellQuote(backup)}`);
  const { contentBytes, warnings } = verifyDigest(backup, format);
  makeDirectory(dataDir, 0o700);
  const left = LEFTOVER_FILES.map((name) => join(dataDir, name)).find((path) => existsSync(path));
  if (left !== undefined)
    throw new CommandError(
      `${left} already exists; restore into an empty data directory. Delete any old committee.db, which ` +
        'must never be reused',
    );
  const { service, file: name } = identifyBackup(backup);
  checkAssumed(service, assumed);
  const file = join(dataDir, name);
  fillAtomically(file, (draft) => {
    copyFileSync(backup, draft);
    // The copy has the backup's mode, which may be read-only or too permissive for the service.
    chmodSync(draft, 0o600);
    if (contentBytes !== undefined) truncateSync(draft, contentBytes);
    updateDurably(draft, (database) => recordAssumptions(database, service, assumed));
    copyOwner(draft, dataDir);
  });
  const nodeWarnings = [...(assumed.units === undefined ? [SITS_OUT] : []), LOST_SEAT];
  return addWarnings({ service, file }, [...warnings, ...(service === 'router-node' ? nodeWarnings : [])]);
}

function recordAssumptions(
  database: DatabaseSync,
  service: Kind['service'],
  { units, rounds }: RestoreAssumptions,
): void {
  if (service === 'router-node') {
    if (units !== undefined) database.exec(`UPDATE backup_mark SET assumed_units = ${units}`);
    return;
  }
  // Coordinator backups from earlier releases have no mark, so their creation time is unknown.
  database.exec(CREATE_BACKUP_MARK_TABLE);
  database.exec('INSERT INTO backup_mark (id) VALUES (1) ON CONFLICT (id) DO NOTHING');
  if (rounds !== undefined) database.exec(`UPDATE backup_mark SET assumed_numbers = ${rounds}`);
}

/**
 * Detects a backup's format from its header. Returns undefined if the format is not recognised.
 * @throws CommandError if the file does not exist
 */
export function detectBackupFormat(backup: string): BackupFormat | undefined {
  if (!existsSync(backup)) throw new CommandError(`${backup} does not exist`);
  const text = readRange(checkFilePath(backup), 0, 16).toString('latin1');
  if (text.startsWith('PGDMP')) return 'postgres';
  return text.startsWith('SQLite format 3') ? 'sqlite' : undefined;
}

/** Identifies the service that a backup belongs to. Throws if the file is corrupted or is not a backup. */
export const identifyBackup = (file: string): Kind => withDatabase(file, identifyService);

function identifyService(backup: DatabaseSync): Kind {
  const [check] = selectColumn(backup, 'PRAGMA quick_check(1)');
  if (check !== 'ok') throw new CommandError(`the backup is damaged: ${check}`);
  const tables = listTables(backup);
  const kind = kinds.find(({ table }) => tables.includes(table));
  if (!kind || tables.includes('epoch_secret'))
    throw new CommandError('the file is not a backup of a coordinator or a router-node');
  if (kind.service === 'router-node' && backup.prepare('SELECT 1 FROM backup_mark').all().length === 0)
    throw new CommandError(
      'the file was not made by `secagg backup`, so a router-node could not detect that it has lost state',
    );
  return kind;
}

export function withDatabase<T>(path: string, act: (database: DatabaseSync) => T): T {
  using database = openSqlite(path, { timeout: TIMEOUT_MS });
  return act(database);
}

/** Modifies a database durably, without leaving journal files behind. */
const updateDurably = (path: string, act: (database: DatabaseSync) => void): void =>
  withDatabase(path, (database) => {
    database.exec('PRAGMA journal_mode = DELETE');
    database.exec('PRAGMA synchronous = FULL');
    database.exec('PRAGMA fullfsync = ON');
    act(database);
  });
