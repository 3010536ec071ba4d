/** Helpers for tests that inspect the repository's files. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const root = join(__dirname, '../../../..');

/** Returns the tracked files that match any of the patterns, relative to the repository root. */
export function trackedFiles(...patterns: string[]): string[] {
  return execFileSync('git', ['ls-files', '-z', ...patterns], { cwd: root, encoding: 'utf8' })
    .split('\0')
    .filter((path) => path !== '');
}

export function readText(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}
