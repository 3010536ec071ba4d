import { chmodSync, chownSync, closeSync, existsSync, openSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { type DatabaseSync } from 'node:sqlite';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { createDirectories, findOwnerToCopy, writeAtomically } from '@secagg/host/disk';
import { exitCodes, toHostFault, HostFault } from '@secagg/host/faults';
import { readKeyFile } from '@secagg/host/key-file';
import { readLimitedFile } from '@secagg/host/limited-read';
import { parseJsonFile, decodeTextFile } from '@secagg/host/settings/text-file';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { openSqlite } from '@secagg/journal/sqlite';
import { decodeHexKey } from '@secagg/schema/internal/key-text';
import { createTextDecoder } from '@secagg/schema/internal/text-encoding';
import { CommandError, UsageError } from './output';

/** Returns true if a file exists and is not empty. An interrupted command or a full disk can leave an empty file. */
export const isWritten = (path: string): boolean => (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0;

/**
 * Returns the path unless it is a directory. The file need not exist.
 * @throws EISDIR with the path, which Node.js omits if a read fails
 */
export function checkFilePath(path: string): string {
  if (!statSync(path, { throwIfNoEntry: false })?.isDirectory()) return path;
  throw Object.assign(new Error(`${path} is a directory`), { code: 'EISDIR', syscall: 'stat', path });
}

/** Such a path can lead to a regular file, if the shell has redirected the stream. */
export const isStreamPath = (path: string): boolean => /^\/(dev\/(std(in|out|err)$|fd\/)|proc\/)/.test(resolve(path));

/**
 * Returns the path unless it names a directory, a stream or a device. A command writes a file by renaming another one,
 * which would replace the device.
 */
export function checkOutputFile(path: string): string {
  const isSpecial = statSync(checkFilePath(path), { throwIfNoEntry: false })?.isFile() === false;
  if (path !== '-' && !isSpecial && !isStreamPath(path)) return path;
  throw new UsageError(`cannot write to ${path}, which is a stream or a device; pass the path of a regular file`);
}

/** @throws FileTooLargeError if the content exceeds `maxBytes`, or else the default limit */
export const readBytes = (path: string, maxBytes?: number): Uint8Array =>
  new Uint8Array(readLimitedFile(checkFilePath(path), maxBytes));

/** Writes a file that only its owner can read. Never overwrites a non-empty file. */
export function writeSecret(path: string, bytes: Uint8Array): void {
  if (isWritten(path)) throw new CommandError(`${path} already exists`);
  replaceSecret(path, bytes);
}

/** Reads a 32-byte Ed25519 seed, raw or in hexadecimal, from a file that only its owner may read. */
export function readSecret(path: string): Uint8Array {
  const bytes = readKeyFile('private key', path);
  const key = bytes.length === 32 ? bytes : decodeHexKey(bytes);
  if (key) return key;
  throw new CommandError(
    `${path} is not a private key: expected 32 bytes or 64 hexadecimal digits in UTF-8, got ${bytes.length} bytes`,
  );
}

/** Atomically replaces a file that only its owner can read. */
export const replaceSecret = (path: string, bytes: Uint8Array): void => replaceFile(path, bytes, 0o600);

/** Atomically replaces a file: a crash leaves either the old or the new content. */
export function replaceFile(path: string, bytes: Uint8Array, mode = 0o644): void {
  makeDirectory(dirname(path));
  const owner = findOwnerToCopy(existsSync(path) ? path : dirname(path));
  writeAtomically(checkOutputFile(path), bytes, { mode, owner });
}

/** Creates a directory and any missing parents. */
export function makeDirectory(path: string, mode?: number): void {
  for (const directory of createDirectories(path, mode)) copyOwner(directory, dirname(directory));
}

/** When running as root, copies the owner from `like`, so that the service can open the new file. */
export function copyOwner(path: string, like: string): void {
  const owner = findOwnerToCopy(like);
  if (owner) chownSync(path, owner.uid, owner.gid);
}

const UNTRACKED = ['# Private keys and service data', '*.key', '*.key.*', '*.new', '.lock', 'data/'];

/** Adds .gitignore entries so that `git add .` skips the secrets in a directory. */
export function ignoreSecretsInGit(directory: string, otherSecrets: readonly string[] = []): void {
  const path = join(directory, '.gitignore');
  const before = existsSync(path) ? readLimitedFile(path).toString() : '';
  const lines = before.split(/\r?\n/);
  const added = [
    ...(lines.includes('*.key') ? [] : UNTRACKED),
    ...otherSecrets.filter((name) => !lines.includes(name)),
  ];
  if (added.length === 0) return;
  replaceFile(path, Buffer.from(`${before === '' ? '' : `${before.trimEnd()}\n`}${added.join('\n')}\n`));
}

const LOCK_TIMEOUT_MS = 60_000;
const LOCK_POLL_MS = 50;

interface LockOptions {
  readonly timeoutMs?: number;
  /** The error's message if the lock is still held after the timeout. */
  readonly busyMessage?: string;
}

/**
 * Runs `act` while holding an exclusive lock on a directory, or on a file's directory, and waits if another command
 * holds it. The lock is an SQLite lock on an empty file, so the operating system frees it if the process is killed.
 */
export async function withFileLock<T>(
  path: string,
  act: () => T | Promise<T>,
  {
    timeoutMs = LOCK_TIMEOUT_MS,
    busyMessage = `another command is changing ${path}; try again when it has finished`,
  }: LockOptions = {},
): Promise<T> {
  const directory = statSync(path, { throwIfNoEntry: false })?.isDirectory() ? path : dirname(path);
  const lockFile = join(directory, '.lock');
  createLockFile(lockFile);
  using lock = openSqlite(lockFile);
  for (const sinceMs = performance.now(); !tryLock(lock); await pause(LOCK_POLL_MS))
    if (performance.now() - sinceMs > timeoutMs) throw new HostFault(exitCodes.inUse, busyMessage);
  return await act();
}

/** Creates an empty file unless it exists. Any user who can write to its directory can lock it. */
export function createLockFile(file: string): void {
  if (existsSync(file)) return;
  closeSync(openSync(file, 'a'));
  chmodSync(file, statSync(dirname(file)).mode & 0o666);
  copyOwner(file, dirname(file));
}

/** Returns true if another process holds the SQLite lock on a file. */
export function isLocked(file: string): boolean {
  using lock = openSqlite(file);
  return !tryLock(lock);
}

function tryLock(lock: DatabaseSync): boolean {
  try {
    // Keep the journal in memory, so that no journal file is created.
    lock.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE');
    return true;
  } catch (error) {
    if (toHostFault(error).exitCode === exitCodes.inUse) return false;
    throw error;
  }
}

export const jsonText = (value: object): Uint8Array => Buffer.from(`${JSON.stringify(value, null, 2)}\n`);

/** @throws CommandError if the file is not strict JSON in UTF-8 */
export const readJson = (path: string): unknown => parseContent(parseJsonFile, readBytes(path), path);

/** @throws CommandError if the file is not UTF-8 */
export const readText = (path: string): string => parseContent(decodeTextFile, readBytes(path), path);

/**
 * Decodes a file in which only ASCII blocks matter, such as PEM or invitations. Invalid bytes in the surrounding text
 * are harmless, and `openssl pkcs12` writes its labels in Latin-1.
 * @throws CommandError that starts with `name` if the content has a zero byte
 */
export function decodeAsciiBlocks(bytes: Uint8Array, name: string): string {
  const reject = (problem: string): never => {
    throw new CommandError(`${name} ${problem}`);
  };
  return createTextDecoder(bytes, reject, { fatal: false })(bytes, true);
}

function parseContent<T>(parse: (bytes: Uint8Array) => T, bytes: Uint8Array, name: string): T {
  try {
    return parse(bytes);
  } catch (error) {
    throw error instanceof InvalidValueError ? new CommandError(`${name} ${error.message}`) : error;
  }
}
