/** Writes files with an exact mode and owner, whatever root's umask is. */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createDirectories, writeAtomically } from '@secagg/host/disk';
import { checkOutputFile } from '../base/files';
import { type Account } from './machine';

/** Creates a directory and its missing parents so that every user can enter them. */
export function makePublicDirectory(path: string): void {
  for (const directory of createDirectories(path, 0o755)) chmodSync(directory, 0o755);
}

/** Replaces a file atomically. */
export function writeSystemFile(path: string, content: string | Uint8Array, mode: number, owner?: Account): void {
  makePublicDirectory(dirname(path));
  writeAtomically(checkOutputFile(path), content, { mode, owner });
}

/**
 * Lets a check read files that are not installed yet. It ignores `TMPDIR`, which other users may be unable to enter.
 * @param isPublic whether other users may read the files
 */
export function withScratchFiles<Result>(
  files: ReadonlyMap<string, string | Uint8Array>,
  isPublic: boolean,
  use: (directory: string) => Result,
): Result {
  const directory = mkdtempSync('/tmp/secagg-check-');
  try {
    if (isPublic) chmodSync(directory, 0o755);
    for (const [name, content] of files) writeSystemFile(join(directory, name), content, isPublic ? 0o644 : 0o600);
    return use(directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}
