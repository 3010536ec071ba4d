/** The file system operations whose behaviour differs between operating systems. */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, renameSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

export const isWindows = (): boolean => process.platform === 'win32';

/** Creates a directory and any missing parents. Returns the absolute paths of the new directories, outermost first. */
export function createDirectories(path: string, mode?: number): string[] {
  // The path that `mkdirSync` returns cannot be compared with others, because Windows prefixes it with `\\?\`.
  const missing: string[] = [];
  let directory = resolve(path);
  while (!existsSync(directory) && directory !== dirname(directory)) {
    missing.unshift(directory);
    directory = dirname(directory);
  }
  mkdirSync(resolve(path), { recursive: true, mode });
  return missing;
}

/** Flushes a file's content, or a directory's entries, to disk. */
export function syncPath(path: string): void {
  // Windows can flush only a handle that is open for writing, so directories are skipped there.
  if (isWindows() && statSync(path).isDirectory()) return;
  const opened = openSync(path, isWindows() ? 'r+' : 'r');
  try {
    fsyncSync(opened);
  } finally {
    closeSync(opened);
  }
}

const FILE_IN_USE_CODES = ['EACCES', 'EBUSY', 'EPERM'];
const MAX_RENAME_ATTEMPTS = 40;
const RENAME_RETRY_MS = 50;

/**
 * Renames a file, and replaces any file at the target. Windows rejects this while a service or a virus scanner is
 * reading either file, so the call is repeated there for up to two seconds.
 */
export function renameFile(source: string, target: string): void {
  for (let attempt = 1; ; attempt++) {
    try {
      return renameSync(source, target);
    } catch (error) {
      const isInUse = isWindows() && FILE_IN_USE_CODES.includes((error as NodeJS.ErrnoException).code ?? '');
      if (!isInUse || attempt === MAX_RENAME_ATTEMPTS) throw error;
      sleepSync(RENAME_RETRY_MS);
    }
  }
}

function sleepSync(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
