/** Helpers for files and directories that only their owner may access: keys, tokens and databases. */
import { chmodSync, closeSync, fstatSync, openSync, realpathSync, type Stats, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { SecaggError } from '@secagg/schema';
import { decodeHexKey, decodeKeyText } from '@secagg/schema/internal/key-text';
import * as z from 'zod';
import { createDirectories, isWindows, syncPath } from './disk';
import { exitCodes, FileTooLargeError, toHostFault, HostFault, describeFileError } from './faults';
import { describeForeignOwner, formatMode } from './file-owner';
import { readOpenFile } from './limited-read';
import { shellQuote } from './shell-quote';

/** Mode bits that a key file must not have: owner execute, and any access by the group or others. */
const FORBIDDEN = 0o177;
const GROUP_READS = 0o040;

/** Windows controls access with ACLs. It reports mode 0666 or 0444 for every file, so the mode checks do not apply. */
const hasFileModes = (): boolean => !isWindows();

/**
 * Reads a secret key file, following symbolic links. The file must have mode 0600 or 0400.
 * @param groupAccess also allow the file's group to read it
 * @throws HostFault naming the setting and the file, but never the content
 */
export function readKeyFile(setting: string, path: string, groupAccess = false): Uint8Array {
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    const found = fstatSync(file);
    // Skip the mode check for a directory, so that the more useful EISDIR error is reported.
    if (!found.isDirectory()) checkMode(setting, path, found, groupAccess);
    return new Uint8Array(readOpenFile(file, path));
  } catch (error) {
    if (error instanceof HostFault && !(error instanceof FileTooLargeError)) throw error;
    throw fileFault(setting, path, `cannot be read: ${describeFileError(error)}`);
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

/**
 * Like {@link readKeyFile}, but returns the file's text without any surrounding white space.
 * @throws HostFault naming the setting and the file, but never the content
 */
export function readKeyText(setting: string, path: string, groupAccess = false): string {
  const content = readKeyFile(setting, path, groupAccess);
  try {
    return decodeKeyText(content);
  } catch (error) {
    throw error instanceof SecaggError ? fileFault(setting, path, error.message) : error;
  }
}

export const fileFault = (setting: string, path: string, what: string): HostFault =>
  new HostFault(exitCodes.config, `${setting}: ${path} ${what}`);

/**
 * Returns true for a file of `LoadCredential=`. Recent versions of systemd give the service access through an ACL, whose
 * mask appears as the mode 0440 although no group can read the file. Only the service itself has the variable.
 */
export function isSystemdCredential(path: string): boolean {
  const own = process.env.CREDENTIALS_DIRECTORY;
  try {
    const file = realpathSync(path);
    return file.startsWith('/run/credentials/') || (Boolean(own) && file.startsWith(`${realpathSync(String(own))}/`));
  } catch {
    return false;
  }
}

function checkMode(setting: string, path: string, { mode, uid }: Stats, groupAccess: boolean): void {
  if (!hasFileModes()) return;
  if ((mode & (groupAccess ? FORBIDDEN & ~GROUP_READS : FORBIDDEN)) === 0) return;
  if ((mode & FORBIDDEN) === GROUP_READS && isSystemdCredential(path)) return;
  const hint = (mode & FORBIDDEN) === GROUP_READS ? `, ${GROUP_ACCESS_HINT}` : '';
  throw new HostFault(
    exitCodes.noPermission,
    `${setting}: ${path} has mode ${formatMode(mode)}; it must be readable by its owner only (chmod ` +
      `600 ${shellQuote(path)}${hint})${warnAboutOwner(path, uid)}`,
  );
}

/** After `chmod 600`, only the owner and root can read a file. */
function warnAboutOwner(path: string, owner: number): string {
  const foreign = process.geteuid?.() === 0 ? undefined : describeForeignOwner(path, owner);
  return foreign === undefined ? '' : `; also, ${foreign}`;
}

/**
 * Parses the content of a key file: 32 raw bytes or 64 hexadecimal digits.
 * @param also other accepted formats, appended to the error message
 * @throws HostFault naming the setting and the file
 */
export function parseKey(setting: string, path: string, content: Uint8Array, also = ''): Uint8Array {
  const key = content.length === 32 ? content : decodeHexKey(content);
  if (key) return key;
  throw fileFault(setting, path, `must hold 32 bytes, or 64 hexadecimal digits in UTF-8${also}`);
}

/** A bearer token that is given as a setting. */
export const tokenText = z
  .string()
  .regex(/^[\x21-\x7e]{16,}$/, { error: 'must have at least 16 printable characters without white space' });

/**
 * Reads the bearer token that a service's clients must present. The token must be printable text without white space,
 * in a file that only its owner can read.
 * @throws HostFault if the file is unreadable or invalid
 */
export function readTokenFile(setting: string, file: string, groupAccess = false): string {
  const text = readKeyText(setting, file, groupAccess);
  if (!tokenText.safeParse(text).success)
    throw fileFault(setting, file, 'must hold a token of at least 16 printable characters without white space');
  return text;
}

const GROUP_ACCESS_HINT = 'or set SECAGG_GROUP_ACCESS=true to allow group access, as with fsGroup in Kubernetes';

/**
 * Ensures that only the owner can access a database and its companion files, and creates a missing database with mode
 * 0600. A file that other users can access is rejected instead of fixed, because its content may already have been
 * read.
 * @param groupAccess also allow the file's group to read and write it
 * @throws HostFault naming the file and the fix
 */
export function ensurePrivateDatabase(path: string, groupAccess = false): void {
  if (!statSync(path, { throwIfNoEntry: false })) {
    closeSync(openSync(path, 'a', 0o600));
    // Restore any bits that the umask removed.
    chmodSync(path, 0o600);
  }
  // SQLite creates its companion files with the mode of the database.
  for (const companion of ['', '-wal', '-shm', '-journal']) requireOwnerOnly(path + companion, groupAccess);
}

function requireOwnerOnly(path: string, groupAccess: boolean): void {
  if (!hasFileModes()) return;
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats) return;
  const { mode, uid } = stats;
  if ((mode & (groupAccess ? 0o007 : 0o077)) === 0) return;
  const hint = (mode & 0o007) === 0 ? `, ${GROUP_ACCESS_HINT}` : '';
  throw new HostFault(
    exitCodes.noPermission,
    `${path} has mode ${formatMode(mode)}: other users must not be able to read or ` +
      `write it (chmod 600 ${shellQuote(path)}${hint})${warnAboutOwner(path, uid)}`,
  );
}

/**
 * Creates the data directory if it is missing, and syncs its parent. SQLite syncs its own files but not the entry of
 * the directory that contains them, so a power failure could otherwise lose the whole directory.
 * @throws HostFault naming the setting
 */
export function createDataDirectory(setting: string, path: string): void {
  try {
    createDirectoryDurably(path);
  } catch (error) {
    const { exitCode, message } = toHostFault(error);
    const reason = describeFileError(error);
    throw exitCode === exitCodes.software
      ? new HostFault(exitCodes.config, `${setting}: cannot create the directory ${path}: ${reason}`, { cause: error })
      : new HostFault(exitCode, `${setting}: ${message}`, { cause: error });
  }
}

function createDirectoryDurably(path: string): void {
  const created = createDirectories(path, 0o700);
  for (const directory of created) syncPath(dirname(directory));
  if (created.length > 0) return;
  try {
    // A previous start may have been killed between creating the directory and syncing its entry.
    syncPath(dirname(path));
  } catch {
    // The parent of an existing directory may be unreadable, in which case another user has created the directory.
  }
}
